//! Writes copies of records to the source.

use std::time::Duration;

use cli_client::{Cluster, producer_id};
use cli_io::error::CliError;
use cli_records::producer::{Producer, ProducerConfig, ProducerRecord};

/// Appends to one partition of the source, and checks that no other producer does.
pub(super) struct Writer<'a> {
    source: &'a mut Cluster,
    producer: Producer,
    index: i32,
    first_offset: i64,
}

impl<'a> Writer<'a> {
    /// Creates a writer for a partition that ends at `first_offset`.
    pub async fn new(
        source: &'a mut Cluster,
        (topic, index): (&str, i32),
        first_offset: i64,
    ) -> Result<Self, CliError> {
        let mut config = ProducerConfig::default();
        let id = producer_id::init(source).await.ok();
        if id.is_none() {
            // Before Kafka 2.8, an ID needs an ACL of its own. Without one, a retry could write duplicates.
            config.delivery_timeout = Duration::ZERO;
        }
        Ok(Self {
            producer: Producer::new(source.topic(topic).await?, config, id),
            source,
            index,
            first_offset,
        })
    }

    /// Adds a record, which may send the earlier ones.
    pub async fn push(&mut self, record: ProducerRecord) -> Result<(), CliError> {
        self.producer.send(self.source, record).await?;
        self.check_offsets()
    }

    /// Sends the remaining records.
    pub async fn flush(&mut self) -> Result<(), CliError> {
        self.producer.flush(self.source).await?;
        self.check_offsets()
    }

    fn check_offsets(&self) -> Result<(), CliError> {
        let written = &self.producer.written;
        let expected = self.first_offset.saturating_add_unsigned(written.records) - 1;
        if written
            .last_offset(self.index)
            .is_some_and(|last| last != expected)
        {
            return Err(CliError::Failed(
                "another producer writes to the partition; stop it".to_owned(),
            ));
        }
        Ok(())
    }
}
