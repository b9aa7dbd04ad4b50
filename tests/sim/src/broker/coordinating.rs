//! The coordinators: carries out what the posts of [`broker_core::coordinator`] want, over the logs of the internal topics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use broker_core::coordinator::{
    self, CommitStatus, CoordinatorChange, CoordinatorContext, CoordinatorType, CoordinatorUnavailable,
    Effect, Request,
};
use broker_core::fetch::WakeReason;
use broker_core::group::{self, Reply};
use broker_core::offsets::LogEnd;
use broker_core::produce::{Acks, WaitOutcome, WaiterId};
use broker_core::shard::{Now, ReplyId, WriteError, WriteId, WriteOutcome};
use broker_core::transaction::{MarkerResult, TxnNotice};
use ids::{LeaderEpoch, Offset, PartitionId, TopicId};
use metadata::delta::Delta;
use metadata::image::Image;
use partition_log::{AppendError, AppendOrigin, AppendRefusal, LeaderAppendParams, TxnAppend};
use wire::batch::Batch;

use super::post_log::{self, Unread};
use super::posts::{Asked, Asker, Built, Following, Slot};
use super::{Broker, Later};
use crate::fact::{Fact, Incarnation};
use crate::marks::Mark;
use crate::message::{ClientAnswer, Told};
use crate::node::{At, Output};

/// A thread that has something to do begins within this.
const SOON: Duration = Duration::from_millis(2);
/// The longest pause between two looks at the time.
const TICK: Duration = Duration::from_millis(500);

impl Broker {
    fn stamp(&self, at: At) -> Now {
        Now {
            now: self.now(at),
            wall_ms: at.wall_ms,
        }
    }

    pub(super) fn soon(&mut self, at: At, later: Later) {
        if let Some(groups) = &mut self.groups {
            let due = at.world + groups.chance.span(Duration::ZERO, SOON);
            self.later.put(due, later);
        }
    }

    /// Every lane has carried out an image: whoever looks after the posts hears of it.
    pub(super) fn tell_of_leadership(&mut self, at: At) {
        self.soon(at, Later::LookForPosts);
    }

    /// Takes up the posts that this broker leads now, leaves others, and tells of topics that are no more.
    pub(super) fn look_for_posts(&mut self, at: At, out: &mut Vec<Output>) {
        let image = Arc::clone(self.image());
        let (hosted, me) = (&self.hosted, self.config.me);
        let Some(groups) = &mut self.groups else { return };
        let leads = |id: PartitionId, epoch| {
            let hosted = hosted.get(&id);
            hosted.is_some_and(|hosted| coordinator::is_leader_in_epoch(&hosted.replica.view(), epoch))
        };
        let changes = groups.posts.apply_image(&image, me, leads);
        let before = std::mem::replace(&mut groups.seen, Arc::clone(&image));
        for change in changes {
            match change {
                CoordinatorChange::Resign(place) => self.leave_post(at, place, out),
                CoordinatorChange::Elect(kind, id, epoch) => self.take_post(at, kind, id, epoch, &image),
            }
        }
        let delta = Delta::between(&before, &image);
        let gone: BTreeSet<TopicId> = delta.topics_deleted.keys().copied().collect();
        if !gone.is_empty() {
            let stamp = self.stamp(at);
            self.each_post(at, out, |post| post.on_topics_deleted(&gone, stamp));
        }
    }

    fn each_post(
        &mut self,
        at: At,
        out: &mut Vec<Output>,
        mut tell: impl FnMut(&mut CoordinatorContext) -> Vec<Effect>,
    ) {
        let slots = self.groups.iter().flat_map(|groups| groups.slots.keys());
        let places: Vec<PartitionId> = slots.copied().collect();
        for place in places {
            let slot = self
                .groups
                .as_mut()
                .and_then(|groups| groups.slots.get_mut(&place));
            if let Some(slot) = slot {
                let effects = tell(&mut slot.post);
                self.carry_post(at, place, effects, out);
            }
        }
    }

    fn take_post(
        &mut self,
        at: At,
        kind: CoordinatorType,
        partition: PartitionId,
        under: LeaderEpoch,
        image: &Arc<Image>,
    ) {
        let slot = Slot {
            kind,
            post: CoordinatorContext::new(under, Arc::clone(image)),
            loading: None,
            waiting: BTreeMap::new(),
            outgoing: Vec::new(),
            overdue: Vec::new(),
        };
        if let Some(groups) = &mut self.groups {
            groups.slots.insert(partition, slot);
        }
        self.soon(at, Later::LoadPost(partition, under));
    }

    /// Whoever waits is told that it is coordinated elsewhere.
    fn leave_post(&mut self, at: At, place: PartitionId, out: &mut Vec<Output>) {
        let left = self
            .groups
            .as_mut()
            .and_then(|groups| groups.slots.remove(&place));
        for asker in left.into_iter().flat_map(|slot| slot.waiting.into_values()) {
            self.unanswered(at, asker, CoordinatorUnavailable::NotCoordinator, out);
        }
    }

    /// Reads the log of a post.
    pub(super) fn load_post(
        &mut self,
        at: At,
        partition: PartitionId,
        under: LeaderEpoch,
        out: &mut Vec<Output>,
    ) {
        let stamp = self.stamp(at);
        let (Some(groups), Some(hosted)) = (&mut self.groups, self.hosted.get(&partition)) else {
            return;
        };
        let settings = groups.config.settings;
        let Some(slot) = groups.under(partition, under) else {
            return;
        };
        match post_log::read(hosted, slot.kind, settings) {
            Ok(loading) => {
                slot.loading = Some(loading);
                self.look_at_posts(at, partition, out);
            }
            Err(why) => {
                let effects = slot.post.on_loaded(None, stamp);
                let (by, begin) = (self.incarnation, hosted.log.log_start());
                if why == Unread::Damaged {
                    let damaged = Fact::Damaged {
                        by,
                        partition,
                        at: begin,
                    };
                    out.push(Output::Fact(damaged));
                }
                self.carry_post(at, partition, effects, out);
            }
        }
    }

    /// The watermark or the role of a partition moved: what waits to be committed looks again.
    pub(super) fn look_at_posts(&mut self, at: At, partition: PartitionId, out: &mut Vec<Output>) {
        let stamp = self.stamp(at);
        let Some(groups) = &mut self.groups else { return };
        let Some(slot) = groups.slots.get_mut(&partition) else {
            return;
        };
        if slot.loading.is_none() && slot.overdue.is_empty() {
            return;
        }
        let under = slot.post.leader_epoch();
        let hosted = self.hosted.get(&partition);
        let standing = |end| match hosted {
            Some(hosted) => {
                let watermark = hosted.log.bounds().high_watermark;
                coordinator::commit_status(&hosted.replica.view(), under, watermark, end)
            }
            None => CommitStatus::LeadershipLost,
        };
        let mut effects = Vec::new();
        if let Some(loading) = slot.loading.take() {
            match standing(loading.end) {
                CommitStatus::Committed => effects = slot.post.on_loaded(Some(loading.shard), stamp),
                CommitStatus::Pending => slot.loading = Some(loading),
                CommitStatus::LeadershipLost => {}
            }
        }
        for following in std::mem::take(&mut slot.overdue) {
            let outcome = match standing(following.end) {
                CommitStatus::Committed => WriteOutcome::Committed,
                CommitStatus::LeadershipLost => WriteOutcome::Failed(WriteError::NotLeader),
                CommitStatus::Pending => {
                    slot.overdue.push(following);
                    continue;
                }
            };
            for write in following.writes {
                effects.extend(slot.post.on_write_completed(write, outcome, stamp));
            }
        }
        self.carry_post(at, partition, effects, out);
    }

    /// Carries out what a post wants. What is to be appended stands in its line, and judges know every answer, before the
    /// first answer leads to something else.
    fn carry_post(&mut self, at: At, partition: PartitionId, effects: Vec<Effect>, out: &mut Vec<Output>) {
        let by = self.incarnation;
        let Some(groups) = &mut self.groups else { return };
        let Some(slot) = groups.slots.get_mut(&partition) else {
            return;
        };
        let (under, was_idle) = (slot.post.leader_epoch(), slot.outgoing.is_empty());
        let (mut answers, mut markings) = (Vec::new(), Vec::new());
        for effect in effects {
            match effect {
                Effect::Append(write, entry) => slot.outgoing.push((write, entry)),
                Effect::Reply(to, reply) => match (slot.waiting.remove(&to), reply) {
                    (Some(Asker::Client(place, asked)), coordinator::Reply::Group(reply)) => {
                        answers.push((place, told(by, under, asked, reply, out)));
                    }
                    (Some(Asker::Client(place, _)), coordinator::Reply::Transaction(reply)) => {
                        answers.push((place, ClientAnswer::Transaction(reply)));
                    }
                    (Some(Asker::Leader(call) | Asker::Coordinator(call)), reply) => {
                        out.push(Output::Answer(call, told_to_broker(reply)));
                    }
                    (None, _) => {}
                },
                Effect::WriteMarkers(marking) => markings.push(marking),
                Effect::Notice(TxnNotice::TimedOut(..)) => out.push(Output::Mark(Mark::TransactionTimedOut)),
                Effect::Expired(_) | Effect::Notice(_) => {}
            }
        }
        if was_idle && !slot.outgoing.is_empty() {
            self.soon(at, Later::SendWrites(partition, under));
        }
        for marking in markings {
            self.send_markers(at, (partition, under), marking, out);
        }
        for (place, answer) in answers {
            self.end(at, place, answer, out);
        }
    }

    /// Sends off what was decided since.
    pub(super) fn send_writes(&mut self, at: At, partition: PartitionId, under: LeaderEpoch) {
        let slot = self
            .groups
            .as_mut()
            .and_then(|groups| groups.under(partition, under));
        let outgoing = slot.map(|slot| std::mem::take(&mut slot.outgoing));
        for built in post_log::batches(&outgoing.unwrap_or_default(), at.wall_ms) {
            let due = self.write_at(at);
            self.later
                .put(due, Later::AppendWrites(partition, under, Box::new(built)));
        }
    }

    /// A batch of a post reaches the log.
    pub(super) fn append_writes(
        &mut self,
        at: At,
        (partition, under): (PartitionId, LeaderEpoch),
        built: Built,
        out: &mut Vec<Output>,
    ) {
        let appended = self.append_own(at, (partition, Some(under)), &built.batch, built.transaction, out);
        let following = Following {
            partition,
            under,
            writes: built.writes,
            end: appended.map_or(Offset(0), |(_, end)| end),
        };
        let (first, end) = match appended {
            Ok(appended) => appended,
            Err(why) => return self.tell_post(at, &following, WriteOutcome::Failed(why), out),
        };
        for (place, of, commit) in built.offsets {
            let (by, at) = (self.incarnation, Offset(first.0 + place));
            out.push(Output::Fact(Fact::OffsetAppended { by, at, of, commit }));
        }
        let waiter = WaiterId(self.next_waiter);
        self.next_waiter += 1;
        if let Some(groups) = &mut self.groups {
            groups.following.insert(waiter, following);
            let due = at.world + groups.config.patience;
            self.later.put(due, Later::GroupPatience(waiter));
        }
        self.await_own(at, partition, waiter, end, out);
    }

    /// Appends for a coordinator, perhaps only under one leadership. Gives the first offset, and the one behind the last.
    pub(super) fn append_own(
        &mut self,
        at: At,
        (partition, under): (PartitionId, Option<LeaderEpoch>),
        batch: &Batch,
        transaction: Option<TxnAppend>,
        out: &mut Vec<Output>,
    ) -> Result<(Offset, Offset), WriteError> {
        let hosted = self
            .hosted
            .get_mut(&partition)
            .ok_or(WriteError::NotEnoughReplicas)?;
        let admitted = match under {
            Some(under) => hosted
                .replica
                .validate_append_in_epoch(under, Acks::All, || false),
            None => hosted.replica.validate_append(Acks::All, || false),
        };
        let epoch = admitted.map_err(coordinator::write_error_for)?;
        let append = LeaderAppendParams {
            leader_epoch: epoch,
            now: Self::wall(at),
            origin: AppendOrigin::Coordinator,
        };
        match hosted.log.append_as_leader(transaction, batch, append) {
            Ok(appended) => {
                self.sync_as_needed(at, partition, appended.sync, out);
                let (by, end) = (self.incarnation, appended.last_offset.next());
                out.push(Output::Fact(Fact::Appended {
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
                self.log_failed(partition, &fault, out);
                Err(WriteError::NotLeader)
            }
        }
    }

    /// Lets what was appended so wait for the in-sync replicas.
    pub(super) fn await_own(
        &mut self,
        at: At,
        partition: PartitionId,
        waiter: WaiterId,
        end: Offset,
        out: &mut Vec<Output>,
    ) {
        let now = self.now(at);
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        let grown = hosted.replica.on_appended(LogEnd(end), now);
        self.carry_out(at, partition, grown, out);
        self.wake(at, partition, WakeReason::Appended, out);
        let Some(hosted) = self.hosted.get_mut(&partition) else {
            return;
        };
        let effects = hosted.replica.await_replication(waiter, end);
        self.carry_out(at, partition, effects, out);
    }

    /// The wait of a write for the in-sync replicas is over.
    pub(super) fn group_completed(
        &mut self,
        at: At,
        waiter: WaiterId,
        outcome: WaitOutcome,
        out: &mut Vec<Output>,
    ) {
        let following = self
            .groups
            .as_mut()
            .and_then(|groups| groups.following.remove(&waiter));
        let Some(following) = following else { return };
        let (partition, epoch, end) = (following.partition, following.under, following.end);
        match coordinator::write_outcome_for(outcome) {
            WriteOutcome::TimedOut => {
                out.push(Output::Mark(Mark::OffsetWriteOverdue));
                self.tell_post(at, &following, WriteOutcome::TimedOut, out);
                let slot = self
                    .groups
                    .as_mut()
                    .and_then(|groups| groups.under(partition, epoch));
                if let Some(slot) = slot {
                    slot.overdue.push(following);
                }
                self.look_at_posts(at, partition, out);
            }
            outcome => {
                out.push(Output::Fact(Fact::Acknowledged {
                    partition,
                    epoch,
                    end,
                }));
                self.tell_post(at, &following, outcome, out);
            }
        }
    }

    /// Nobody waits for a write any longer; it counts all the same when it is committed.
    pub(super) fn group_patience(&mut self, at: At, waiter: WaiterId, out: &mut Vec<Output>) {
        let following = self
            .groups
            .as_mut()
            .and_then(|groups| groups.following.remove(&waiter));
        let Some(following) = following else { return };
        self.tell_post(at, &following, WriteOutcome::TimedOut, out);
        if let Some(groups) = &mut self.groups {
            groups.following.insert(waiter, following);
        }
    }

    fn tell_post(&mut self, at: At, following: &Following, outcome: WriteOutcome, out: &mut Vec<Output>) {
        let (stamp, place) = (self.stamp(at), following.partition);
        let slot = self
            .groups
            .as_mut()
            .and_then(|groups| groups.under(place, following.under));
        let Some(slot) = slot else { return };
        let written = |write: &WriteId| slot.post.on_write_completed(*write, outcome, stamp);
        let effects: Vec<Effect> = following.writes.iter().flat_map(written).collect();
        self.carry_post(at, place, effects, out);
    }

    /// What became of markers that a post asked for.
    pub(super) fn marked(
        &mut self,
        at: At,
        (partition, under): (PartitionId, LeaderEpoch),
        marked: MarkerResult,
        out: &mut Vec<Output>,
    ) {
        let stamp = self.stamp(at);
        if let Some(slot) = self
            .groups
            .as_mut()
            .and_then(|groups| groups.under(partition, under))
        {
            let effects = slot.post.on_markers_written(marked, stamp);
            self.carry_post(at, partition, effects, out);
        }
    }

    /// Asks the post of a partition, if the image gives one to this broker.
    pub(super) fn ask_post(
        &mut self,
        at: At,
        place: Option<PartitionId>,
        asker: Asker,
        request: Request,
        out: &mut Vec<Output>,
    ) {
        self.supply_post(at, place, &request, out);
        let stamp = self.stamp(at);
        let (Some(place), Some(groups)) = (place, &mut self.groups) else {
            return self.unanswered(at, asker, CoordinatorUnavailable::NotCoordinator, out);
        };
        let reply = ReplyId(groups.next_reply);
        groups.next_reply += 1;
        let Some(slot) = groups.slots.get_mut(&place) else {
            // The image says that it is here: it is about to be loaded.
            return self.unanswered(at, asker, CoordinatorUnavailable::LoadInProgress, out);
        };
        match slot.post.handle_request(reply, request, stamp) {
            Ok(effects) => {
                slot.waiting.insert(reply, asker);
                self.carry_post(at, place, effects, out);
            }
            Err(why) => self.unanswered(at, asker, why, out),
        }
    }

    fn unanswered(&mut self, at: At, asker: Asker, why: CoordinatorUnavailable, out: &mut Vec<Output>) {
        match asker {
            Asker::Client(place, _) => self.end(at, place, ClientAnswer::Group(Err(why)), out),
            Asker::Leader(call) => out.push(Output::Answer(call, Told::Verified(None))),
            Asker::Coordinator(call) => {
                out.push(Output::Answer(call, Told::Marked(Err(WriteError::NotLeader))))
            }
        }
    }

    /// Gives a post that is about to be asked a producer id, if it needs one.
    fn supply_post(&mut self, at: At, place: Option<PartitionId>, request: &Request, out: &mut Vec<Output>) {
        let (now, image, mut is_short) = (self.now(at), Arc::clone(self.image()), false);
        if let Some(slot) = self
            .groups
            .as_mut()
            .and_then(|groups| groups.slots.get_mut(&place?))
        {
            slot.post.provide_producer_id(&image, Some(request), || {
                let (id, effect) = self.producer_ids.generate(now);
                is_short = effect.is_some();
                id.ok()
            });
        }
        if is_short {
            self.ask_for_producer_ids(at, out);
        }
    }

    /// Members that are silent for too long go, unless it was this process that stood still.
    pub(super) fn tick_groups(&mut self, at: At, out: &mut Vec<Output>) {
        let stamp = self.stamp(at);
        self.each_post(at, out, |post| post.tick(stamp));
    }

    /// Time in which this process did not run is nobody's silence.
    pub(super) fn excuse_groups(&mut self, at: At) {
        let now = self.now(at);
        let Some(groups) = &mut self.groups else { return };
        let expected = groups.looked_at.after(TICK);
        groups.looked_at = now;
        if let Some(late) = coordinator::detect_pause(expected, now) {
            groups
                .slots
                .values_mut()
                .for_each(|slot| slot.post.postpone_timers(late));
        }
    }
}

fn told_to_broker(reply: coordinator::Reply) -> Told {
    match reply {
        coordinator::Reply::Transaction(reply) => Told::Verified(Some(reply)),
        coordinator::Reply::Group(Reply::CompleteTxn(Ok(()))) => Told::Marked(Ok(())),
        coordinator::Reply::Group(Reply::CompleteTxn(Err(group::Refusal::WriteFailed(why)))) => {
            Told::Marked(Err(why))
        }
        coordinator::Reply::Group(_) => Told::Marked(Err(WriteError::Invalid)),
    }
}

/// What judges are told of an answer, and the answer.
fn told(
    by: Incarnation,
    epoch: LeaderEpoch,
    asked: Asked,
    reply: Reply,
    out: &mut Vec<Output>,
) -> ClientAnswer {
    let mut tell = |fact| out.push(Output::Fact(fact));
    match (asked, reply) {
        (Asked::Fetch(keys), Reply::Fetch(topics)) => {
            let values = topics.into_iter().flat_map(|topic| topic.partitions);
            let mut offsets = Vec::new();
            for (of, (_, value)) in keys.into_iter().zip(values) {
                offsets.push((of.partition, value.as_ref().map(|value| value.offset)));
                let commit = value.map(|value| value.metadata);
                tell(Fact::OffsetTold {
                    by,
                    epoch,
                    of,
                    commit,
                });
            }
            ClientAnswer::Offsets(offsets)
        }
        (Asked::Commit(commits), reply) => {
            let results: &[_] = match &reply {
                Reply::Commit(Ok(results)) => results,
                _ => &[],
            };
            let done = commits
                .into_iter()
                .zip(results)
                .filter(|(_, result)| result.is_ok());
            for ((of, commit), _) in done {
                tell(Fact::OffsetAcknowledged {
                    by,
                    epoch,
                    of,
                    commit,
                });
            }
            ClientAnswer::Group(Ok(reply))
        }
        (_, reply) => ClientAnswer::Group(Ok(reply)),
    }
}
