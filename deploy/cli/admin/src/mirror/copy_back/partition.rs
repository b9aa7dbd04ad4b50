//! Copies one partition back, and converts the positions of its groups to the source's offsets.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::Cluster;
use cli_client::mirrors::{MirrorView, MirroredPartition};
use cli_client::offsets::bounds;
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use cli_records::range::records::RecordReader;
use schema_formats::framing::SchemaId;
use serde::Serialize;

use super::records::{marked_copy, origin_in};
use super::writer::Writer;
use crate::mirror::schemas::schema_ids;
use crate::mirror::source::at_source;

/// Progress is offered to the reporter once in this many records.
const RECORDS_PER_REPORT: u64 = 1024;

/// The copy of one partition.
#[derive(Default, Serialize)]
pub(super) struct PartitionCopy {
    pub topic: String,
    pub partition: i32,
    /// The records that this run writes.
    pub records: u64,
    pub already_copied: u64,
    /// The records that others have written to the source after the offset of the promotion.
    pub only_at_source: u64,
    /// The offsets after the promotion that this cluster has deleted without a copy.
    pub deleted_offsets: u64,
    /// The first local offset that is not copied yet.
    #[serde(skip)]
    resume_at: i64,
    #[serde(skip)]
    source_end: i64,
    /// The committed offsets that are not converted yet.
    #[serde(skip)]
    pending: BTreeSet<i64>,
    #[serde(skip)]
    converted: BTreeMap<i64, i64>,
}

impl PartitionCopy {
    /// Reads what the source has got since the promotion. `positions` are the offsets that local groups have committed.
    pub async fn survey(
        (local, source): (&mut Cluster, &mut Cluster),
        partition: &MirroredPartition,
        mut positions: BTreeSet<i64>,
    ) -> Result<Self, CliError> {
        let index = partition.partition;
        let origin = local.topic(&partition.topic).await?.id;
        let mut topic = source.topic(&partition.topic).await.map_err(at_source)?;
        let theirs = bounds(source, &topic, index).await.map_err(at_source)?;
        // A partition without that offset was added after the promotion, or had no leader.
        let promoted_at = partition.promoted_at.unwrap_or(0);
        if theirs.readable_end < theirs.end {
            return Err(at_source("a transaction is open in the partition"));
        }
        if theirs.end < promoted_at {
            return Err(at_source(format!(
                "it ends at offset {}, before the promotion at {promoted_at}, so it has lost records or the topic was created again",
                theirs.end
            )));
        }
        let mut copy = Self {
            topic: partition.topic.clone(),
            partition: index,
            resume_at: promoted_at,
            source_end: theirs.end,
            pending: positions.split_off(&promoted_at.saturating_add(1)),
            ..Self::default()
        };
        let start = promoted_at.max(theirs.start);
        let mut records = RecordReader::new(source, &mut topic, index, start..theirs.end);
        while let Some(record) = records.next().await.map_err(at_source)? {
            if let Some(offset) = origin_in(&record, origin) {
                copy.already_copied += 1;
                copy.resume_at = offset.saturating_add(1);
                copy.convert(offset, record.offset);
            } else {
                copy.only_at_source += 1;
            }
        }
        if copy.already_copied == 0 {
            // What retention has deleted there may have been copies or other records.
            copy.only_at_source += start.abs_diff(promoted_at);
        }
        Ok(copy)
    }

    /// Returns the schema IDs in the remaining records that `is_known` selects. Other bytes can look like any ID.
    pub async fn schema_ids(
        &self,
        local: &mut Cluster,
        is_known: impl Fn(SchemaId) -> bool,
    ) -> Result<BTreeSet<SchemaId>, CliError> {
        let mut topic = local.topic(&self.topic).await?;
        let ours = bounds(local, &topic, self.partition).await?;
        let offsets = self.resume_at.max(ours.start)..ours.readable_end;
        let mut records = RecordReader::new(local, &mut topic, self.partition, offsets);
        let mut ids = BTreeSet::new();
        while let Some(record) = records.next().await? {
            ids.extend(schema_ids(&record).filter(|id| is_known(*id)));
        }
        Ok(ids)
    }

    /// Copies the remaining records. Without `executes`, it only counts them.
    pub async fn copy(
        &mut self,
        (local, source): (&mut Cluster, &mut Cluster),
        executes: bool,
        progress: &mut WaitReporter,
    ) -> Result<(), CliError> {
        let index = self.partition;
        let mut topic = local.topic(&self.topic).await?;
        let ours = bounds(local, &topic, index).await?;
        let origin = topic.id;
        let start = self.resume_at.max(ours.start);
        self.deleted_offsets = start.abs_diff(self.resume_at);
        let mut writer = None;
        if executes && start < ours.readable_end {
            writer = Some(
                Writer::new(source, (&self.topic, index), self.source_end)
                    .await
                    .map_err(at_source)?,
            );
        }
        let mut records = RecordReader::new(local, &mut topic, index, start..ours.readable_end);
        while let Some(record) = records.next().await? {
            let offset = record.offset;
            if let Some(writer) = &mut writer {
                writer
                    .push(marked_copy(record, origin))
                    .await
                    .map_err(at_source)?;
            }
            self.convert(offset, self.source_end);
            self.source_end += 1;
            self.records += 1;
            if self.records.is_multiple_of(RECORDS_PER_REPORT) {
                progress.maybe_report(&format!("{} is at offset {offset} of {}", self.name(), ours.end));
            }
        }
        if let Some(writer) = &mut writer {
            writer.flush().await.map_err(at_source)?;
        }
        self.convert(i64::MAX, self.source_end);
        Ok(())
    }

    /// Returns true if the partition has offsets that are not copied yet.
    pub fn has_remaining(&self, view: &MirrorView) -> bool {
        let ours = view
            .partitions
            .iter()
            .find(|partition| partition.name() == self.name());
        ours.is_some_and(|partition| Some(self.resume_at) < partition.high_watermark)
    }

    /// Returns `TOPIC-PARTITION`.
    pub fn name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }

    /// Returns the source's offset of the record that a local group reads next.
    pub fn source_offset(&self, position: i64) -> i64 {
        self.converted.get(&position).copied().unwrap_or(position)
    }

    /// Converts the positions whose next record is the local one at `offset`.
    fn convert(&mut self, offset: i64, source_offset: i64) {
        while let Some(position) = self
            .pending
            .first()
            .copied()
            .filter(|position| *position <= offset)
        {
            self.pending.remove(&position);
            self.converted.insert(position, source_offset);
        }
    }
}
