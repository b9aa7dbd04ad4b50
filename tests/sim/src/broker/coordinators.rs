//! Executes the effects of [`broker_core::coordinator`] against the logs of the internal topics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{
    self, CommitStatus, CoordinatorChange, CoordinatorContext, CoordinatorType, CoordinatorUnavailable,
    Effect, Request,
};
use broker_core::group::{self, Reply};
use broker_core::produce::{Acks, WaitOutcome, WaiterId};
use broker_core::shard::{BatchLimit, Now, ReplyId, WriteError, WriteId, WriteOutcome};
use broker_core::transaction::{MarkerResult, TxnNotice};
use ids::{LeaderEpoch, Offset, PartitionId, TopicId};
use metadata::delta::Delta;
use metadata::image::Image;
use partition_log::{AppendError, AppendOrigin, AppendRefusal, LeaderAppendParams, TxnAppend};
use wire::batch::Batch;

use super::coordinator_log::{self, LoadError};
use super::coordinator_state::{
    Caller, CoordinatorRuntime, PendingAppend, ReplyAudit, WaitingRequest, WriteBatch,
};
use super::tiering::ScanProgress;
use super::{Broker, Task, overdue_requests};
use crate::coverage::Mark;
use crate::message::{NodeResponse, ResponseBody};
use crate::node::{Output, SimTime};
use crate::observation::{Incarnation, Observation};

/// Maximum delay before a scheduled task starts.
const SCHEDULE_DELAY_MAX: Duration = Duration::from_millis(2);
/// The interval at which a load looks for its downloads.
const LOAD_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Maximum interval between ticks.
const TICK_INTERVAL: Duration = Duration::from_millis(500);

impl Broker {
    pub(super) fn coordinator_now(&self, at: SimTime) -> Now {
        Now {
            now: self.now(at),
            wall_ms: at.wall_ms,
        }
    }

    pub(super) fn schedule_soon(&mut self, at: SimTime, task: Task) {
        if let Some(coordinators) = &mut self.coordinators {
            let due = at.elapsed + coordinators.rng.duration(Duration::ZERO, SCHEDULE_DELAY_MAX);
            self.tasks.schedule(due, task);
        }
    }

    /// Schedules a coordinator update once every lane has applied an image.
    pub(super) fn notify_coordinators(&mut self, at: SimTime) {
        self.schedule_soon(at, Task::UpdateCoordinators);
    }

    /// Loads the coordinator partitions that this broker now leads, resigns from others, and reports deleted topics.
    pub(super) fn update_coordinators(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let image = Arc::clone(self.image());
        let (local, me) = (&self.partitions, self.config.me);
        let Some(coordinators) = &mut self.coordinators else {
            return;
        };
        let leads = |id: PartitionId, epoch| {
            let local = local.get(&id);
            local.is_some_and(|local| coordinator::is_leader_in_epoch(&local.replica.view(), epoch))
        };
        let changes = coordinators.contexts.apply_image(&image, me, leads);
        let before = std::mem::replace(&mut coordinators.last_image, Arc::clone(&image));
        for change in changes {
            match change {
                CoordinatorChange::Resign(target) => self.on_resignation(at, target, out),
                CoordinatorChange::Elect(kind, id, epoch) => self.on_election(at, kind, id, epoch, &image),
            }
        }
        let delta = Delta::between(&before, &image);
        let removed: BTreeSet<TopicId> = delta.topics_deleted.keys().copied().collect();
        if !removed.is_empty() {
            let now = self.coordinator_now(at);
            self.for_each_coordinator(at, out, |context| context.on_topics_deleted(&removed, now));
        }
    }

    fn for_each_coordinator(
        &mut self,
        at: SimTime,
        out: &mut Vec<Output>,
        mut notify: impl FnMut(&mut CoordinatorContext) -> Vec<Effect>,
    ) {
        let image = Arc::clone(self.image());
        let slots = self
            .coordinators
            .iter()
            .flat_map(|coordinators| coordinators.runtimes.keys());
        let partitions: Vec<PartitionId> = slots.copied().collect();
        for id in partitions {
            let slot = self
                .coordinators
                .as_mut()
                .and_then(|coordinators| coordinators.runtimes.get_mut(&id));
            if let Some(slot) = slot {
                let effects = notify(slot.prepare_step(&image));
                self.apply_coordinator_effects(at, id, effects, out);
            }
        }
    }

    fn on_election(
        &mut self,
        at: SimTime,
        kind: CoordinatorType,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        image: &Arc<Image>,
    ) {
        let Some(coordinators) = &mut self.coordinators else {
            return;
        };
        let consumer_group = coordinators
            .config
            .consumer_group
            .filter(|_| kind == CoordinatorType::Groups);
        let slot = CoordinatorRuntime {
            kind,
            context: CoordinatorContext::new(leader_epoch, Arc::clone(image)),
            scan: None,
            loading: None,
            waiting: BTreeMap::new(),
            outgoing: Vec::new(),
            overdue: Vec::new(),
            batch_limit: consumer_group.map_or_else(BatchLimit::default, |group| group.batch_limit),
            prune_offset: Offset::ZERO,
        };
        coordinators.runtimes.insert(partition, slot);
        self.schedule_soon(at, Task::LoadCoordinator(partition, leader_epoch));
    }

    /// Resigns from a partition and fails its waiting callers with `NotCoordinator`.
    fn on_resignation(&mut self, at: SimTime, id: PartitionId, out: &mut Vec<Output>) {
        let left = self
            .coordinators
            .as_mut()
            .and_then(|coordinators| coordinators.runtimes.remove(&id));
        for waiting in left.into_iter().flat_map(|slot| slot.waiting.into_values()) {
            self.reply_unavailable(at, waiting.caller, CoordinatorUnavailable::NotCoordinator, out);
        }
    }

    /// Replays the log of a coordinator partition.
    pub(super) fn load_coordinator(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        out: &mut Vec<Output>,
    ) {
        let now = self.coordinator_now(at);
        let (Some(coordinators), Some(local)) = (&mut self.coordinators, self.partitions.get(&partition))
        else {
            return;
        };
        let settings = coordinators.config.settings.clone();
        let Some(slot) = coordinators.runtime_at(partition, leader_epoch) else {
            return;
        };
        let mut scan = slot
            .scan
            .take()
            .map_or_else(|| coordinator_log::start_scan(local, self.loader.published()), Ok);
        if let Ok((remote, _)) = &mut scan {
            let progress = self.tiering.continue_scan(partition, remote, now.now);
            if !matches!(progress, ScanProgress::Finished) {
                slot.scan = scan
                    .ok()
                    .filter(|_| matches!(progress, ScanProgress::Downloading));
                return self.tasks.schedule(
                    at.elapsed + LOAD_POLL_INTERVAL,
                    Task::LoadCoordinator(partition, leader_epoch),
                );
            }
            out.extend(
                remote
                    .batches
                    .first()
                    .map(|_| Output::Mark(Mark::CoordinatorReadRemote)),
            );
        }
        match scan.and_then(|scan| coordinator_log::load(local, slot.kind, settings, scan)) {
            Ok(loading) => {
                slot.loading = Some(loading);
                self.check_pending_commits(at, partition, out);
            }
            Err(LoadError::Disk) => self.tasks.schedule(
                at.elapsed + LOAD_POLL_INTERVAL,
                Task::LoadCoordinator(partition, leader_epoch),
            ),
            Err(LoadError::Corrupt) => {
                let effects = slot.context.on_loaded(None, now);
                out.push(Output::Observe(Observation::CorruptBatch {
                    by: self.incarnation,
                    partition,
                    at: local.log.log_start(),
                }));
                self.apply_coordinator_effects(at, partition, effects, out);
            }
        }
    }

    /// Rechecks pending loads and appends after a partition's high watermark or role changed.
    pub(super) fn check_pending_commits(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        out: &mut Vec<Output>,
    ) {
        let (now, image) = (self.coordinator_now(at), Arc::clone(self.image()));
        let Some(coordinators) = &mut self.coordinators else {
            return;
        };
        let Some(slot) = coordinators.runtimes.get_mut(&partition) else {
            return;
        };
        if slot.loading.is_none() && slot.overdue.is_empty() {
            return;
        }
        let leader_epoch = slot.context.leader_epoch();
        let local = self.partitions.get(&partition);
        let commit_status = |end| match local {
            Some(local) => {
                let high_watermark = local.log.bounds().high_watermark;
                coordinator::commit_status(&local.replica.view(), leader_epoch, high_watermark, end)
            }
            None => CommitStatus::LeadershipLost,
        };
        let (mut effects, mut has_loaded) = (Vec::new(), false);
        if let Some(loading) = slot.loading.take() {
            match commit_status(loading.end) {
                CommitStatus::Committed => {
                    effects = slot.context.on_loaded(Some(loading.shard), now);
                    coordinators
                        .stored_members
                        .insert(partition, loading.stored_members);
                    has_loaded = true;
                }
                CommitStatus::Pending => slot.loading = Some(loading),
                CommitStatus::LeadershipLost => {}
            }
        }
        for append in std::mem::take(&mut slot.overdue) {
            let outcome = match commit_status(append.end) {
                CommitStatus::Committed => WriteOutcome::Committed,
                CommitStatus::LeadershipLost => WriteOutcome::Failed(WriteError::NotLeader),
                CommitStatus::Pending => {
                    slot.overdue.push(append);
                    continue;
                }
            };
            for write in append.writes {
                effects.extend(slot.prepare_step(&image).on_write_completed(write, outcome, now));
            }
        }
        if has_loaded {
            self.report_loaded_members(partition, out);
        }
        self.apply_coordinator_effects(at, partition, effects, out);
    }

    /// Executes a coordinator's effects. All appends are queued and all replies observed before the first response can
    /// trigger further work.
    pub(super) fn apply_coordinator_effects(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        effects: Vec<Effect>,
        out: &mut Vec<Output>,
    ) {
        self.report_expired_offsets(at, partition, &effects, out);
        self.apply_consumer_group_effects(at, partition, &effects, out);
        self.apply_share_effects(at, partition, &effects);
        let by = self.incarnation;
        let Some(coordinators) = &mut self.coordinators else {
            return;
        };
        let Some(slot) = coordinators.runtimes.get_mut(&partition) else {
            return;
        };
        let (leader_epoch, was_idle) = (slot.context.leader_epoch(), slot.outgoing.is_empty());
        let (mut responses, mut marker_requests) = (Vec::new(), Vec::new());
        for effect in effects {
            match effect {
                Effect::Append(write, entry) => slot.outgoing.push((write, entry)),
                Effect::Reply(to, reply) => match (slot.waiting.remove(&to).map(|it| it.caller), reply) {
                    (Some(Caller::Client(id, audit)), coordinator::Reply::Group(reply)) => {
                        responses.push((id, client_response(by, leader_epoch, audit, reply, out)));
                    }
                    (Some(Caller::Client(id, _)), coordinator::Reply::Transaction(reply)) => {
                        responses.push((id, ResponseBody::Transaction(reply)));
                    }
                    (
                        Some(Caller::Leader(call) | Caller::Coordinator(call) | Caller::ShareClient(call)),
                        reply,
                    ) => {
                        out.push(Output::Response(call, node_response(reply)));
                    }
                    (Some(Caller::Task | Caller::Client(..)) | None, _) => {}
                },
                Effect::WriteMarkers(marker_request) => marker_requests.push(marker_request),
                Effect::Notice(TxnNotice::TimedOut(..)) => out.push(Output::Mark(Mark::TransactionTimedOut)),
                Effect::ChangeShareState(_)
                | Effect::Prune(_)
                | Effect::Assign(_)
                | Effect::Expired(_)
                | Effect::GroupNotice(..)
                | Effect::Notice(_) => {}
            }
        }
        if was_idle && !slot.outgoing.is_empty() {
            self.schedule_soon(at, Task::SendWrites(partition, leader_epoch));
        }
        for marker_request in marker_requests {
            self.send_markers(at, (partition, leader_epoch), marker_request, out);
        }
        for (id, response) in responses {
            self.respond(at, id, response, out);
        }
    }

    /// Schedules the append of all queued writes.
    pub(super) fn send_writes(&mut self, at: SimTime, partition: PartitionId, leader_epoch: LeaderEpoch) {
        let slot = self
            .coordinators
            .as_mut()
            .and_then(|coordinators| coordinators.runtime_at(partition, leader_epoch));
        let outgoing = slot.map(|slot| std::mem::take(&mut slot.outgoing));
        let limit = match self.partitions.get(&partition) {
            Some(local) => BatchLimit::for_log(local.log.view().batch_bytes_max()),
            None => BatchLimit::default(),
        };
        for write_batch in coordinator_log::batches(&outgoing.unwrap_or_default(), limit, at.wall_ms) {
            let due = self.next_write_at(at);
            self.tasks.schedule(
                due,
                Task::AppendWrites(partition, leader_epoch, Box::new(write_batch)),
            );
        }
    }

    /// Appends a coordinator's batch to the log.
    pub(super) fn append_writes(
        &mut self,
        at: SimTime,
        (partition, leader_epoch): (PartitionId, LeaderEpoch),
        write_batch: WriteBatch,
        out: &mut Vec<Output>,
    ) {
        let appended = self.append_as_coordinator(
            at,
            (partition, Some(leader_epoch)),
            &write_batch.batch,
            write_batch.transaction,
            out,
        );
        let append = PendingAppend {
            partition,
            leader_epoch,
            writes: write_batch.writes,
            end: appended.map_or(Offset(0), |(_, end)| end),
        };
        let (first, end) = match appended {
            Ok(appended) => appended,
            Err(reason) => return self.complete_writes(at, &append, WriteOutcome::Failed(reason), out),
        };
        self.report_stored_members((partition, leader_epoch), &write_batch.other_records, out);
        for (delta, key, value) in write_batch.offsets {
            let (by, at) = (self.incarnation, Offset(first.0 + delta));
            out.push(Output::Observe(Observation::OffsetAppended {
                by,
                at,
                key,
                commit: value.metadata,
                timestamp_ms: value.commit_timestamp_ms,
            }));
        }
        let waiter = WaiterId(self.next_waiter);
        self.next_waiter += 1;
        if let Some(coordinators) = &mut self.coordinators {
            coordinators.appends.insert(waiter, append);
            let due = at.elapsed + coordinators.config.write_timeout;
            self.tasks.schedule(due, Task::WriteTimeout(waiter));
        }
        self.await_coordinator_append(at, partition, waiter, end, out);
    }

    /// Appends for a coordinator, optionally only in one leader epoch. Returns the first offset and the end offset.
    pub(super) fn append_as_coordinator(
        &mut self,
        at: SimTime,
        (partition, leader_epoch): (PartitionId, Option<LeaderEpoch>),
        batch: &Batch,
        transaction: Option<TxnAppend>,
        out: &mut Vec<Output>,
    ) -> Result<(Offset, Offset), WriteError> {
        let local = self
            .partitions
            .get_mut(&partition)
            .ok_or(WriteError::NotEnoughReplicas)?;
        let admitted = match leader_epoch {
            Some(leader_epoch) => local
                .replica
                .validate_append_in_epoch(leader_epoch, Acks::All, || false),
            None => local.replica.validate_append(Acks::All, || false),
        };
        let backlog = local
            .replica
            .check_wal_backlog(self.tiering.is_wal_backlogged(), || false);
        let epoch = backlog.and(admitted).map_err(coordinator::write_error_for)?;
        let append = LeaderAppendParams {
            leader_epoch: epoch,
            now: Self::wall(at),
            origin: AppendOrigin::Coordinator,
        };
        match local.log.append_as_leader(transaction, batch, append) {
            Ok(appended) => {
                self.report_to_wal((partition, epoch), batch, appended, out);
                self.sync_as_needed(at, partition, appended.sync, out);
                let (by, end) = (self.incarnation, appended.last_offset.next());
                out.push(Output::Observe(Observation::Appended {
                    by,
                    partition,
                    epoch,
                    end,
                }));
                Ok((appended.first_offset, end))
            }
            Err(AppendError::Rejected(refusal)) => Err(match refusal {
                AppendRefusal::StaleProducerEpoch { .. } => WriteError::ProducerFenced,
                AppendRefusal::StaleCoordinatorEpoch { .. } => WriteError::CoordinatorFenced,
                AppendRefusal::TransactionEnded { .. } => WriteError::InvalidTxnState,
                AppendRefusal::StaleGuard => WriteError::NotLeader,
                _ => WriteError::Invalid,
            }),
            Err(AppendError::Fault(fault)) => {
                self.on_log_fault(partition, &fault, out);
                Err(WriteError::NotLeader)
            }
        }
    }

    /// Waits for the ISR to replicate a coordinator's append.
    pub(super) fn await_coordinator_append(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        waiter: WaiterId,
        end: Offset,
        out: &mut Vec<Output>,
    ) {
        self.on_leader_appended(at, partition, end, out);
        let Some(local) = self.partitions.get_mut(&partition) else {
            return;
        };
        let effects = local.replica.await_replication(waiter, end);
        self.apply_effects(at, partition, effects, out);
    }

    /// Handles the end of a write's wait for the ISR.
    pub(super) fn on_write_completed(
        &mut self,
        at: SimTime,
        waiter: WaiterId,
        outcome: WaitOutcome,
        out: &mut Vec<Output>,
    ) {
        let append = self
            .coordinators
            .as_mut()
            .and_then(|coordinators| coordinators.appends.remove(&waiter));
        let Some(append) = append else { return };
        let (partition, epoch, end) = (append.partition, append.leader_epoch, append.end);
        match coordinator::write_outcome_for(outcome) {
            WriteOutcome::TimedOut => {
                out.push(Output::Mark(Mark::OffsetWriteOverdue));
                self.complete_writes(at, &append, WriteOutcome::TimedOut, out);
                let slot = self
                    .coordinators
                    .as_mut()
                    .and_then(|coordinators| coordinators.runtime_at(partition, epoch));
                if let Some(slot) = slot {
                    slot.overdue.push(append);
                }
                self.check_pending_commits(at, partition, out);
            }
            outcome => {
                out.push(Output::Observe(Observation::Acknowledged {
                    partition,
                    epoch,
                    end,
                }));
                self.complete_writes(at, &append, outcome, out);
            }
        }
    }

    /// Times out a write. It still takes effect if it commits later.
    pub(super) fn on_write_timeout(&mut self, at: SimTime, waiter: WaiterId, out: &mut Vec<Output>) {
        let append = self
            .coordinators
            .as_mut()
            .and_then(|coordinators| coordinators.appends.remove(&waiter));
        let Some(append) = append else { return };
        self.complete_writes(at, &append, WriteOutcome::TimedOut, out);
        if let Some(coordinators) = &mut self.coordinators {
            coordinators.appends.insert(waiter, append);
        }
    }

    fn complete_writes(
        &mut self,
        at: SimTime,
        append: &PendingAppend,
        outcome: WriteOutcome,
        out: &mut Vec<Output>,
    ) {
        let (now, id) = (self.coordinator_now(at), append.partition);
        let image = Arc::clone(self.image());
        let slot = self
            .coordinators
            .as_mut()
            .and_then(|coordinators| coordinators.runtime_at(id, append.leader_epoch));
        let Some(slot) = slot else { return };
        let written = |write: &WriteId| slot.prepare_step(&image).on_write_completed(*write, outcome, now);
        let effects: Vec<Effect> = append.writes.iter().flat_map(written).collect();
        self.apply_coordinator_effects(at, id, effects, out);
    }

    /// Passes the result of marker writes to the coordinator that requested them.
    pub(super) fn on_marker_result(
        &mut self,
        at: SimTime,
        (partition, leader_epoch): (PartitionId, LeaderEpoch),
        marker_result: MarkerResult,
        out: &mut Vec<Output>,
    ) {
        let now = self.coordinator_now(at);
        if let Some(slot) = self
            .coordinators
            .as_mut()
            .and_then(|coordinators| coordinators.runtime_at(partition, leader_epoch))
        {
            let effects = slot.context.on_markers_written(marker_result, now);
            self.apply_coordinator_effects(at, partition, effects, out);
        }
    }

    /// Submits a request to a coordinator partition, if the image assigns it to this broker.
    pub(super) fn submit_to_coordinator(
        &mut self,
        at: SimTime,
        id: Option<PartitionId>,
        caller: Caller,
        request: Request,
        out: &mut Vec<Output>,
    ) {
        self.provide_producer_id(at, id, &request, out);
        let (now, image) = (self.coordinator_now(at), Arc::clone(self.image()));
        let (Some(id), Some(coordinators)) = (id, &mut self.coordinators) else {
            return self.reply_unavailable(at, caller, CoordinatorUnavailable::NotCoordinator, out);
        };
        let reply = ReplyId(coordinators.next_reply);
        coordinators.next_reply += 1;
        let Some(slot) = coordinators.runtimes.get_mut(&id) else {
            // The image assigns the partition here, so it is about to load.
            return self.reply_unavailable(at, caller, CoordinatorUnavailable::LoadInProgress, out);
        };
        let (since, timeout) = (
            at.elapsed,
            overdue_requests::timeout_of(&request, coordinators.config.write_timeout),
        );
        match slot.prepare_step(&image).handle_request(reply, request, now) {
            Ok(effects) => {
                slot.waiting.insert(
                    reply,
                    WaitingRequest {
                        caller,
                        since,
                        timeout,
                    },
                );
                self.apply_coordinator_effects(at, id, effects, out);
            }
            Err(reason) => self.reply_unavailable(at, caller, reason, out),
        }
    }

    fn reply_unavailable(
        &mut self,
        at: SimTime,
        caller: Caller,
        reason: CoordinatorUnavailable,
        out: &mut Vec<Output>,
    ) {
        match caller {
            Caller::Client(id, _) => self.respond(at, id, ResponseBody::Group(Err(reason)), out),
            Caller::Task => {}
            Caller::ShareClient(call) => out.push(Output::Response(call, NodeResponse::ShareState(None))),
            Caller::Leader(call) => out.push(Output::Response(call, NodeResponse::Verify(None))),
            Caller::Coordinator(call) => out.push(Output::Response(
                call,
                NodeResponse::WriteMarker(Err(WriteError::NotLeader)),
            )),
        }
    }

    /// Supplies a producer ID to a coordinator if the next request needs one.
    fn provide_producer_id(
        &mut self,
        at: SimTime,
        target: Option<PartitionId>,
        request: &Request,
        out: &mut Vec<Output>,
    ) {
        let (now, image, mut needs_block) = (self.now(at), Arc::clone(self.image()), false);
        if let Some(slot) = self
            .coordinators
            .as_mut()
            .and_then(|coordinators| coordinators.runtimes.get_mut(&target?))
        {
            slot.context.provide_producer_id(&image, Some(request), || {
                let (id, effect) = self.producer_ids.generate(now);
                needs_block = effect.is_some();
                id.ok()
            });
        }
        if needs_block {
            self.request_producer_ids(at, out);
        }
    }

    /// Runs the coordinators' timers, which expire unresponsive members.
    pub(super) fn tick_coordinators(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let now = self.coordinator_now(at);
        self.for_each_coordinator(at, out, |context| context.tick(now));
    }

    /// Postpones timers by the time that this process was paused, so that no member expires because of it.
    pub(super) fn compensate_pause(&mut self, at: SimTime) {
        let now = self.now(at);
        let Some(coordinators) = &mut self.coordinators else {
            return;
        };
        let expected = coordinators.last_tick.after(TICK_INTERVAL);
        coordinators.last_tick = now;
        if let Some(late) = coordinator::detect_pause(expected, now) {
            coordinators.last_stalled = coordinators.last_stalled.max(at.elapsed);
            coordinators
                .runtimes
                .values_mut()
                .for_each(|slot| slot.context.postpone_timers(late));
        }
    }
}

fn node_response(reply: coordinator::Reply) -> NodeResponse {
    match reply {
        coordinator::Reply::Transaction(reply) => NodeResponse::Verify(Some(reply)),
        coordinator::Reply::Share(reply) => NodeResponse::ShareState(Some(reply)),
        coordinator::Reply::Group(Reply::CompleteTxn(Ok(()))) => NodeResponse::WriteMarker(Ok(())),
        coordinator::Reply::Group(Reply::CompleteTxn(Err(group::Refusal::WriteFailed(reason)))) => {
            NodeResponse::WriteMarker(Err(reason))
        }
        coordinator::Reply::Group(_) => NodeResponse::WriteMarker(Err(WriteError::Invalid)),
    }
}

/// Reports a reply to the checkers and converts it to a client response.
fn client_response(
    by: Incarnation,
    epoch: LeaderEpoch,
    audit: ReplyAudit,
    reply: Reply,
    out: &mut Vec<Output>,
) -> ResponseBody {
    let mut notify = |observation| out.push(Output::Observe(observation));
    match (audit, reply) {
        (ReplyAudit::Fetch(keys), Reply::Fetch(Ok(topics))) => {
            let mut offsets = Vec::new();
            for (key, mut topic) in keys.into_iter().zip(topics) {
                let (_, value) = topic.partitions.swap_remove(0);
                offsets.push((key.partition, value.as_ref().map(|value| value.offset)));
                if !topic.unstable.is_empty() {
                    continue;
                }
                let commit = value.map(|value| value.metadata);
                notify(Observation::OffsetFetched {
                    by,
                    epoch,
                    key,
                    commit,
                });
            }
            ResponseBody::Offsets(offsets)
        }
        (ReplyAudit::Commit(commits), reply) => {
            let results: &[_] = match &reply {
                Reply::Commit(Ok(results)) => results,
                _ => &[],
            };
            let done = commits
                .into_iter()
                .zip(results)
                .filter(|(_, result)| result.is_ok());
            for ((key, commit), _) in done {
                notify(Observation::OffsetAcknowledged {
                    by,
                    epoch,
                    key,
                    commit,
                });
            }
            ResponseBody::Group(Ok(reply))
        }
        (_, reply) => ResponseBody::Group(Ok(reply)),
    }
}
