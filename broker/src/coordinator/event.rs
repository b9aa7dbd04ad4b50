//! What the lanes of the coordinators are told, and what they answer.
//!
//! Must not: know who tells it, or what a lane makes of it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::mpsc::Sender;

use broker_core::coordinator::{CoordinatorType, CoordinatorUnavailable, Reply, Request, Shard};
use broker_core::shard::{WriteId, WriteOutcome};
use broker_core::transaction::{MarkerRequest, MarkerResult};
use ids::{LeaderEpoch, PartitionId, ProducerId, TopicId};
use metadata::image::Image;
use tokio::sync::oneshot;

use crate::storage::partition_handle::PartitionHandle;

/// What the shards of one kind on this broker answer, and whether that is all of them.
#[derive(Debug, Default)]
pub struct ShardListing {
    /// Of each that serves.
    pub replies: Vec<Reply>,
    /// Why one does not.
    pub unavailable: Option<CoordinatorUnavailable>,
}

/// What a post needs of the rest of its broker. None of it waits.
pub trait CoordinatorServices: Send + Sync {
    /// The newest image.
    fn image(&self) -> Arc<Image>;
    /// An id that no producer has had, if one is at hand.
    fn next_producer_id(&self) -> Option<ProducerId>;
    /// Has markers written.
    fn send_markers(&self, marker_request: MarkerRequest, coordinator_handle: CoordinatorHandle);
}

/// The way back to one post.
#[derive(Clone, Debug)]
pub struct CoordinatorHandle {
    pub(super) lane: Sender<Event>,
    pub(super) partition: PartitionId,
    pub(super) leader_epoch: LeaderEpoch,
}

impl CoordinatorHandle {
    /// Tells what became of markers.
    pub fn on_markers_written(&self, marker_result: MarkerResult) {
        self.report(CoordinatorReport::MarkersWritten(marker_result));
    }

    pub(super) fn report(&self, report: CoordinatorReport) {
        // A lane ends only with the process.
        let _ = self
            .lane
            .send(Event::Report(self.partition, self.leader_epoch, report));
    }
}

/// Something for a lane to do.
pub enum Event {
    Request {
        partition: PartitionId,
        request: Request,
        reply_tx: oneshot::Sender<Result<Reply, CoordinatorUnavailable>>,
    },
    List(CoordinatorType, oneshot::Sender<ShardListing>),
    /// This broker leads the partition from now on; these topics there are.
    Elected {
        kind: CoordinatorType,
        leader_epoch: LeaderEpoch,
        handle: Arc<PartitionHandle>,
        image: Arc<Image>,
        services: Arc<dyn CoordinatorServices>,
    },
    /// It does not any longer.
    Resigned(PartitionId),
    /// For the post of this leadership, and no other.
    Report(PartitionId, LeaderEpoch, CoordinatorReport),
    TopicsDeleted(Arc<BTreeSet<TopicId>>),
}

/// What became of something that a post had done.
pub enum CoordinatorReport {
    /// What its log adds up to; nothing where it cannot be read.
    Loaded(Option<Shard>),
    Written(Vec<WriteId>, WriteOutcome),
    MarkersWritten(MarkerResult),
}
