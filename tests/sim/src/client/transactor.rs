//! A transactional producer: it writes a record each to some partitions of the ledger, perhaps commits an offset, and commits or
//! aborts. Now and then it aborts while its records are on their way, or stands still until its transaction has timed out. Two may
//! share an id, and fence each other.
//!
//! Before version 2 nothing tells a late message of one transaction from one of the next, so such a producer takes a new epoch for
//! each, as Flink's does.

use std::collections::VecDeque;
use std::time::Duration;

use broker_core::coordinator::{CoordinatorType, GROUP_METADATA_TOPIC};
use broker_core::group;
use broker_core::shard::WriteError;
use broker_core::transaction::{
    AddMode, AddPartitions, EndTxn, InitProducerId, ProducerIdAndEpoch, Refusal, Request, TransactionVersion,
    TransactionalId, TxnResponse, TxnResult, TxnTimeout,
};
use ids::{BrokerId, PartitionId};
use wire::batch::{BatchBuilder, ProducerState};
use wire::codec::Codec;

use super::errands::{Errand, Errands};
use crate::chance::Chance;
use crate::fact::{Fact, TransactionName, TransactionPart};
use crate::marks::Mark;
use crate::message::{ClientAnswer, ClientAsk, ClientError, LEDGER, Stage, Writer};
use crate::node::{At, Input, Output, Process, Wish};

/// `transaction.timeout.ms`
const TIMEOUT_MS: i32 = 2_000;
/// Longer than that.
const STANDSTILL: Duration = Duration::from_millis(2_600);

/// How a transactional producer behaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Manners {
    /// The number of its transactional id.
    pub id: u32,
    /// Which requests it speaks.
    pub version: TransactionVersion,
    /// Between two transactions, at most.
    pub pause: Duration,
    /// Of a thousand transactions so many are aborted in a hurry, and a third as many left open for too long.
    pub careless_per_mille: u64,
}

/// What a request is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    Init,
    Add,
    Write(TransactionPart),
    End(TxnResult),
}

/// A transactional producer.
pub struct Transactor {
    name: TransactionName,
    id: TransactionalId,
    manners: Manners,
    chance: Chance,
    errands: Errands<Task>,
    producer: Option<ProducerIdAndEpoch>,
    /// Of the transaction at hand.
    parts: Vec<TransactionPart>,
    /// What is still to be done: after a pause, all of a step at once.
    steps: VecDeque<(Duration, Vec<Task>)>,
    settling: bool,
}

/// The group in which a client commits its offsets.
#[must_use]
pub fn group_of(client: u32) -> String {
    format!("ledger-{client}")
}

impl Transactor {
    /// One that has no producer id yet.
    #[must_use]
    pub fn new(me: u32, brokers: Vec<BrokerId>, manners: Manners, seed: u64) -> Self {
        Self {
            name: TransactionName {
                client: me,
                number: 0,
            },
            id: format!("transactor-{}", manners.id).into(),
            manners,
            chance: Chance::of(seed, &format!("transactor {me}")),
            errands: Errands::new(me, brokers, seed),
            producer: None,
            parts: Vec::new(),
            steps: VecDeque::new(),
            settling: false,
        }
    }

    /// Whether it has stopped for good. What it has left open, the timeout ends.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.settling && self.errands.is_empty() && self.steps.is_empty()
    }

    fn plan(&mut self) {
        let pause = self.chance.span(Duration::ZERO, self.manners.pause);
        if self.producer.is_none() {
            return self.steps.push_back((pause, vec![Task::Init]));
        }
        self.name.number += 1;
        let ledger = self
            .errands
            .partitions(LEDGER)
            .into_iter()
            .map(|partition| partition.index.0);
        let all = ledger
            .map(TransactionPart::Record)
            .chain([TransactionPart::Offset]);
        self.parts = all.filter(|_| self.chance.per_mille(700)).collect();
        if self.parts.is_empty() {
            self.parts.push(TransactionPart::Record(0));
        }
        let mut writes: Vec<Task> = self.parts.iter().copied().map(Task::Write).collect();
        let is_old = self.manners.version != TransactionVersion::Two;
        self.steps
            .push_back((pause, is_old.then_some(Task::Add).into_iter().collect()));
        let mut standstill = || match self.chance.per_mille(self.manners.careless_per_mille / 6) {
            true => STANDSTILL,
            false => Duration::ZERO,
        };
        let (before_last, before_end) = (standstill(), standstill());
        if self.chance.per_mille(self.manners.careless_per_mille) {
            writes.push(Task::End(TxnResult::Abort));
            return self.steps.push_back((Duration::ZERO, writes));
        }
        if !before_last.is_zero() {
            self.steps.push_back((Duration::ZERO, writes.split_off(1)));
        }
        let end = Task::End(TxnResult::from_committed(self.chance.per_mille(750)));
        self.steps
            .extend([(before_last, writes), (before_end, vec![end])]);
    }

    /// Begins the next step, once the last is done.
    fn go_on(&mut self, at: At, out: &mut Vec<Output>) {
        let is_located = [
            LEDGER,
            GROUP_METADATA_TOPIC,
            CoordinatorType::Transactions.topic(),
        ]
        .map(|topic| !self.errands.partitions(topic).is_empty());
        let mut due = at.world;
        while self.errands.is_empty() && is_located == [true; 3] && !self.is_settled() {
            if self.steps.is_empty() {
                self.plan();
            }
            let (pause, tasks) = self.steps.pop_front().expect("something is planned");
            due += pause;
            for task in tasks {
                if task == Task::End(TxnResult::Commit) {
                    let (name, parts) = (self.name, self.parts.clone());
                    out.push(Output::Fact(Fact::CommitAsked { name, parts }));
                }
                let errand = self.errand(task, at.wall_ms).expect("all is located");
                self.errands.begin(errand, due);
            }
        }
    }

    fn errand(&self, purpose: Task, wall_ms: i64) -> Option<Errand<Task>> {
        let offsets = self
            .errands
            .place_of(CoordinatorType::Groups, &group_of(self.name.client))?;
        let (to, ask) = match purpose {
            Task::Write(part) => self.write(part, offsets, wall_ms)?,
            _ => {
                let coordinator = self
                    .errands
                    .place_of(CoordinatorType::Transactions, self.id.as_str())?;
                (
                    coordinator,
                    ClientAsk::Transaction(self.request(purpose, offsets)),
                )
            }
        };
        Some(Errand {
            purpose,
            to,
            strays: false,
            ask,
        })
    }

    fn request(&self, task: Task, offsets: PartitionId) -> Request {
        let (id, version) = (self.id.clone(), self.manners.version);
        let Some(producer) = self.producer else {
            let (timeout, expected) = (TxnTimeout::After(TIMEOUT_MS), None);
            return Request::Init(id, InitProducerId { timeout, expected });
        };
        if let Task::End(decision) = task {
            return Request::End(
                id,
                EndTxn {
                    producer,
                    txn_result: decision,
                    version,
                },
            );
        }
        let named = self.parts.iter().map(|part| match part {
            TransactionPart::Record(index) => (LEDGER.into(), *index),
            TransactionPart::Offset => (GROUP_METADATA_TOPIC.into(), offsets.index.0),
        });
        let (partitions, adding) = (named.collect(), AddMode::Add(version));
        Request::Add(
            id,
            AddPartitions {
                producer,
                partitions,
                mode: adding,
            },
        )
    }

    fn write(
        &self,
        part: TransactionPart,
        offsets: PartitionId,
        wall_ms: i64,
    ) -> Option<(PartitionId, ClientAsk)> {
        let ledger = self.errands.partitions(LEDGER);
        let writer = Writer {
            id: self.id.clone(),
            producer: self.producer?,
            version: self.manners.version,
        };
        if let TransactionPart::Record(index) = part {
            let partition = *ledger.get(usize::try_from(index).ok()?)?;
            return Some((partition, self.produce(partition, writer, wall_ms)));
        }
        let (group, partition, commit) = (group_of(self.name.client), ledger[0], self.name.to_string());
        Some((
            offsets,
            ClientAsk::Stage(Box::new(Stage {
                writer,
                group,
                partition,
                commit,
            })),
        ))
    }

    /// Its key is that of no other record: compaction may take only what is aborted.
    fn produce(&self, partition: PartitionId, writer: Writer, wall_ms: i64) -> ClientAsk {
        let mut builder = BatchBuilder::new(Codec::None)
            .transactional()
            .producer(ProducerState {
                id: writer.producer.id.0,
                epoch: writer.producer.epoch,
                base_sequence: 0,
            });
        let name = self.name.to_string();
        builder.append(wall_ms, Some(name.as_bytes()), Some(name.as_bytes()), &[]);
        ClientAsk::Produce {
            partition,
            batch: builder.build(),
            writer: Some(writer),
        }
    }

    fn answered(&mut self, now: Duration, errand: Errand<Task>, answer: ClientAnswer, out: &mut Vec<Output>) {
        match (errand.purpose, answer) {
            (Task::Init, ClientAnswer::Transaction(Ok(TxnResponse::Producer(producer)))) => {
                self.producer = Some(producer)
            }
            (Task::End(decision), ClientAnswer::Transaction(Ok(TxnResponse::Producer(next)))) => {
                out.push(Output::Fact(Fact::TransactionEnded {
                    name: self.name,
                    decision,
                }));
                self.errands.drop_all();
                self.producer = Some(next).filter(|_| self.manners.version == TransactionVersion::Two);
            }
            (_, ClientAnswer::Transaction(Ok(_)) | ClientAnswer::Produced(Ok(_)))
            | (_, ClientAnswer::Group(Ok(group::Reply::Commit(Ok(_))))) => {}
            (_, answer) if is_final(&answer) => {
                // Its abort is on its way already.
                if self
                    .errands
                    .purposes()
                    .all(|task| *task != Task::End(TxnResult::Abort))
                {
                    out.push(Output::Mark(Mark::ProducerFenced));
                    self.errands.drop_all();
                    self.steps.clear();
                    self.producer = None;
                }
            }
            _ => self.errands.again(errand, now),
        }
    }
}

/// Whether the same request would be refused for ever.
fn is_final(answer: &ClientAnswer) -> bool {
    match answer {
        ClientAnswer::Transaction(Err(why)) => {
            matches!(
                why,
                Refusal::ProducerFenced | Refusal::InvalidProducerIdMapping | Refusal::InvalidState
            )
        }
        ClientAnswer::Produced(Err(why)) => {
            matches!(why, ClientError::Refused(_) | ClientError::OutOfOrderSequence)
        }
        ClientAnswer::Group(Ok(group::Reply::Commit(Err(group::Refusal::WriteFailed(why))))) => {
            matches!(why, WriteError::ProducerFenced | WriteError::InvalidTxnState)
        }
        _ => false,
    }
}

impl Process for Transactor {
    fn take(&mut self, at: At, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        self.settling |= matches!(input, Input::Wish(Wish::Settle));
        if let Some((errand, answer)) = self.errands.take(at.world, input) {
            self.answered(at.world, errand, answer, &mut out);
        }
        self.go_on(at, &mut out);
        self.errands.pump(at.world, &mut out);
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        Some(self.errands.next_tick())
    }
}
