//! Writes copies of records to the source.

use bytes::Bytes;
use cli_client::errors::check_error;
use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;
use ids::Uuid;
use wire::Records;
use wire::batch::BatchBuilder;
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use super::records::CommittedRecord;
use crate::mirror::source::at_source;

/// A batch is sent at this size before compression.
const BATCH_BYTES: usize = 128 << 10;
const PRODUCE_TIMEOUT_MS: i32 = 30_000;
/// The last version that names topics.
const PRODUCE_VERSION: i16 = 12;

/// Appends to one partition of the source. It never retries, because the next run finds what was written.
pub(super) struct Writer<'a> {
    pub source: &'a mut Cluster,
    pub topic: TopicLeaders,
    pub index: i32,
    /// The ID of the local topic.
    pub origin: Uuid,
    pub executes: bool,
    pub next_offset: i64,
    pub batch: Option<BatchBuilder>,
}

impl Writer<'_> {
    /// Returns the offset that the record gets.
    pub async fn push(&mut self, record: &CommittedRecord) -> Result<i64, CliError> {
        if self
            .batch
            .as_ref()
            .is_some_and(|batch| BATCH_BYTES < batch.body_size() + record.size_bytes())
        {
            self.flush().await?;
        }
        if self.executes {
            record.append_copy(
                self.origin,
                self.batch.get_or_insert_with(|| BatchBuilder::new(record.codec)),
            );
        }
        self.next_offset += 1;
        Ok(self.next_offset - 1)
    }

    /// Sends the open batch.
    pub async fn flush(&mut self) -> Result<(), CliError> {
        let Some(batch) = self.batch.take() else {
            return Ok(());
        };
        let expected = self.next_offset.saturating_sub_unsigned(batch.count() as u64);
        let base_offset = self.produce(batch.build()).await.map_err(at_source)?;
        if base_offset != expected {
            return Err(at_source("another producer writes to the partition; stop it"));
        }
        Ok(())
    }

    async fn produce(&mut self, batch: Bytes) -> Result<i64, CliError> {
        let failed = |reason: &str| CliError::Failed(reason.to_owned());
        let leader = self
            .topic
            .leader(self.index)
            .ok_or_else(|| failed("the partition has no leader"))?;
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: PRODUCE_TIMEOUT_MS,
            topic_data: vec![TopicProduceData {
                name: self.topic.name.clone(),
                topic_id: self.topic.id,
                partition_data: vec![PartitionProduceData {
                    index: self.index,
                    records: Records::Bytes(batch),
                }],
            }],
        };
        let mut client = self.source.checkout(leader).await?;
        let (_, response) = client.call(PRODUCE_VERSION, &request).await?;
        self.source.checkin(leader, client);
        let result = response
            .responses
            .first()
            .and_then(|topic| topic.partition_responses.first());
        let result = result.ok_or_else(|| failed("the response has no result"))?;
        check_error(result.error_code, result.error_message.as_deref(), "the write")?;
        Ok(result.base_offset)
    }
}
