//! Coordinator state for one partition of an internal topic during one leader epoch: loading, active or failed.
//!
//! ```text
//!  apply_image ─► Elect ─► Loading ── log read and committed to its end ──► Active
//!                             └────── while the log is corrupt, requests fail
//! ```
//! A coordinator serves only after its whole log is read and committed, because records that a former leader
//! acknowledged may be above this leader's high watermark. Until then it reports that it is loading, so a committed
//! offset is never reported as unknown (BC-005).
//!
//! This module must not read a log, or know which clients wait for a response.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_core::offsets::LogOffsets;
use broker_core::produce::{ProduceRefusal, WaitOutcome};
use broker_core::replica::{ReplicaView, ServingState};
use coordinator_shard::{BatchLimit, Now, ReplyId, WriteError, WriteId, WriteOutcome};
use ids::{BrokerId, LeaderEpoch, Moment, Offset, PartitionId, ProducerId, TopicId};
use metadata::image::Image;
use transactions_core::{MarkerResult, TransactionVersion};

use super::any_shard::{Effect, Request, Shard};
use super::final_replies::FinalReplies;
use super::partitioning::CoordinatorType;
use crate::mutants::{self, Mutant};

/// The shortest delay of the shell that counts as a pause rather than as scheduling jitter.
const MIN_PAUSE: Duration = Duration::from_millis(500);

/// The reason why a coordinator cannot handle a request (G-1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinatorUnavailable {
    /// Another broker is the coordinator for this key.
    NotCoordinator,
    LoadInProgress,
    LoadFailed,
    /// The reply would be final, and no write has shown that this broker is still the coordinator.
    Unconfirmed,
}

/// The coordinator of one internal topic partition that this broker leads.
#[derive(Clone, Debug)]
pub struct CoordinatorContext {
    leader_epoch: LeaderEpoch,
    state: ContextState,
    /// The groups or transactional IDs that were left out of the shard, because they have a damaged record.
    quarantined: BTreeSet<String>,
    final_replies: FinalReplies,
}

#[derive(Clone, Debug)]
enum ContextState {
    Loading {
        /// The metadata image when loading started.
        image: Arc<Image>,
        /// Topics deleted since loading started.
        deleted_topics: BTreeSet<TopicId>,
        /// The log is corrupt. It is loaded again if a repair succeeds.
        has_failed: bool,
    },
    Active(Shard),
}

impl CoordinatorContext {
    /// Creates a context in the loading state. `image` lists the topics that exist now.
    #[must_use]
    pub fn new(leader_epoch: LeaderEpoch, image: Arc<Image>) -> Self {
        let deleted = BTreeSet::new();
        Self {
            leader_epoch,
            state: ContextState::Loading {
                has_failed: false,
                image,
                deleted_topics: deleted,
            },
            quarantined: BTreeSet::new(),
            final_replies: FinalReplies::default(),
        }
    }

    /// Rejects the requests of groups or transactional IDs whose records were not loaded. They would otherwise look new, and
    /// overwrite what a repair can still save.
    pub fn quarantine(&mut self, owners: BTreeSet<String>) {
        self.quarantined = owners;
    }

    /// Returns the leader epoch of this coordinator.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        self.leader_epoch
    }

    /// Returns true if the coordinator serves requests.
    #[must_use]
    pub fn is_loaded(&self) -> bool {
        matches!(self.state, ContextState::Active(_))
    }

    /// Finishes loading; `shard` is `None` if the log could not be read. Before serving, the coordinator removes
    /// offsets of deleted topics and completes prepared transactions.
    #[must_use]
    pub fn on_loaded(&mut self, shard: Option<Shard>, at: Now) -> Vec<Effect> {
        let ContextState::Loading {
            image,
            deleted_topics: deleted,
            has_failed,
        } = &mut self.state
        else {
            return Vec::new();
        };
        let Some(mut shard) = shard else {
            *has_failed = true;
            return Vec::new();
        };
        let is_deleted = |topic: &TopicId| deleted.contains(topic) || !image.topics.contains_key(topic);
        let effects = match &mut shard {
            Shard::Groups(shard) => {
                shard.resolve_topic_ids(image);
                shard.set_image(image);
                let mut effects = shard.on_loaded(at);
                let deleted = shard.topics().into_iter().filter(is_deleted).collect();
                effects.extend(shard.step(groups_core::Event::TopicsDeleted(deleted), at));
                convert_effects(effects)
            }
            Shard::Transactions(shard) => {
                shard.provide_producer_id(TransactionVersion::finalized(image), None, || None);
                convert_effects(shard.on_loaded(self.leader_epoch, at))
            }
            Shard::Share(shard) => {
                shard.set_image(image);
                shard.on_loaded(at);
                let deleted = shard.topics().into_iter().filter(is_deleted).collect();
                convert_effects(shard.on_topics_deleted(&deleted))
            }
        };
        self.state = ContextState::Active(shard);
        effects
    }

    /// Calls [`transactions_core::Shard::provide_producer_id`]. Call it before each request and each tick.
    pub fn provide_producer_id(
        &mut self,
        image: &Image,
        request: Option<&Request>,
        new_id: impl FnOnce() -> Option<ProducerId>,
    ) {
        let request = request.and_then(|request| match request {
            Request::Transaction(request) => Some(request),
            Request::Group(_) | Request::Share(_) => None,
        });
        if let Some(Shard::Transactions(shard)) = self.shard() {
            shard.provide_producer_id(TransactionVersion::finalized(image), request, new_id);
        }
    }

    /// Calls [`Shard::set_batch_limit`]. The log's limit can change at any time, so call it before each step.
    pub fn set_batch_limit(&mut self, limit: BatchLimit) {
        if let Some(shard) = self.shard() {
            shard.set_batch_limit(limit);
        }
    }

    /// Gives the shard the latest metadata. Call it before each step.
    pub fn set_image(&mut self, image: &Arc<Image>) {
        match self.shard() {
            Some(Shard::Groups(shard)) => shard.set_image(image),
            Some(Shard::Share(shard)) => shard.set_image(image),
            Some(Shard::Transactions(_)) | None => {}
        }
    }

    /// Handles the result of an assignment job started in this leader epoch.
    #[must_use]
    pub fn on_assigned(&mut self, computed: groups_core::ComputedAssignment, at: Now) -> Vec<Effect> {
        self.step_groups(groups_core::Event::Assigned(computed), at)
    }

    /// Handles the result of a share group's job started in this leader epoch.
    #[must_use]
    pub fn on_share_state_changed(&mut self, result: groups_core::ShareStateResult, at: Now) -> Vec<Effect> {
        self.step_groups(groups_core::Event::ShareStateChanged(result), at)
    }

    fn step_groups(&mut self, event: groups_core::Event, at: Now) -> Vec<Effect> {
        match self.shard() {
            Some(Shard::Groups(shard)) => convert_effects(shard.step(event, at)),
            Some(Shard::Transactions(_) | Shard::Share(_)) | None => Vec::new(),
        }
    }

    /// Handles a client request.
    ///
    /// # Errors
    /// [`CoordinatorUnavailable`] if the coordinator is not active, or the request is for another coordinator type.
    pub fn handle_request(
        &mut self,
        to: ReplyId,
        request: Request,
        at: Now,
    ) -> Result<Vec<Effect>, CoordinatorUnavailable> {
        if request
            .owner()
            .is_some_and(|owner| self.quarantined.contains(owner))
        {
            return Err(CoordinatorUnavailable::LoadFailed);
        }
        let effects = match (&mut self.state, request) {
            (ContextState::Active(Shard::Groups(shard)), Request::Group(request)) => {
                convert_effects(shard.step(groups_core::Event::Request(to, request), at))
            }
            (ContextState::Active(Shard::Transactions(shard)), Request::Transaction(request)) => {
                convert_effects(shard.step(transactions_core::Event::Request(to, request), at))
            }
            (ContextState::Active(Shard::Share(shard)), Request::Share(request)) => {
                convert_effects(shard.handle_request(to, request, at))
            }
            (ContextState::Active(_), _) => return Err(CoordinatorUnavailable::NotCoordinator),
            (ContextState::Loading { has_failed: true, .. }, _) => {
                return Err(CoordinatorUnavailable::LoadFailed);
            }
            (ContextState::Loading { .. }, _) => return Err(CoordinatorUnavailable::LoadInProgress),
        };
        Ok(self.final_replies.hold(effects))
    }

    /// Handles the outcome of a write made in this leader epoch.
    #[must_use]
    pub fn on_write_completed(&mut self, write: WriteId, outcome: WriteOutcome, at: Now) -> Vec<Effect> {
        if let Some(effects) = self.final_replies.on_write_completed(write, outcome) {
            return effects;
        }
        let effects = match self.shard() {
            Some(Shard::Groups(shard)) => {
                convert_effects(shard.step(groups_core::Event::WriteCompleted(write, outcome), at))
            }
            Some(Shard::Transactions(shard)) => {
                convert_effects(shard.step(transactions_core::Event::WriteCompleted(write, outcome), at))
            }
            Some(Shard::Share(shard)) => convert_effects(shard.on_write_completed(write, outcome)),
            None => Vec::new(),
        };
        self.final_replies.hold(effects)
    }

    /// Handles the result of markers requested in this leader epoch.
    #[must_use]
    pub fn on_markers_written(&mut self, marker_result: MarkerResult, at: Now) -> Vec<Effect> {
        match self.shard() {
            Some(Shard::Transactions(shard)) => {
                convert_effects(shard.step(transactions_core::Event::MarkersWritten(marker_result), at))
            }
            _ => Vec::new(),
        }
    }

    /// Removes the offsets of deleted topics, or remembers the topics until loading finishes.
    #[must_use]
    pub fn on_topics_deleted(&mut self, deleted: &BTreeSet<TopicId>, at: Now) -> Vec<Effect> {
        match &mut self.state {
            ContextState::Active(Shard::Groups(shard)) => {
                return convert_effects(shard.step(groups_core::Event::TopicsDeleted(deleted.clone()), at));
            }
            ContextState::Active(Shard::Share(shard)) => {
                return convert_effects(shard.on_topics_deleted(deleted));
            }
            ContextState::Loading {
                deleted_topics: current,
                ..
            } => current.extend(deleted),
            ContextState::Active(Shard::Transactions(_)) => {}
        }
        Vec::new()
    }

    /// Runs the timers that are due. Call it only when no earlier event is queued.
    #[must_use]
    pub fn tick(&mut self, at: Now) -> Vec<Effect> {
        if !self.is_due(at.now) {
            return Vec::new();
        }
        let mut effects = match self.shard() {
            Some(Shard::Groups(shard)) => convert_effects(shard.step(groups_core::Event::Tick, at)),
            Some(Shard::Transactions(shard)) => {
                convert_effects(shard.step(transactions_core::Event::Tick, at))
            }
            Some(Shard::Share(shard)) => convert_effects(shard.tick(at)),
            None => Vec::new(),
        };
        if !self.quarantined.is_empty() {
            // No snapshot replaces the records that were not loaded.
            effects.retain(|effect| !matches!(effect, Effect::Prune(_)));
        }
        effects
    }

    /// Returns when [`Self::tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        match &self.state {
            ContextState::Active(Shard::Groups(shard)) => shard.next_tick(),
            ContextState::Active(Shard::Transactions(shard)) => shard.next_tick(),
            ContextState::Active(Shard::Share(shard)) => shard.next_tick(),
            ContextState::Loading { .. } => None,
        }
    }

    /// Returns true if [`Self::tick`] is due now.
    #[must_use]
    pub fn is_due(&self, now: Moment) -> bool {
        self.next_tick().is_some_and(|due| due <= now)
    }

    /// Postpones group timers after a pause of the shell, so that the pause does not expire member sessions.
    pub fn postpone_timers(&mut self, pause: Duration) {
        if let Some(Shard::Groups(shard)) = self.shard() {
            shard.postpone_timers(pause);
        }
    }

    fn shard(&mut self) -> Option<&mut Shard> {
        match &mut self.state {
            ContextState::Active(shard) => Some(shard),
            ContextState::Loading { .. } => None,
        }
    }
}

fn convert_effects(effects: Vec<impl Into<Effect>>) -> Vec<Effect> {
    effects.into_iter().map(Into::into).collect()
}

/// Returns how late the shell is compared with `expected`, if the delay is long enough to count as a pause.
#[must_use]
pub fn detect_pause(expected: Moment, now: Moment) -> Option<Duration> {
    Some(now.since(expected)).filter(|late| *late >= MIN_PAUSE)
}

/// Returns true if the local replica, and not only the metadata image, is the leader in this epoch.
#[must_use]
pub fn is_leader_in_epoch(view: &ReplicaView, leader_epoch: LeaderEpoch) -> bool {
    view.leader_epoch == leader_epoch && matches!(view.serving, ServingState::Leader { .. })
}

/// The commit status of a log prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitStatus {
    Committed,
    /// Some in-sync replicas do not have it yet.
    Pending,
    /// The leader epoch has ended. Only the next leader can know the result.
    LeadershipLost,
}

/// Returns whether everything below `end` is committed. The result is valid only within the same leader epoch. Check
/// again whenever the high watermark or the role changes.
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

/// Returns the offset up to which a coordinator loads its log: the log end offset. Nothing is appended meanwhile,
/// because only the loading coordinator writes to this log.
#[must_use]
pub fn load_end_offset(log: LogOffsets) -> Offset {
    if mutants::is_selected(Mutant::OffsetsLoadedToWatermark) {
        return log.high_watermark.0;
    }
    log.end.0
}

/// Converts the outcome of a replication wait. The write is already in the log, so it takes effect once it is
/// committed, even if no client is still waiting.
#[must_use]
pub fn write_outcome_for(wait: WaitOutcome) -> WriteOutcome {
    match wait {
        WaitOutcome::Replicated => WriteOutcome::Committed,
        _ => WriteOutcome::TimedOut,
    }
}

/// Converts the reason why an append was rejected (G-2).
#[must_use]
pub fn write_error_for(reason: ProduceRefusal) -> WriteError {
    match reason {
        ProduceRefusal::NotEnoughReplicas { .. } | ProduceRefusal::WalBacklog => {
            WriteError::NotEnoughReplicas
        }
        ProduceRefusal::NotLeader { .. } | ProduceRefusal::LogOffline => WriteError::NotLeader,
        ProduceRefusal::MirrorTopic
        | ProduceRefusal::ProducerOfSource
        | ProduceRefusal::UnknownProducer { .. } => WriteError::Invalid,
    }
}

/// A coordinator role that this broker gains or loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinatorChange {
    /// This broker no longer leads the partition, or leads it in another epoch.
    Resign(PartitionId),
    /// This broker has become the leader.
    Elect(CoordinatorType, PartitionId, LeaderEpoch),
}

/// The coordinator partitions that this broker leads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CoordinatorContexts(BTreeMap<PartitionId, (CoordinatorType, LeaderEpoch)>);

impl CoordinatorContexts {
    /// Returns the changes that `image` causes, in order. `is_leader` tells whether storage has already become leader
    /// in that epoch. If it has not, the coordinator is elected with a later image.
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
