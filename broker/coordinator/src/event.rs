//! The events that coordinator lanes receive, and their replies.
//!
//! This module must not know the sender of an event, or how a lane handles it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::mpsc::Sender;

use broker_metrics::damaged_records::{DamagedRecord, DamagedRecords};
use broker_partitions::partition_handle::PartitionHandle;
use config::SkipOffsets;
use coordinator_core::{CoordinatorType, CoordinatorUnavailable, Reply, Request, Shard};
use coordinator_shard::{WriteId, WriteOutcome};
use futures::stream::BoxStream;
use groups_core::{ComputedAssignment, ShareStateJob, ShareStateResult};
use ids::{LeaderEpoch, PartitionId, ProducerId, TopicId};
use metadata::image::Image;
use tokio::sync::oneshot;
use transactions_core::{MarkerRequest, MarkerResult};

/// The combined list replies of this broker's shards of one type.
#[derive(Debug)]
pub struct ShardListing<R> {
    /// One reply from each available shard.
    pub replies: Vec<R>,
    /// Set if a shard is unavailable, which makes the listing incomplete.
    pub unavailable: Option<CoordinatorUnavailable>,
}

impl<R> Default for ShardListing<R> {
    fn default() -> Self {
        ShardListing {
            replies: Vec::new(),
            unavailable: None,
        }
    }
}

impl<T> ShardListing<Vec<T>> {
    /// Returns the groups or transactional IDs of all shards.
    pub fn into_items(self) -> impl Iterator<Item = T> {
        self.replies.into_iter().flatten()
    }
}

/// The broker services that a coordinator needs. None of them blocks.
pub trait CoordinatorServices: Send + Sync {
    /// Returns the latest metadata image.
    fn image(&self) -> Arc<Image>;
    /// Reads the records of a diskless partition that only the object store has.
    fn scan_remote(&self, handle: Arc<PartitionHandle>, offsets: std::ops::Range<ids::Offset>) -> RemoteRuns;
    /// Returns the damaged records that an operator has chosen to skip.
    fn skip_offsets(&self) -> SkipOffsets;
    /// Returns the place for the records that could not be loaded.
    fn damaged_records(&self) -> &DamagedRecords;
    /// Returns an unused producer ID if one is available.
    fn next_producer_id(&self) -> Option<ProducerId>;
    /// Sends transaction markers to the partition leaders.
    fn send_markers(&self, marker_request: MarkerRequest, coordinator_handle: CoordinatorHandle);
    /// Sends a share group's job to the share coordinators.
    fn change_share_state(&self, job: ShareStateJob, coordinator_handle: CoordinatorHandle);
}

/// Runs of batches in offset order, or the reason why the next one cannot be read.
pub type RemoteRuns = BoxStream<'static, Result<bytes::Bytes, String>>;

/// A handle for reporting back to one coordinator partition in one leader epoch.
#[derive(Clone, Debug)]
pub struct CoordinatorHandle {
    pub(super) lane: Sender<Event>,
    pub(super) partition: PartitionId,
    pub(super) leader_epoch: LeaderEpoch,
}

impl CoordinatorHandle {
    /// Returns the coordinator's partition.
    pub fn partition(&self) -> PartitionId {
        self.partition
    }

    /// Reports the result of writing markers.
    pub fn on_markers_written(&self, marker_result: MarkerResult) {
        self.report(CoordinatorReport::MarkersWritten(marker_result));
    }

    /// Sends a report to the lane of this coordinator.
    pub fn report(&self, report: CoordinatorReport) {
        // A lane only stops when the process exits.
        let _ = self
            .lane
            .send(Event::Report(self.partition, self.leader_epoch, report));
    }
}

/// An event for a coordinator lane.
pub enum Event {
    Request {
        partition: PartitionId,
        request: Request,
        reply_tx: oneshot::Sender<Result<Reply, CoordinatorUnavailable>>,
    },
    List(CoordinatorType, Request, oneshot::Sender<ShardListing<Reply>>),
    /// Asks for the partitions whose coordinator is loaded.
    ListLoaded(oneshot::Sender<Vec<PartitionId>>),
    /// This broker became the partition's leader. `image` lists the existing topics.
    Elected {
        kind: CoordinatorType,
        leader_epoch: LeaderEpoch,
        handle: Arc<PartitionHandle>,
        image: Arc<Image>,
        services: Arc<dyn CoordinatorServices>,
    },
    /// This broker is no longer the partition's leader.
    Resigned(PartitionId),
    /// A report that applies only to this leader epoch.
    Report(PartitionId, LeaderEpoch, CoordinatorReport),
    TopicsDeleted(Arc<BTreeSet<TopicId>>),
}

/// The result of an operation that a coordinator started.
pub enum CoordinatorReport {
    /// The state replayed from the log, or `None` if the log cannot be read, and the records that it lacks.
    Loaded(Option<Shard>, Vec<DamagedRecord>),
    Written(Vec<WriteId>, WriteOutcome),
    MarkersWritten(MarkerResult),
    Assigned(ComputedAssignment),
    ShareStateChanged(ShareStateResult),
}
