//! The inputs and the steps of a leader's task.

use std::sync::Arc;

use ids::{Moment, Offset, PartitionId};
use local_log::{LeaderEpochCache, RestartPoint};
use metadata::image::Image;
use metadata::remote_log::{ObjectId, RemoteChange, RemoteLog};

use super::compaction_step::CompactionStep;
use crate::cache::{RemoteCache, RemoteError, UnreadableObject};
use crate::format::{CopyJob, Manifest, PackItem};
use crate::keys::partition_prefix;
use crate::pack_catalog::PackCatalog;
use crate::reader::RemoteReader;
use crate::replica::LocalLog;
use crate::settings::{RemoteSettings, TopicPolicy};
use crate::step::StoreRequest;

/// The current state of a partition. Both the image and the replica must be in the task's leader epoch.
#[derive(Debug)]
pub struct LeaderContext<'a> {
    pub partition: PartitionId,
    pub image: &'a Image,
    pub policy: TopicPolicy,
    pub local: LocalLog,
    /// False while [`crate::may_lead`] keeps the replica from serving.
    pub is_serving: bool,
    /// [`crate::Collector::is_store_verified`].
    pub is_store_verified: bool,
    /// [`crate::WalStatus::packs`], which a diskless partition needs after a metadata rollback.
    pub packs: Option<Result<Arc<PackCatalog>, UnreadableObject>>,
    pub cache: &'a mut RemoteCache,
    pub now: Moment,
    pub wall_ms: i64,
    /// A new random number for every call.
    pub random: u64,
}

/// The next step of a leader's task. Every step but `Wait` ends with a call of [`crate::LeaderTask::complete`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderStep {
    /// Wait until this time, or until the pointer changes or a download of the partition ends.
    Wait(Moment),
    /// Report [`local_log::ReadView::tail`] at this offset as `Inspected`.
    Inspect(Offset),
    /// Read the excerpt, encode it, and upload it, through the [`crate::PackQueue`] if the job says so. The outcome is
    /// `Copied`, or `Rejected` if there is no excerpt.
    Copy(CopyJob),
    /// Only read the excerpt. The outcome is `Excerpt`, or `Rejected` if there is none.
    Read(CopyJob),
    /// Report [`local_log::ReadView::producer_snapshot_at`] as `Read`.
    ReadProducers(Offset),
    /// Execute [`crate::LogCommand::Roll`], because the log start offset is within the active segment.
    Roll,
    /// Add the item to the [`crate::PackQueue`]. The outcome is `Packed` or `Failed`.
    Pack(PackItem),
    Store(StoreRequest),
    /// Send the change to the controller. The outcome is `Done`, `Rejected`, or `Failed` without a response.
    Commit(RemoteChange),
    /// Call [`local_log::Log::restart_from_remote`] if the replica is still not serving, and then let it serve.
    Restart(RestartPoint),
    /// Call [`local_log::Log::restore_remote_epochs`].
    RestoreEpochs(LeaderEpochCache),
    /// Call [`CompactionStep::execute`]. The outcome is its result, or `Rejected` after an error.
    Compact(CompactionStep),
    /// Execute [`crate::LogCommand::Evict`], because the local log has records that compaction has removed.
    Evict,
}

impl LeaderContext<'_> {
    pub(super) fn log(&self) -> RemoteLog {
        self.image.remote.log(self.partition)
    }

    /// DeleteRecords and retention raise the replica's log start offset before the pointer has it, and the reverse.
    pub(super) fn log_start(&self) -> Offset {
        self.log().start.max(self.local.log_start)
    }

    pub(super) fn settings(&self) -> RemoteSettings {
        self.cache.settings
    }

    pub(super) fn reader(&mut self) -> RemoteReader<'_> {
        RemoteReader::new(self.cache, self.image, self.partition, self.now)
    }

    pub(super) fn new_object_id(&mut self) -> ObjectId {
        self.random = self.random.wrapping_add(1);
        ObjectId {
            written_at: self.image.next_offset,
            random: self.random,
        }
    }

    pub(super) fn is_diskless(&self) -> bool {
        self.image.is_diskless(self.partition.topic)
    }

    pub(super) fn keeps_producers(&self) -> bool {
        self.image.keeps_producers(self.partition.topic)
    }

    /// Returns true if every remote record is deleted, and the remote log must still end with a producer snapshot.
    pub(super) fn has_only_producers(&self) -> bool {
        self.keeps_producers() && self.log().end <= self.log_start()
    }

    /// Returns the manifest that new segments are added to. One that has no live record is not needed, so that deleting
    /// the records also repairs a partition whose manifest is lost.
    pub(super) fn live_manifest(&mut self) -> Result<Arc<Manifest>, RemoteError> {
        if self.has_only_producers() {
            return Ok(Arc::default());
        }
        self.reader().manifest()
    }

    pub(super) fn copy_job(&mut self, from: Offset) -> CopyJob {
        CopyJob {
            partition: self.partition,
            // Each attempt has its own key, because a request that timed out may still arrive.
            id: self.new_object_id(),
            from,
            max_bytes: self.settings().segment_bytes,
            chunk_bytes: self.settings().chunk_bytes,
            is_diskless: self.is_diskless(),
            is_packed: false,
        }
    }

    pub(super) fn list_request(&self, after: Option<String>) -> StoreRequest {
        StoreRequest::List {
            prefix: partition_prefix(self.partition),
            after,
            limit: self.settings().request_keys,
        }
    }
}
