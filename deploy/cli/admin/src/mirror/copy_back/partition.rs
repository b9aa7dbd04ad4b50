//! Copies one partition back, and converts the positions of its groups to the source's offsets.

use bytes::Bytes;
use cli_client::errors::check_error;
use cli_client::mirrors::MirroredPartition;
use cli_client::offsets::{self, IsolationLevel, OffsetSpec, PartitionOffsets};
use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use serde::Serialize;
use wire::Records;
use wire::batch::BatchBuilder;
use wire::messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};

use super::records::{CommittedRecord, RecordReader};
use crate::mirror::reader::BatchReader;
use crate::mirror::source::at_source;

/// A batch is sent at this size before compression.
const BATCH_BYTES: usize = 128 << 10;
const PRODUCE_TIMEOUT_MS: i32 = 30_000;
/// The last version that names topics.
const PRODUCE_VERSION: i16 = 12;

/// The result for one partition.
#[derive(Default, Serialize)]
pub(super) struct CopiedPartition {
    pub topic: String,
    pub partition: i32,
    /// The records that this run writes.
    pub records: u64,
    pub already_copied: u64,
    /// The records that the source has after the offset of the promotion, and this cluster does not.
    pub only_at_source: u64,
    /// The offsets after the promotion that this cluster has deleted.
    pub deleted_offsets: u64,
}

pub(super) struct PartitionCopier<'a> {
    pub local: &'a mut Cluster,
    pub source: &'a mut Cluster,
    /// Further connections to the source.
    pub reader: Cluster,
    pub executes: bool,
    pub progress: WaitReporter,
}

/// The committed offsets that are not converted yet, the highest first.
struct Positions<'a>(Vec<&'a mut i64>);

impl Positions<'_> {
    /// Sets the groups whose next record is the local one at `offset` to its offset at the source.
    fn convert(&mut self, offset: i64, source_offset: i64) {
        while let Some(position) = self.0.pop_if(|position| **position <= offset) {
            *position = source_offset;
        }
    }
}

impl PartitionCopier<'_> {
    /// `positions` are the offsets that groups have committed in this partition.
    pub async fn copy(
        &mut self,
        partition: &MirroredPartition,
        mut positions: Vec<&mut i64>,
    ) -> Result<CopiedPartition, CliError> {
        let index = partition.partition;
        let mut our_topic = self.local.topic(&partition.topic).await?;
        let ours = bounds(self.local, &our_topic, index).await?;
        let mut their_topic = self.reader.topic(&partition.topic).await.map_err(at_source)?;
        let theirs = bounds(self.source, &their_topic, index)
            .await
            .map_err(at_source)?;
        if theirs.readable_end < theirs.end {
            return Err(at_source("a transaction is open in the partition"));
        }
        // A partition without that offset was added later or had no leader. The comparison finds what the source has.
        let promoted_at = partition.promoted_at.unwrap_or(0).min(ours.readable_end);
        // A source that has lost its last records gets them back.
        let shared_end = promoted_at.min(theirs.end);
        positions.retain(|position| shared_end < **position);
        positions.sort_by(|one, other| other.cmp(one));
        let mut writer = Writer {
            source: self.source,
            topic: their_topic.clone(),
            index,
            executes: self.executes,
            next_offset: theirs.end,
            batch: None,
        };
        let start = shared_end.max(ours.start);
        let range = start..ours.readable_end;
        let batches = BatchReader::new(
            self.local,
            &mut our_topic,
            index,
            range,
            IsolationLevel::ReadCommitted,
        );
        let mut records = RecordReader::new(batches, start);
        let their_start = shared_end.max(theirs.start);
        let range = their_start..theirs.end;
        let batches = BatchReader::new(
            &mut self.reader,
            &mut their_topic,
            index,
            range,
            IsolationLevel::ReadCommitted,
        );
        let mut existing = RecordReader::new(batches, their_start);
        let mut copied = CopiedPartition {
            topic: partition.topic.clone(),
            partition: index,
            deleted_offsets: start.abs_diff(shared_end),
            ..CopiedPartition::default()
        };
        let mut positions = Positions(positions);
        while let Some(record) = records.next().await? {
            let source_offset = match find(Some(&record), &mut existing, &mut copied).await? {
                Some(offset) => offset,
                None => {
                    copied.records += 1;
                    writer.push(&record).await?
                }
            };
            positions.convert(record.offset, source_offset);
            if record.offset % 1024 == 0 {
                self.progress.maybe_report(&format!(
                    "{} is at offset {} of {}",
                    partition.name(),
                    record.offset,
                    ours.end
                ));
            }
        }
        writer.flush().await?;
        find(None, &mut existing, &mut copied).await?;
        positions.convert(i64::MAX, writer.next_offset);
        Ok(copied)
    }
}

async fn bounds(
    cluster: &mut Cluster,
    topic: &TopicLeaders,
    index: i32,
) -> Result<PartitionOffsets, CliError> {
    let isolation = IsolationLevel::ReadCommitted;
    let mut found =
        offsets::resolve_with_isolation(cluster, topic, &[index], OffsetSpec::Earliest, isolation).await?;
    found
        .remove(&index)
        .ok_or_else(|| CliError::Failed("its leader lists no offsets".to_owned()))
}

/// Reads the source's records up to the copy of `record`, and returns its offset.
async fn find(
    record: Option<&CommittedRecord>,
    existing: &mut RecordReader<'_>,
    copied: &mut CopiedPartition,
) -> Result<Option<i64>, CliError> {
    while let Some(theirs) = existing.next().await.map_err(at_source)? {
        if record.is_some_and(|ours| ours.has_same_contents(&theirs)) {
            copied.already_copied += 1;
            return Ok(Some(theirs.offset));
        }
        copied.only_at_source += 1;
    }
    Ok(None)
}

/// Appends to one partition of the source. It never retries, because the next run finds what was written.
struct Writer<'a> {
    source: &'a mut Cluster,
    topic: TopicLeaders,
    index: i32,
    executes: bool,
    next_offset: i64,
    batch: Option<BatchBuilder>,
}

impl Writer<'_> {
    /// Returns the offset that the record gets.
    async fn push(&mut self, record: &CommittedRecord) -> Result<i64, CliError> {
        if self
            .batch
            .as_ref()
            .is_some_and(|batch| BATCH_BYTES < batch.body_size() + record.size_bytes())
        {
            self.flush().await?;
        }
        if self.executes {
            record.append_to(self.batch.get_or_insert_with(|| BatchBuilder::new(record.codec)));
        }
        self.next_offset += 1;
        Ok(self.next_offset - 1)
    }

    async fn flush(&mut self) -> Result<(), CliError> {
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
