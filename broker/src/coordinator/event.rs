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

use crate::storage::hosted::Hosted;

/// What the shards of one kind on this broker answer, and whether that is all of them.
#[derive(Debug, Default)]
pub struct Listing {
    /// Of each that serves.
    pub replies: Vec<Reply>,
    /// Why one does not.
    pub unanswered: Option<CoordinatorUnavailable>,
}

/// What a post needs of the rest of its broker. None of it waits.
pub trait Surroundings: Send + Sync {
    /// The newest image.
    fn image(&self) -> Arc<Image>;
    /// An id that no producer has had, if one is at hand.
    fn producer_id(&self) -> Option<ProducerId>;
    /// Has markers written.
    fn mark(&self, marking: MarkerRequest, back: WayBack);
}

/// The way back to one post.
#[derive(Clone, Debug)]
pub struct WayBack {
    pub(super) lane: Sender<Event>,
    pub(super) place: PartitionId,
    pub(super) under: LeaderEpoch,
}

impl WayBack {
    /// Tells what became of markers.
    pub fn marked(&self, marked: MarkerResult) {
        self.tell(Report::Marked(marked));
    }

    pub(super) fn tell(&self, report: Report) {
        // A lane ends only with the process.
        let _ = self.lane.send(Event::Report(self.place, self.under, report));
    }
}

/// Something for a lane to do.
pub enum Event {
    Ask {
        place: PartitionId,
        request: Request,
        answer: oneshot::Sender<Result<Reply, CoordinatorUnavailable>>,
    },
    List(CoordinatorType, oneshot::Sender<Listing>),
    /// This broker leads the partition from now on; these topics there are.
    Lead {
        kind: CoordinatorType,
        under: LeaderEpoch,
        hosted: Arc<Hosted>,
        image: Arc<Image>,
        around: Arc<dyn Surroundings>,
    },
    /// It does not any longer.
    Leave(PartitionId),
    /// For the post of this leadership, and no other.
    Report(PartitionId, LeaderEpoch, Report),
    TopicsDeleted(Arc<BTreeSet<TopicId>>),
}

/// What became of something that a post had done.
pub enum Report {
    /// What its log adds up to; nothing where it cannot be read.
    Loaded(Option<Shard>),
    Written(Vec<WriteId>, WriteOutcome),
    Marked(MarkerResult),
}
