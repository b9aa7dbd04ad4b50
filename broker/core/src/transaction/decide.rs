//! What follows from a request and the newest record of its id (T-13 to T-19, T-24 to T-26, T-30).
//!
//! Must not: know whether that record is committed.

use std::collections::BTreeSet;

use ids::ProducerId;

use super::names::{Decision, Producer, Version};
use super::record::{NEVER_TIMES_OUT, State, Transaction};
use super::request::{Add, Adding, Answer, End, Init, Refusal, Reply, Timeout};
use crate::mutants::{Mutant, is_selected};

/// What is to become of a request that is not refused.
#[derive(Debug)]
pub(super) enum Decided {
    /// This is written, and then that is answered.
    Write(Transaction, Reply),
    /// Nothing changes.
    Answer(Answer),
    /// It is decided when the markers of the transaction before are written.
    Hold,
}

/// What decisions are made with.
#[derive(Clone, Copy, Debug)]
pub(super) struct Decider {
    /// `transaction.max.timeout.ms`
    pub timeout_ms_max: i32,
    /// The cluster's `transaction.version`.
    pub level: Version,
    /// An id that no producer has had.
    pub spare_id: Option<ProducerId>,
}

impl Decider {
    pub fn init(&mut self, held: Option<&Transaction>, init: Init, now_ms: i64) -> Result<Decided, Refusal> {
        let timeout_ms = match init.timeout {
            Timeout::Never => NEVER_TIMES_OUT,
            Timeout::After(ms) if (1..=self.timeout_ms_max).contains(&ms) => ms,
            Timeout::After(_) => return Err(Refusal::InvalidTimeout),
        };
        let begun = |producer, previous_id, last_epoch| {
            let begun = Transaction {
                producer,
                previous_id,
                next_id: None,
                last_epoch,
                timeout_ms,
                state: State::Empty,
                partitions: BTreeSet::new(),
                started_ms: None,
                updated_ms: now_ms,
                version: Version::Zero,
            };
            Ok(Decided::Write(begun, Ok(Answer::Producer(producer))))
        };
        let Some(held) = held else {
            return begun(self.new_producer()?, None, None);
        };
        let named = init.expected.map(|expected| expected.epoch);
        match (held.state, init.expected) {
            (State::Prepare(_), _) => Ok(Decided::Hold),
            // Kafka would let any epoch of the producer abort what a later one has begun.
            (State::Ongoing, Some(given)) if given != held.producer => Err(Refusal::Fenced),
            (State::Ongoing, _) => {
                let aborted = Transaction {
                    last_epoch: named,
                    ..self.fenced(held, now_ms)?
                };
                Ok(Decided::Write(aborted, Err(Refusal::Concurrent)))
            }
            (_, Some(given)) if given != held.producer => match is_repeated(held, given) {
                true => begun(held.producer, held.previous_id, named),
                false => Err(Refusal::Fenced),
            },
            _ if held.producer.is_exhausted() => begun(self.new_producer()?, Some(held.producer.id), named),
            _ => begun(held.producer.bumped(), held.previous_id, named),
        }
    }

    pub fn end(&mut self, held: Option<&Transaction>, end: End, now_ms: i64) -> Result<Decided, Refusal> {
        let held = held.ok_or(Refusal::OtherProducerId)?;
        let (given, bumps) = (end.producer, end.version == Version::Two);
        let is_repeated = match bumps {
            // Only the end of a version 2 transaction bumps the epoch. After any other bump, `given` was fenced.
            true => held.has_just_left(given) && held.version == Version::Two,
            false => given == held.producer,
        };
        match held.state {
            State::Prepare(how) | State::Complete(how) if is_repeated && how != end.decision => {
                return Err(Refusal::InvalidState);
            }
            // It is not held: by then the next transaction could have begun, in the same epoch.
            State::Prepare(_) if is_repeated => return Err(Refusal::Concurrent),
            State::Complete(_) if is_repeated => return Ok(Decided::Answer(Answer::Producer(held.producer))),
            State::Prepare(_) if bumps && given == held.successor() => return Ok(Decided::Hold),
            _ if is_repeated && bumps => return Err(Refusal::Fenced),
            _ => check(held, given)?,
        }
        // A producer of version 2 cannot know whether a leader has begun something for it.
        let aborts_nothing = bumps && end.decision == Decision::Abort;
        match held.state {
            State::Ongoing => {}
            State::Empty | State::Complete(_) if aborts_nothing => {}
            State::Prepare(_) => return Err(Refusal::Fenced),
            State::Empty | State::Complete(_) => return Err(Refusal::InvalidState),
        }
        let mut prepared = prepared(held, end.decision, end.version, now_ms);
        if bumps {
            self.bump(&mut prepared)?;
        }
        let next = prepared.successor();
        Ok(Decided::Write(prepared, Ok(Answer::Producer(next))))
    }

    /// A transaction that is aborted against its producer, whose epoch is over with that.
    pub fn fenced(&mut self, held: &Transaction, now_ms: i64) -> Result<Transaction, Refusal> {
        let mut aborted = prepared(held, Decision::Abort, self.level, now_ms);
        if is_selected(Mutant::FenceKeepsEpoch) {
            aborted.version = Version::Zero;
            return Ok(aborted);
        }
        self.bump(&mut aborted)?;
        Ok(aborted)
    }

    /// The next id is in the Prepare record already: whoever completes it must take the one that the producer was told.
    fn bump(&mut self, prepared: &mut Transaction) -> Result<(), Refusal> {
        if prepared.producer.is_exhausted() {
            prepared.next_id = Some(self.new_producer()?.id);
        }
        prepared.producer = prepared.producer.bumped();
        Ok(())
    }

    fn new_producer(&mut self) -> Result<Producer, Refusal> {
        let id = self.spare_id.take().ok_or(Refusal::NoProducerId)?;
        Ok(Producer { id, epoch: 0 })
    }
}

pub(super) fn add(held: Option<&Transaction>, add: &Add, now_ms: i64) -> Result<Decided, Refusal> {
    let held = held.ok_or(Refusal::OtherProducerId)?;
    let is_ending = matches!(held.state, State::Prepare(_));
    if is_ending && add.adding != Adding::VerifiesOnly && add.producer == held.successor() {
        return Ok(Decided::Hold);
    }
    check(held, add.producer)?;
    if is_ending {
        return Err(Refusal::Concurrent);
    }
    let absent = add
        .partitions
        .iter()
        .filter(|partition| !held.partitions.contains(partition));
    let absent: Vec<_> = absent.cloned().collect();
    let is_ongoing = held.state == State::Ongoing;
    match add.adding {
        Adding::Adds(version) if !(is_ongoing && absent.is_empty()) => {
            let mut ongoing = Transaction {
                state: State::Ongoing,
                started_ms: held.started_ms.filter(|_| is_ongoing).or(Some(now_ms)),
                updated_ms: now_ms,
                version,
                ..held.clone()
            };
            ongoing.partitions.extend(absent);
            Ok(Decided::Write(ongoing, Ok(Answer::Absent(Vec::new()))))
        }
        _ => Ok(Decided::Answer(Answer::Absent(absent))),
    }
}

/// A transaction whose markers are all written.
pub(super) fn completed(held: &Transaction, decision: Decision, now_ms: i64) -> Transaction {
    Transaction {
        producer: held.successor(),
        previous_id: held.next_id.map_or(held.previous_id, |_| Some(held.producer.id)),
        next_id: None,
        state: State::Complete(decision),
        partitions: BTreeSet::new(),
        updated_ms: now_ms,
        ..*held
    }
}

fn prepared(held: &Transaction, decision: Decision, version: Version, now_ms: i64) -> Transaction {
    Transaction {
        last_epoch: None,
        state: State::Prepare(decision),
        started_ms: held
            .started_ms
            .filter(|_| held.state == State::Ongoing)
            .or(Some(now_ms)),
        updated_ms: now_ms,
        version,
        ..held.clone()
    }
}

fn check(held: &Transaction, given: Producer) -> Result<(), Refusal> {
    match held.producer {
        Producer { id, .. } if id != given.id => Err(Refusal::OtherProducerId),
        Producer { epoch, .. } if epoch != given.epoch => Err(Refusal::Fenced),
        _ => Ok(()),
    }
}

/// Whether an init comes from a producer that has only missed its own last step: the answer to the same init, or the end of its
/// transaction. After another producer's init it is neither.
fn is_repeated(held: &Transaction, given: Producer) -> bool {
    let has_ended = matches!(held.state, State::Complete(_)) && held.version == Version::Two;
    held.has_just_left(given) && (has_ended || held.last_epoch == Some(given.epoch))
}
