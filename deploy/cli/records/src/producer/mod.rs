//! The producer of `produce`, `replay` and `mirror copy-back`.
//!
//! With a producer ID it is idempotent, so a batch that is retried after a lost response is written once. Keyed records
//! go to the same partitions as with Kafka's producer.

mod accumulator;
mod batch;
mod dry_run;
mod murmur;
mod sender;
mod written;

use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;

use accumulator::Accumulator;
pub use batch::{Origin, ProducerRecord};
use dry_run::DryRun;
use sender::Sender;
pub use sender::{ProducerConfig, timeout_error};
pub use written::{PartitionWritten, Written};

/// Writes records to one topic. After an error, it must not be given more records.
#[derive(Debug)]
#[doc(alias = "KafkaProducer")]
pub struct Producer {
    pub topic: TopicLeaders,
    pub written: Written,
    config: ProducerConfig,
    accumulator: Accumulator,
    dry_run: Option<DryRun>,
}

impl Producer {
    /// Creates a producer, which is idempotent if it has an ID and an epoch.
    pub fn new(topic: TopicLeaders, config: ProducerConfig, producer_id: Option<(i64, i16)>) -> Self {
        Self {
            accumulator: Accumulator::new(topic.leaders.len(), producer_id),
            topic,
            written: Written::default(),
            config,
            dry_run: None,
        }
    }

    /// Creates a producer that checks its batches instead of sending them.
    ///
    /// # Errors
    /// The principal may not write to the topic.
    pub async fn dry_run(
        cluster: &mut Cluster,
        topic: TopicLeaders,
        config: ProducerConfig,
    ) -> Result<Self, CliError> {
        Ok(Self {
            dry_run: Some(DryRun::start(cluster, &topic.name).await?),
            ..Self::new(topic, config, None)
        })
    }

    /// Returns the partition that the record names or that its key selects.
    pub fn partition_of(&self, record: &ProducerRecord) -> Option<i32> {
        self.accumulator.partition_of(record)
    }

    /// Adds a record to a batch. If that is full, it flushes first.
    ///
    /// # Errors
    /// As for [`Self::flush`].
    pub async fn send(&mut self, cluster: &mut Cluster, mut record: ProducerRecord) -> Result<(), CliError> {
        while let Some(returned) = self.accumulator.append(record) {
            self.flush(cluster).await?;
            record = returned;
        }
        Ok(())
    }

    /// Returns when all records are written.
    ///
    /// # Errors
    /// A record is rejected, or is not acknowledged in time.
    pub async fn flush(&mut self, cluster: &mut Cluster) -> Result<(), CliError> {
        let batches = self.accumulator.drain();
        if let Some(checks) = &self.dry_run {
            for (partition, batch) in batches {
                checks.check_batch(&self.topic.name, &batch)?;
                if !self.written.partitions.contains_key(&partition) {
                    dry_run::check_available(cluster, &self.topic, partition, self.config.acks).await?;
                }
                self.written.add(partition, &batch, None);
            }
            return Ok(());
        }
        let mut sender = Sender::new(cluster, &mut self.topic, self.config, &mut self.written);
        sender.send(batches).await?;
        self.accumulator.limit_batch_size(sender.min_rejected_bytes);
        Ok(())
    }
}
