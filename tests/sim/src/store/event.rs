//! Observations about tiered storage.

use std::sync::Arc;

use bytes::Bytes;
use ids::{Offset, PartitionId};
use local_log::RetentionLimits;
use metadata::image::Image;
use metadata::remote_log::RemoteChange;
use remote_log::format::WalDirectory;
use remote_log::keys::WAL;
use remote_log::{RemoteSettings, WalSettings, WalStatus};
use wire::batch::Batch;

/// Something that happened to the store, or to a partition that is tiered at some time of the run.
#[derive(Clone, Debug)]
pub enum TieringEvent {
    /// The brokers of this run have these limits.
    Configured(RemoteSettings),
    /// The write-ahead logs (WALs) of this run have these limits.
    WalConfigured(WalSettings),
    /// A diskless leader has accepted a batch while its WAL was in this state.
    AppendAdmitted(WalStatus),
    /// A leader was asked to delete the records below this offset.
    RecordsDeleted(PartitionId, Offset),
    /// A step of a remote log's compaction has failed for this reason.
    CompactionFailed(PartitionId, String),
    Written {
        key: String,
        bytes: Bytes,
    },
    /// The store has received a copy of this image.
    MetadataCopied {
        key: String,
        image: Arc<Image>,
    },
    /// The store has executed one delete request.
    Deleted(Vec<String>),
    /// A leader asks the controller to commit a pointer.
    CommitRequested(RemoteChange),
    /// An operator has rebuilt the manifest of a partition, and accepted its gaps.
    ManifestRebuilt {
        partition: PartitionId,
        /// The end of the new log, if its topic is compacted.
        compacted_below: Option<Offset>,
    },
    /// Batches below a replica's high watermark that it has not reported before.
    Committed(PartitionId, Vec<Batch>),
    RetentionChecked(RetentionCheck),
    /// A replica's log start offset or local start has changed.
    StartMoved {
        broker: ids::BrokerId,
        partition: PartitionId,
        log_start: Offset,
        local_start: Offset,
    },
    /// A broker's cache has reserved memory, and now uses this much.
    CacheUsed {
        record_bytes: u64,
        record_parts: usize,
        index_bytes: u64,
        indexed_partitions: usize,
    },
}

/// The state of a replica at a time when it may apply the total retention.
#[derive(Clone, Copy, Debug)]
pub struct RetentionCheck {
    pub partition: PartitionId,
    pub limits: RetentionLimits,
    pub high_watermark: Offset,
    /// The size of the log above the high watermark.
    pub uncommitted_bytes: u64,
    pub wall_ms: i64,
}

impl TieringEvent {
    /// Returns a short description if the event belongs in a trace.
    #[must_use]
    pub fn trace_line(&self) -> Option<String> {
        Some(match self {
            Self::Written { key, bytes } if key.starts_with(WAL) => {
                let slices = WalDirectory::decode(bytes)
                    .map(|decoded| decoded.0)
                    .unwrap_or_default();
                let parts = slices.iter().map(|(slice, _)| {
                    format!(
                        "{} {}..{}",
                        slice.partition, slice.offsets.start, slice.offsets.end
                    )
                });
                format!(
                    "the store writes {key} [{}]",
                    parts.collect::<Vec<_>>().join(", ")
                )
            }
            Self::CompactionFailed(id, reason) => format!("the compaction of {id} fails: {reason}"),
            Self::Written { key, .. } | Self::MetadataCopied { key, .. } => format!("the store writes {key}"),
            Self::Deleted(keys) => format!("the store deletes {}", keys.join(" ")),
            Self::StartMoved {
                broker,
                partition,
                log_start,
                local_start,
            } => {
                format!("broker {broker} has {partition} from {log_start}, locally from {local_start}")
            }
            _ => return None,
        })
    }
}
