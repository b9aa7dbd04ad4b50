//! A coordinator's post: one partition of an internal topic under one leadership, from the first look into its log
//! until that leadership is over.
//!
//! ```text
//!  Posts::follow ─► Lead ─► Loading ── read, and committed up to there ──► Serving
//!                              └────── it cannot be read ────────────────► Broken
//! ```
//! A post serves only after everything in its log is read and committed: what a former leader acknowledged may lie above
//! the watermark that this one knows of. Until then it says so: an offset that was committed is never unknown (BC-005).
//! Must not: read a log, or know who waits for an answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ids::{BrokerId, LeaderEpoch, Moment, Offset, PartitionId, ProducerId, TopicId};
use metadata::image::Image;

use super::any_shard::{Effect, Request, Shard};
use super::partitioning::CoordinatorType;
use crate::mutants::{self, Mutant};
use crate::offsets::LogOffsets;
use crate::produce::{ProduceRefusal, WaitOutcome};
use crate::replica::{ReplicaView, ServingState};
use crate::shard::{Now, ReplyId, WriteError, WriteId, WriteOutcome};
use crate::transaction::{MarkerResult, TransactionVersion};
use crate::{group, transaction};

/// A pause of a coordinator's shell that is no accident of scheduling.
const MIN_PAUSE: Duration = Duration::from_millis(500);

/// Why a coordinator gives no answer (G-1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinatorUnavailable {
    /// Another broker coordinates this.
    NotCoordinator,
    /// The log is being read.
    LoadInProgress,
    /// The log cannot be read.
    LoadFailed,
}

/// One partition of an internal topic that this broker leads.
#[derive(Clone, Debug)]
pub struct CoordinatorContext {
    leader_epoch: LeaderEpoch,
    state: ContextState,
}

#[derive(Clone, Debug)]
enum ContextState {
    Loading {
        /// What there was when it began.
        image: Arc<Image>,
        /// Topics that have gone since.
        deleted_topics: BTreeSet<TopicId>,
    },
    Failed,
    Active(Shard),
}

impl CoordinatorContext {
    /// A post whose log is about to be read; these topics there are.
    #[must_use]
    pub fn new(leader_epoch: LeaderEpoch, image: Arc<Image>) -> Self {
        let deleted = BTreeSet::new();
        Self {
            leader_epoch,
            state: ContextState::Loading {
                image,
                deleted_topics: deleted,
            },
        }
    }

    /// Under which leadership.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// Its log is read and committed, or cannot be read. First of all, what was committed for topics that are no more is
    /// forgotten, and transactions that were decided are finished.
    #[must_use]
    pub fn on_loaded(&mut self, shard: Option<Shard>, at: Now) -> Vec<Effect> {
        let ContextState::Loading {
            image,
            deleted_topics: deleted,
        } = &self.state
        else {
            return Vec::new();
        };
        let Some(mut shard) = shard else {
            self.state = ContextState::Failed;
            return Vec::new();
        };
        let effects = match &mut shard {
            Shard::Groups(shard) => {
                shard.resolve_topic_ids(image);
                shard.on_loaded(at);
                let is_deleted =
                    |topic: &TopicId| deleted.contains(topic) || !image.topics.contains_key(topic);
                let deleted = shard.topics().into_iter().filter(is_deleted).collect();
                convert_effects(shard.step(group::Event::TopicsDeleted(deleted), at))
            }
            Shard::Transactions(shard) => {
                shard.provide_producer_id(TransactionVersion::finalized(image), None, || None);
                convert_effects(shard.on_loaded(self.leader_epoch, at))
            }
        };
        self.state = ContextState::Active(shard);
        effects
    }

    /// Before it is asked, and before a tick: see [`transaction::Shard::provide_producer_id`].
    pub fn provide_producer_id(
        &mut self,
        image: &Image,
        request: Option<&Request>,
        new_id: impl FnOnce() -> Option<ProducerId>,
    ) {
        let request = request.and_then(|request| match request {
            Request::Transaction(request) => Some(request),
            Request::Group(_) => None,
        });
        if let Some(Shard::Transactions(shard)) = self.shard() {
            shard.provide_producer_id(TransactionVersion::finalized(image), request, new_id);
        }
    }

    /// A client asks.
    ///
    /// # Errors
    /// When it does not serve, or not that.
    pub fn handle_request(
        &mut self,
        to: ReplyId,
        request: Request,
        at: Now,
    ) -> Result<Vec<Effect>, CoordinatorUnavailable> {
        match (&mut self.state, request) {
            (ContextState::Active(Shard::Groups(shard)), Request::Group(request)) => Ok(convert_effects(
                shard.step(group::Event::Request(to, request), at),
            )),
            (ContextState::Active(Shard::Transactions(shard)), Request::Transaction(request)) => Ok(
                convert_effects(shard.step(transaction::Event::Request(to, request), at)),
            ),
            (ContextState::Active(_), _) => Err(CoordinatorUnavailable::NotCoordinator),
            (ContextState::Loading { .. }, _) => Err(CoordinatorUnavailable::LoadInProgress),
            (ContextState::Failed, _) => Err(CoordinatorUnavailable::LoadFailed),
        }
    }

    /// What became of a write of this leadership.
    #[must_use]
    pub fn on_write_completed(&mut self, write: WriteId, outcome: WriteOutcome, at: Now) -> Vec<Effect> {
        match self.shard() {
            Some(Shard::Groups(shard)) => {
                convert_effects(shard.step(group::Event::WriteCompleted(write, outcome), at))
            }
            Some(Shard::Transactions(shard)) => {
                convert_effects(shard.step(transaction::Event::WriteCompleted(write, outcome), at))
            }
            None => Vec::new(),
        }
    }

    /// What became of markers that this leadership asked for.
    #[must_use]
    pub fn on_markers_written(&mut self, marker_result: MarkerResult, at: Now) -> Vec<Effect> {
        match self.shard() {
            Some(Shard::Transactions(shard)) => {
                convert_effects(shard.step(transaction::Event::MarkersWritten(marker_result), at))
            }
            _ => Vec::new(),
        }
    }

    /// These topics are no more.
    #[must_use]
    pub fn on_topics_deleted(&mut self, deleted: &BTreeSet<TopicId>, at: Now) -> Vec<Effect> {
        match &mut self.state {
            ContextState::Active(Shard::Groups(shard)) => {
                return convert_effects(shard.step(group::Event::TopicsDeleted(deleted.clone()), at));
            }
            ContextState::Loading {
                deleted_topics: current,
                ..
            } => current.extend(deleted),
            ContextState::Active(Shard::Transactions(_)) | ContextState::Failed => {}
        }
        Vec::new()
    }

    /// Time has passed, and nothing that came before waits.
    #[must_use]
    pub fn tick(&mut self, at: Now) -> Vec<Effect> {
        let is_due = self.is_due(at.now);
        match self.shard().filter(|_| is_due) {
            Some(Shard::Groups(shard)) => convert_effects(shard.step(group::Event::Tick, at)),
            Some(Shard::Transactions(shard)) => convert_effects(shard.step(transaction::Event::Tick, at)),
            None => Vec::new(),
        }
    }

    /// When [`Self::tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        match &self.state {
            ContextState::Active(Shard::Groups(shard)) => shard.next_tick(),
            ContextState::Active(Shard::Transactions(shard)) => shard.next_tick(),
            ContextState::Loading { .. } | ContextState::Failed => None,
        }
    }

    /// Whether that is now.
    #[must_use]
    pub fn is_due(&self, now: Moment) -> bool {
        self.next_tick().is_some_and(|due| due <= now)
    }

    /// The shell did not run for so long: that time was no member's silence.
    pub fn postpone_timers(&mut self, pause: Duration) {
        if let Some(Shard::Groups(shard)) = self.shard() {
            shard.postpone_timers(pause);
        }
    }

    fn shard(&mut self) -> Option<&mut Shard> {
        match &mut self.state {
            ContextState::Active(shard) => Some(shard),
            ContextState::Loading { .. } | ContextState::Failed => None,
        }
    }
}

fn convert_effects(effects: Vec<impl Into<Effect>>) -> Vec<Effect> {
    effects.into_iter().map(Into::into).collect()
}

/// How late a shell is that should have gone on at `expected`, if that is a pause to be excused.
#[must_use]
pub fn detect_pause(expected: Moment, now: Moment) -> Option<Duration> {
    Some(now.since(expected)).filter(|late| MIN_PAUSE <= *late)
}

/// Whether this replica leads under this epoch, and not merely the image says so.
#[must_use]
pub fn is_leader_in_epoch(view: &ReplicaView, leader_epoch: LeaderEpoch) -> bool {
    view.leader_epoch == leader_epoch && matches!(view.serving, ServingState::Leader { .. })
}

/// Whether a part of a log is committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitStatus {
    /// It is.
    Committed,
    /// Replicas lack it.
    Pending,
    /// The leadership is over: only the next one will know.
    LeadershipLost,
}

/// Whether everything below `end` is committed, which a leadership may say of its own log only. To be asked again
/// whenever the watermark or the role moves.
#[must_use]
pub fn commit_status(
    view: &ReplicaView,
    leader_epoch: LeaderEpoch,
    high_watermark: Offset,
    end: Offset,
) -> CommitStatus {
    if !is_leader_in_epoch(view, leader_epoch) {
        return CommitStatus::LeadershipLost;
    }
    if end <= high_watermark {
        CommitStatus::Committed
    } else {
        CommitStatus::Pending
    }
}

/// Up to where the log of a post is read: to its end. Nothing comes behind it meanwhile, for only the leader appends, and
/// whoever would ask it to is what is being loaded.
#[must_use]
pub fn load_end_offset(log: LogOffsets) -> Offset {
    if mutants::is_selected(Mutant::OffsetsLoadedToWatermark) {
        return log.high_watermark.0;
    }
    log.end.0
}

/// What the end of its wait means to a write that is in the log: it counts as soon as it is committed, whoever still waits.
#[must_use]
pub fn write_outcome_for(wait: WaitOutcome) -> WriteOutcome {
    match wait {
        WaitOutcome::Replicated => WriteOutcome::Committed,
        _ => WriteOutcome::TimedOut,
    }
}

/// Why nothing was appended (G-2).
#[must_use]
pub fn write_error_for(reason: ProduceRefusal) -> WriteError {
    match reason {
        ProduceRefusal::NotEnoughReplicas { .. } => WriteError::NotEnoughReplicas,
        ProduceRefusal::NotLeader { .. } | ProduceRefusal::LogOffline => WriteError::NotLeader,
    }
}

/// A post that this broker takes up, or gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinatorChange {
    /// It does not lead the partition any longer, or under another epoch.
    Resign(PartitionId),
    /// It leads from now on.
    Elect(CoordinatorType, PartitionId, LeaderEpoch),
}

/// The posts that this broker has taken up.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CoordinatorContexts(BTreeMap<PartitionId, (CoordinatorType, LeaderEpoch)>);

impl CoordinatorContexts {
    /// What the image changes, in order. `leads` says whether the storage has taken up a leadership: one that is behind
    /// will be there with one of the next images.
    #[must_use]
    pub fn apply_image(
        &mut self,
        image: &Image,
        me: BrokerId,
        mut is_leader: impl FnMut(PartitionId, LeaderEpoch) -> bool,
    ) -> Vec<CoordinatorChange> {
        let mut now = BTreeMap::new();
        for (kind, topic) in CoordinatorType::ALL
            .into_iter()
            .filter_map(|kind| Some((kind, image.topic_by_name(kind.topic())?)))
        {
            for (index, partition) in &topic.partitions {
                if partition.leader == Some(me) {
                    let id = PartitionId {
                        topic: topic.id,
                        index: *index,
                    };
                    now.insert(id, (kind, partition.leader_epoch));
                }
            }
        }
        let mut changes = Vec::new();
        self.0.retain(|id, current| {
            let is_unchanged = now.get(id) == Some(current);
            if !is_unchanged {
                changes.push(CoordinatorChange::Resign(*id));
            }
            is_unchanged
        });
        for (id, (kind, epoch)) in now {
            if !self.0.contains_key(&id) && is_leader(id, epoch) {
                self.0.insert(id, (kind, epoch));
                changes.push(CoordinatorChange::Elect(kind, id, epoch));
            }
        }
        changes
    }
}
