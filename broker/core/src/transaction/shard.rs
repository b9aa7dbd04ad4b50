//! The shard: finds what is newest of an id, has it decided, and sees each transaction through to its last marker.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::{LeaderEpoch, Moment, ProducerId};

use super::decide::{self, Decided, Decider};
use super::ending::Ending;
use super::names::{Marker, TopicPartition, TransactionalId, Version};
use super::record::{NEVER_TIMES_OUT, Record, State, Transaction};
use super::request::{
    Answer, Effect, Event, Listed, Marked, Marking, Notice, Refusal, Reply, Request, Settings,
};
use super::writes::{Write, Writes};
use crate::mutants::{Mutant, is_selected};
use crate::shard::{self, Outcome, ReplyId, Stamp, Timers};

/// Pause before a Complete record that was refused is written again.
const COMPLETED_AGAIN_AFTER: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// What waits for the markers of this id has waited long enough.
    Hold(TransactionalId),
    /// What failed of its ending is tried again.
    Again(TransactionalId),
    /// It is time to look for transactions that are open for too long.
    Timeouts,
    /// And for ids that nobody uses.
    Expiry,
}

/// The transactional ids of one partition of `__transaction_state`, on the broker that leads it.
#[derive(Clone, Debug)]
pub struct Shard {
    settings: Settings,
    decider: Decider,
    under: LeaderEpoch,
    /// Some producer here has had its last epoch.
    has_seen_exhausted: bool,
    committed: BTreeMap<TransactionalId, Transaction>,
    writes: Writes,
    endings: BTreeMap<TransactionalId, Ending>,
    /// Requests that wait for an ending, oldest first.
    held: BTreeMap<TransactionalId, Vec<(ReplyId, Request)>>,
    timers: Timers<Timer>,
}

/// One step: when it is, and what follows from it.
struct Step {
    at: Stamp,
    out: Vec<Effect>,
}

impl Shard {
    /// A shard without ids.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            decider: Decider {
                timeout_ms_max: settings.timeout_ms_max,
                level: Version::Zero,
                spare_id: None,
            },
            under: LeaderEpoch(0),
            has_seen_exhausted: false,
            committed: BTreeMap::new(),
            writes: Writes::default(),
            endings: BTreeMap::new(),
            held: BTreeMap::new(),
            timers: Timers::default(),
        }
    }

    /// Takes in a record from the log.
    pub fn replay(&mut self, record: Record) {
        self.has_seen_exhausted |= record
            .value
            .as_ref()
            .is_some_and(|value| value.producer.is_exhausted());
        match record.value {
            Some(value) => self.committed.insert(record.id, value),
            None => self.committed.remove(&record.id),
        };
    }

    /// Everything is read, and the leader begins to serve. What was decided and not completed is finished first (T-34).
    #[must_use]
    pub fn begin(&mut self, under: LeaderEpoch, at: Stamp) -> Vec<Effect> {
        let mut step = Step { at, out: Vec::new() };
        self.under = under;
        self.timers
            .set(Timer::Timeouts, at.now.after(self.settings.abort_interval));
        self.timers
            .set(Timer::Expiry, at.now.after(self.settings.expiry_interval));
        for (id, mut held) in self.all(|held| matches!(held.state, State::Prepare(_))) {
            if is_selected(Mutant::PreparedCompletedUnmarked) {
                held.partitions.clear();
            }
            self.begin_ending(&id, held.partitions);
            self.go_on_ending(&mut step, &id);
        }
        step.out
    }

    /// Before a step: tells it the cluster's level, and gives it a producer id if it may need one, for this request or for epochs
    /// that run out.
    pub fn supply(
        &mut self,
        level: Version,
        request: Option<&Request>,
        new_id: impl FnOnce() -> Option<ProducerId>,
    ) {
        self.decider.level = level;
        let is_new = |id| match self.writes.newest(id) {
            Some((_, record)) => record.value.is_none(),
            None => !self.committed.contains_key(id),
        };
        if self.has_seen_exhausted || matches!(request, Some(Request::Init(id, _)) if is_new(id)) {
            self.decider.spare_id = self.decider.spare_id.or_else(new_id);
        }
    }

    /// Takes an event in, and says what must be done.
    #[must_use]
    pub fn step(&mut self, event: Event, at: Stamp) -> Vec<Effect> {
        let mut step = Step { at, out: Vec::new() };
        match event {
            Event::Asked(to, request) => self.ask(&mut step, to, request),
            Event::Written(write, outcome) => {
                self.writes.written(write, outcome, &mut step.out);
                while let Some(write) = self.writes.settled() {
                    self.settle(&mut step, write);
                }
            }
            Event::Marked(marked) => self.marked(&mut step, marked),
            Event::Tick => self.tick(&mut step),
        }
        step.out
    }

    /// When [`Event::Tick`] is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<Moment> {
        self.timers.next()
    }

    /// How many transactional ids there are.
    #[must_use]
    pub fn id_count(&self) -> usize {
        self.committed.len()
    }

    fn ask(&mut self, step: &mut Step, to: ReplyId, request: Request) {
        let id = match &request {
            Request::Init(id, _) | Request::Add(id, _) | Request::End(id, _) => id.clone(),
            Request::Describe(id) => return step.reply(to, self.described(id)),
            Request::List => return step.reply(to, Ok(Answer::Listed(self.listed()))),
        };
        let newest = match self.writes.newest(&id) {
            // Else each attempt would take another epoch while the log is down (BC-107).
            Some((write, _)) if write.is_in_trouble() => return step.reply(to, Err(Refusal::Concurrent)),
            Some((_, record)) => record.value.as_ref(),
            None => self.committed.get(&id),
        };
        let decided = match &request {
            Request::Init(_, init) => self.decider.init(newest, *init, step.at.wall_ms),
            Request::Add(_, add) => decide::add(newest, add, step.at.wall_ms),
            Request::End(_, end) => self.decider.end(newest, *end, step.at.wall_ms),
            Request::Describe(_) | Request::List => return,
        };
        let reply = match decided {
            Ok(Decided::Hold) => return self.hold(step, id, to, request),
            Ok(Decided::Write(value, reply)) => {
                self.write(step, &id, value);
                reply
            }
            Ok(Decided::Answer(answer)) => Ok(answer),
            Err(why) => Err(why),
        };
        if is_selected(Mutant::TransactionAnsweredBeforeWritten) {
            return step.reply(to, reply);
        }
        self.writes.reply(&id, to, reply, &mut step.out);
    }

    fn hold(&mut self, step: &Step, id: TransactionalId, to: ReplyId, request: Request) {
        if !self.held.contains_key(&id) {
            self.timers
                .set(Timer::Hold(id.clone()), step.at.now.after(self.settings.hold_max));
        }
        self.held.entry(id).or_default().push((to, request));
    }

    /// What was held is decided now, or held anew.
    fn release(&mut self, step: &mut Step, id: &TransactionalId) {
        if let Some(held) = self.held.remove(id) {
            self.timers.cancel(&Timer::Hold(id.clone()));
            held.into_iter()
                .for_each(|(to, request)| self.ask(step, to, request));
        }
    }

    fn write(&mut self, step: &mut Step, id: &TransactionalId, value: Transaction) {
        if is_selected(Mutant::MarkersBeforeDecision)
            && let Some(marker) = self.marker_of(&value)
        {
            let (id, partitions) = (id.clone(), value.partitions.iter().cloned().collect());
            step.out.push(Effect::Mark(Marking {
                id,
                marker,
                partitions,
            }));
        }
        let record = self.record(id.clone(), Some(value));
        self.writes.begin(vec![record], &mut step.out);
    }

    fn record(&self, id: TransactionalId, value: Option<Transaction>) -> Record {
        let level = self.decider.level;
        Record { id, value, level }
    }

    fn settle(&mut self, step: &mut Step, write: Write) {
        step.out.extend(
            write
                .replies
                .into_iter()
                .map(|(to, reply)| Effect::Reply { to, reply }),
        );
        for record in write.records {
            let id = record.id.clone();
            if write.outcome == Some(Outcome::Committed) {
                let decided = record.value.as_ref().and_then(|value| match value.state {
                    State::Prepare(decision) => Some((decision, value.partitions.clone())),
                    _ => None,
                });
                self.replay(record);
                if let Some((decision, partitions)) = decided {
                    step.out.push(Effect::Notice(Notice::Decided(decision)));
                    self.begin_ending(&id, partitions);
                    self.go_on_ending(step, &id);
                }
            } else if self.writes.newest(&id).is_none() {
                // If what counts now is a Prepare record, this came after its markers.
                self.begin_ending(&id, BTreeSet::new());
                self.timers
                    .set(Timer::Again(id.clone()), step.at.now.after(COMPLETED_AGAIN_AFTER));
                self.release(step, &id);
            }
        }
    }

    fn marker_of(&self, value: &Transaction) -> Option<Marker> {
        let State::Prepare(decision) = value.state else {
            return None;
        };
        Some(Marker {
            producer: value.producer,
            decision,
            coordinator_epoch: self.under,
            version: value.version,
        })
    }

    /// If what is committed of the id is a decision: these partitions lack its marker.
    fn begin_ending(&mut self, id: &TransactionalId, unmarked: BTreeSet<TopicPartition>) {
        if let Some(marker) = self.committed.get(id).and_then(|value| self.marker_of(value)) {
            self.endings.insert(id.clone(), Ending::new(marker, unmarked));
        }
    }

    /// Sends the markers that are not on their way, or completes the transaction where none is missing.
    fn go_on_ending(&mut self, step: &mut Step, id: &TransactionalId) {
        let Some(ending) = self.endings.get_mut(id) else {
            return;
        };
        let marker = ending.marker;
        if ending.unmarked.is_empty() {
            self.endings.remove(id);
            let completed = decide::completed(&self.committed[id], marker.decision, step.at.wall_ms);
            self.write(step, id, completed);
            return self.release(step, id);
        }
        let (id, partitions) = (id.clone(), ending.attempt());
        if ending.has_become_stuck() {
            step.out
                .push(Effect::Notice(Notice::Stuck(id.clone(), partitions.clone())));
        }
        if !partitions.is_empty() {
            step.out.push(Effect::Mark(Marking {
                id,
                marker,
                partitions,
            }));
        }
    }

    fn marked(&mut self, step: &mut Step, marked: Marked) {
        let id = marked.id.clone();
        let Some(ending) = self.endings.get_mut(&id) else {
            return;
        };
        ending.marked(marked);
        if ending.unmarked.is_empty() {
            self.go_on_ending(step, &id);
        } else if !ending.failed.is_empty() {
            self.timers
                .set(Timer::Again(id), step.at.now.after(ending.pause()));
        }
    }

    fn tick(&mut self, step: &mut Step) {
        while let Some(timer) = self.timers.due(step.at.now) {
            match timer {
                Timer::Hold(id) => {
                    for (to, _) in self.held.remove(&id).unwrap_or_default() {
                        step.reply(to, Err(Refusal::Concurrent));
                    }
                }
                Timer::Again(id) => self.go_on_ending(step, &id),
                Timer::Timeouts => self.abort_timed_out(step),
                Timer::Expiry => self.expire(step),
            }
        }
    }

    /// T-30. What cannot be written now is found again by the next look.
    fn abort_timed_out(&mut self, step: &mut Step) {
        let now_ms = step.at.wall_ms;
        let is_over = |held: &Transaction| {
            let end_ms = held
                .started_ms
                .unwrap_or(0)
                .saturating_add(held.timeout_ms.into());
            held.state == State::Ongoing && held.timeout_ms != NEVER_TIMES_OUT && end_ms < now_ms
        };
        for (id, held) in self.all(is_over) {
            if let Ok(aborted) = self.decider.fenced(&held, now_ms) {
                self.write(step, &id, aborted);
                step.out
                    .push(Effect::Notice(Notice::TimedOut(id, held.timeout_ms)));
            }
        }
        self.timers
            .set(Timer::Timeouts, step.at.now.after(self.settings.abort_interval));
    }

    /// T-31, in as many writes as it takes (BC-109).
    fn expire(&mut self, step: &mut Step) {
        let used_ms = step.at.wall_ms.saturating_sub(self.settings.id_expiration_ms);
        let is_unused = |held: &Transaction| {
            matches!(held.state, State::Empty | State::Complete(_)) && held.updated_ms <= used_ms
        };
        let unused = self.all(is_unused).into_iter();
        let tombstones: Vec<Record> = unused.map(|(id, _)| self.record(id, None)).collect();
        if !tombstones.is_empty() {
            step.out.push(Effect::Notice(Notice::Expired(tombstones.len())));
        }
        for part in shard::in_parts(tombstones, |record| record.id.as_str().len()) {
            self.writes.begin(part, &mut step.out);
        }
        self.timers
            .set(Timer::Expiry, step.at.now.after(self.settings.expiry_interval));
    }

    /// The ids of which nothing is being written, and this holds.
    fn all(&self, holds: impl Fn(&Transaction) -> bool) -> Vec<(TransactionalId, Transaction)> {
        let found = self
            .committed
            .iter()
            .filter(|(id, held)| holds(held) && self.writes.newest(id).is_none());
        found.map(|(id, held)| (id.clone(), held.clone())).collect()
    }

    /// D-4. While markers are written, with the partitions that lack theirs.
    fn described(&self, id: &TransactionalId) -> Reply {
        let mut held = Box::new(self.committed.get(id).ok_or(Refusal::NotFound)?.clone());
        if let Some(ending) = self.endings.get(id) {
            held.partitions.clone_from(&ending.unmarked);
        }
        Ok(Answer::Described(held))
    }

    fn listed(&self) -> Vec<Listed> {
        let listed = |(id, held): (&TransactionalId, &Transaction)| Listed {
            id: id.clone(),
            producer_id: held.producer.id,
            state: held.state,
            started_ms: held.started_ms,
        };
        self.committed.iter().map(listed).collect()
    }
}

impl Step {
    fn reply(&mut self, to: ReplyId, reply: Reply) {
        self.out.push(Effect::Reply { to, reply });
    }
}
