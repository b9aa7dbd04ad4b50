//! The application's logic, which is the same for every client: what one worker process is told to do, and the recording of
//! its lines. It must know nothing of faults.
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use oracle::{Outcome, Partition, Read, Reader, Send};
use parking_lot::Mutex;
use sim::rng::Rng;

use super::journal::{Journal, Role};
use super::worker::Worker;

/// The group, in the oracle's history.
pub const GROUP: Reader = Reader(2);
const IN_FLIGHT_MAX: usize = 60;
/// The times between two sends. After a short one, the first send is still in flight.
const GAPS_MS: [u64; 6] = [1, 6, 12, 100, 200, 300];
const TRANSACTION_GAP: Duration = Duration::from_millis(300);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How producers send.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Style {
    /// A send has one record, and each partition has one send in flight at most.
    #[default]
    Serial,
    /// A send has records for several partitions, and does not wait for earlier sends.
    Pipelined,
    /// Like `Pipelined`, and half of the aborts do not wait for the transaction's sends.
    Impatient,
}

/// The state that a check shares with the sessions of one client.
#[derive(Default)]
pub struct Shared {
    /// Producers write to the partitions below this number.
    pub partitions: u32,
    pub style: Style,
    /// The workers that must be killed. They are started again unless the client has stopped.
    pub to_kill: BTreeSet<Role>,
    pub stopped: bool,
    pub journal: Journal,
}

/// The life of one worker process.
pub struct Session<'a> {
    shared: &'a Mutex<Shared>,
    role: Role,
    worker: Worker,
    /// The producer, in the oracle's history.
    producer: u32,
    /// The partition and the time of each send without a result.
    in_flight: BTreeMap<usize, (u32, Instant)>,
    /// The acknowledged sends of the open transaction, with their outcomes if it commits.
    uncommitted: Vec<(usize, Outcome, Instant)>,
    /// The result of the last command, once it is known.
    is_done: Option<bool>,
    /// While this is set, the client is expected to drop sends.
    is_aborting: bool,
}

impl<'a> Session<'a> {
    /// Creates the session of a worker that has just been started.
    pub fn new(shared: &'a Mutex<Shared>, role: Role, worker: Worker, producer: u32) -> Session<'a> {
        Session {
            shared,
            role,
            worker,
            producer,
            in_flight: BTreeMap::new(),
            uncommitted: Vec::new(),
            is_done: None,
            is_aborting: false,
        }
    }

    /// Runs until the worker has exited or cannot go on.
    pub fn run(mut self, rng: &mut Rng) -> Result<Infallible> {
        if self.role != Role::Consumer {
            ensure!(self.wait_for_result()?, "the producer has not started");
        }
        loop {
            let (partitions, style) = self.next_orders();
            match self.role {
                Role::Idempotent if partitions > 0 => self.send_some(partitions, style, rng)?,
                Role::Transactional if partitions > 0 => self.transact(partitions, style, rng)?,
                _ => self.poll(POLL_INTERVAL)?,
            }
        }
    }

    fn next_orders(&self) -> (u32, Style) {
        let mut shared = self.shared.lock();
        if shared.partitions == 0 && self.in_flight.is_empty() {
            shared.journal.idle.insert(self.role);
        }
        (shared.partitions, shared.style)
    }

    fn send_some(&mut self, partitions: u32, style: Style, rng: &mut Rng) -> Result<()> {
        let mut records = Vec::new();
        for partition in (0..partitions).filter(|_| rng.per_mille(500)) {
            let is_waiting = self.in_flight.values().any(|(other, _)| *other == partition);
            if self.in_flight.len() < IN_FLIGHT_MAX && !(style == Style::Serial && is_waiting) {
                records.push(format!("{partition} {}", self.new_record(partition)));
            }
        }
        let send_size = if style == Style::Serial { 1 } else { usize::MAX };
        for send in records.chunks(send_size) {
            self.worker.command(&format!("send {}", send.join(" ")))?;
        }
        self.poll_for(Duration::from_millis(*rng.pick(&GAPS_MS)))
    }

    fn new_record(&mut self, partition: u32) -> usize {
        let mut shared = self.shared.lock();
        let sends = &mut shared.journal.topic(self.role).sends;
        let value = sends.len();
        sends.push(Send {
            producer: self.producer,
            partition: Partition(partition),
            payload: value.to_string().into_bytes(),
            batch: None,
            outcome: match self.role {
                // It must not be read unless a commit is requested.
                Role::Transactional => Outcome::Refused,
                _ => Outcome::Unknown,
            },
        });
        self.in_flight.insert(value, (partition, Instant::now()));
        value
    }

    fn transact(&mut self, partitions: u32, style: Style, rng: &mut Rng) -> Result<()> {
        ensure!(self.call("begin")?, "no transaction could be begun");
        let first = self.shared.lock().journal.topic(self.role).sends.len();
        self.uncommitted.clear();
        for _ in 0..rng.between(1, 3) {
            self.send_some(partitions, style, rng)?;
        }
        let wants_commit = rng.per_mille(750);
        if wants_commit || style != Style::Impatient || rng.per_mille(500) {
            self.wait_for_sends()?;
        }
        let sends = first..self.shared.lock().journal.topic(self.role).sends.len();
        if wants_commit && self.uncommitted.len() == sends.len() {
            self.set_outcomes(sends.clone(), Outcome::Unknown);
            self.shared.lock().journal.commits_requested.push(sends.clone());
            if self.call("commit")? {
                let journal = &mut self.shared.lock().journal;
                journal.commits += 1;
                for (value, outcome, sent_at) in self.uncommitted.drain(..) {
                    record_success(journal, self.role, value, outcome, sent_at);
                }
            } else {
                self.abort()?;
                self.set_outcomes(sends, Outcome::Refused);
            }
        } else {
            self.abort()?;
        }
        self.poll_for(TRANSACTION_GAP)
    }

    fn abort(&mut self) -> Result<()> {
        self.is_aborting = true;
        ensure!(self.call("abort")?, "the transaction could not be aborted");
        self.wait_for_sends()?;
        self.is_aborting = false;
        self.shared.lock().journal.aborts += 1;
        Ok(())
    }

    fn set_outcomes(&self, values: std::ops::Range<usize>, outcome: Outcome) {
        for send in &mut self.shared.lock().journal.topic(self.role).sends[values] {
            send.outcome = outcome;
        }
    }

    fn call(&mut self, command: &str) -> Result<bool> {
        self.worker.command(command)?;
        self.wait_for_result()
    }

    fn wait_for_result(&mut self) -> Result<bool> {
        loop {
            if let Some(is_done) = self.is_done.take() {
                return Ok(is_done);
            }
            self.poll(POLL_INTERVAL)?;
        }
    }

    fn wait_for_sends(&mut self) -> Result<()> {
        while !self.in_flight.is_empty() {
            self.poll(POLL_INTERVAL)?;
        }
        Ok(())
    }

    fn poll_for(&mut self, duration: Duration) -> Result<()> {
        let end = Instant::now() + duration;
        while let Some(left) = end.checked_duration_since(Instant::now()) {
            self.poll(left)?;
        }
        Ok(())
    }

    /// Records the next line. A killed worker's last lines are still recorded, because it may have acted on them.
    fn poll(&mut self, timeout: Duration) -> Result<()> {
        if self.shared.lock().to_kill.contains(&self.role) {
            self.worker.kill();
        }
        if let Some(line) = self.worker.next_line(timeout)? {
            let journal = &mut self.shared.lock().journal;
            if let Err(error) = self.record(&line, journal) {
                let role = self.role.word();
                journal
                    .problems
                    .push(format!("the {role} worker printed `{line}`: {error}"));
            }
        }
        Ok(())
    }

    fn record(&mut self, line: &str, journal: &mut Journal) -> Result<()> {
        let role = self.role;
        let mut count_error = |kind: &[&str]| *journal.errors.entry((role, kind.join(" "))).or_default() += 1;
        match line.split(' ').collect::<Vec<_>>().as_slice() {
            ["done"] => self.is_done = Some(true),
            ["refused", kind @ ..] => {
                self.is_done = Some(false);
                count_error(kind);
            }
            ["error", kind @ ..] => count_error(kind),
            ["failed", value, kind @ ..] => {
                self.in_flight.remove(&value.parse()?).context("not in flight")?;
                if !self.is_aborting {
                    count_error(kind);
                }
            }
            ["acked", value, offset] => {
                let value = value.parse()?;
                let (_, sent_at) = self.in_flight.remove(&value).context("not in flight")?;
                let outcome = match offset.parse()? {
                    offset @ 0.. => Outcome::Acknowledged(offset),
                    _ => Outcome::Confirmed,
                };
                if role == Role::Transactional {
                    self.uncommitted.push((value, outcome, sent_at));
                } else {
                    record_success(journal, role, value, outcome, sent_at);
                }
            }
            ["read", topic, partition, offset, value] => {
                let topic = journal.topic(producer_of(topic)?);
                let (partition, offset) = (partition.parse()?, offset.parse()?);
                topic.reads.push(Read {
                    reader: GROUP,
                    partition: Partition(partition),
                    offset,
                    payload: value.as_bytes().to_vec(),
                });
                if topic.committed.get(&partition).is_some_and(|end| offset < *end) {
                    journal.rewound += 1;
                }
            }
            ["committed", topic, partition, offset] => {
                let topic = journal.topic(producer_of(topic)?);
                let (partition, offset) = (partition.parse()?, offset.parse()?);
                if topic.committed.get(&partition).is_none_or(|end| *end < offset) {
                    topic.committed.insert(partition, offset);
                    topic.consumed_at.insert(partition, Instant::now());
                }
            }
            _ => bail!("no such line"),
        }
        Ok(())
    }
}

fn record_success(journal: &mut Journal, producer: Role, value: usize, outcome: Outcome, sent_at: Instant) {
    let topic = journal.topic(producer);
    topic.sends[value].outcome = outcome;
    topic.written_at.insert(topic.sends[value].partition.0, sent_at);
}

fn producer_of(topic: &str) -> Result<Role> {
    let mut producers = Role::PRODUCERS.into_iter();
    producers
        .find(|role| topic.ends_with(role.word()))
        .context("no such topic")
}
