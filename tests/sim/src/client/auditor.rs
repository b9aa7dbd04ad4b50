//! A consumer with `read_committed`: it reads the ledger from any replica, and the offsets that its writers have committed, and
//! tells the judges of each transaction that it sees something of.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use broker_core::coordinator::CoordinatorType;
use broker_core::fetch::IsolationLevel;
use broker_core::group::{self, OffsetFetch, OffsetFetchTopic, OffsetStability};
use ids::{BrokerId, Offset, PartitionId};
use wire::batch::{Batches, EndTxnMarker};

use super::errands::{Errand, Errands};
use super::transactor::group_of;
use crate::chance::Chance;
use crate::fact::{Fact, TransactionName};
use crate::marks::Mark;
use crate::message::{ClientAnswer, ClientAsk, Fetched, GroupAsk, LEDGER};
use crate::node::{At, Input, Output, Process};

/// A decompressed batch of this simulation is far smaller.
const BODY_BYTES_MAX: usize = 1 << 20;
/// Between two looks at a group's offset.
const OFFSETS_EVERY: Duration = Duration::from_millis(150);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Look {
    Records(PartitionId),
    /// Of this client's group.
    Offset(u32),
}

/// A consumer of what is committed.
pub struct Auditor {
    me: u32,
    writers: Vec<u32>,
    chance: Chance,
    errands: Errands<Look>,
    next: BTreeMap<PartitionId, Offset>,
    /// When it was last told each writer's offset.
    told_at: BTreeMap<u32, Duration>,
}

impl Auditor {
    /// One that reads from the beginning what these clients write.
    #[must_use]
    pub fn new(me: u32, brokers: Vec<BrokerId>, writers: Vec<u32>, seed: u64) -> Self {
        Self {
            me,
            writers,
            chance: Chance::of(seed, &format!("auditor {me}")),
            errands: Errands::new(me, brokers, seed),
            next: BTreeMap::new(),
            told_at: BTreeMap::new(),
        }
    }

    /// What it wants next of a partition.
    #[must_use]
    pub fn next(&self, partition: PartitionId) -> Offset {
        self.next.get(&partition).copied().unwrap_or_default()
    }

    /// Whether it has been told every offset since then.
    #[must_use]
    pub fn has_offsets_since(&self, since: Duration) -> bool {
        self.writers
            .iter()
            .all(|writer| self.told_at.get(writer).is_some_and(|at| since < *at))
    }

    fn look(&mut self, now: Duration) {
        let ledger = self.errands.partitions(LEDGER);
        let records = ledger.iter().copied().map(Look::Records);
        let looks: Vec<Look> = records
            .chain(self.writers.iter().copied().map(Look::Offset))
            .collect();
        for purpose in looks {
            if self.errands.purposes().any(|open| *open == purpose) {
                continue;
            }
            let (to, ask, due) = match purpose {
                Look::Records(partition) => {
                    let ask = ClientAsk::Fetch {
                        partition,
                        offset: self.next(partition),
                        leader_epoch: None,
                        isolation: IsolationLevel::ReadCommitted,
                    };
                    (Some(partition), ask, now)
                }
                Look::Offset(writer) => {
                    let Some(first) = ledger.first() else { continue };
                    let to = self.errands.place_of(CoordinatorType::Groups, &group_of(writer));
                    (to, offset_of(writer, *first), now + OFFSETS_EVERY)
                }
            };
            let strays = matches!(purpose, Look::Records(_)) && self.chance.per_mille(400);
            if let Some(to) = to {
                self.errands.begin(
                    Errand {
                        purpose,
                        to,
                        strays,
                        ask,
                    },
                    due,
                );
            }
        }
    }

    /// As clients do it: what a producer wrote from the beginning of an aborted transaction up to its marker is passed over.
    fn read(&mut self, partition: PartitionId, fetched: Fetched, out: &mut Vec<Output>) {
        let (mut coming, mut aborted) = (fetched.aborted, BTreeSet::new());
        let next = self.next.entry(partition).or_default();
        for batch in Batches::new(fetched.batches).map_while(Result::ok) {
            let Some(body) = batch.check().and_then(|()| batch.body(BODY_BYTES_MAX)).ok() else {
                break;
            };
            let header = batch.header;
            let begun = coming.extract_if(.., |transaction| {
                transaction.first_offset.0 <= header.last_offset()
            });
            aborted.extend(begun.map(|transaction| transaction.producer.0));
            if EndTxnMarker::from_batch(&batch).is_some_and(|marker| !marker.committed) {
                aborted.remove(&header.producer_id);
            }
            *next = Offset(header.last_offset() + 1).max(*next);
            if header.attributes.is_control() {
                continue;
            }
            if aborted.contains(&header.producer_id) {
                out.push(Output::Mark(Mark::AbortedPassedOver));
                continue;
            }
            for record in batch.records(&body).map_while(Result::ok) {
                let name = std::str::from_utf8(record.value.unwrap_or_default())
                    .ok()
                    .and_then(TransactionName::of);
                out.push(Output::Fact(Fact::RecordRead {
                    reader: self.me,
                    name: name.expect("only transactors write here"),
                    partition: partition.index.0,
                }));
            }
        }
    }

    fn answered(&mut self, now: Duration, errand: Errand<Look>, answer: ClientAnswer, out: &mut Vec<Output>) {
        match (errand.purpose, answer) {
            (Look::Records(partition), ClientAnswer::Fetched(Ok(fetched))) => {
                let before = self.next(partition);
                self.read(partition, fetched, out);
                // Nothing yet, or something damaged.
                if self.next(partition) == before {
                    self.errands.again(errand, now);
                }
            }
            (Look::Offset(writer), ClientAnswer::Group(Ok(group::Reply::Fetch(topics)))) => {
                if !topics[0].unstable.is_empty() {
                    return out.push(Output::Mark(Mark::OffsetUnstable));
                }
                self.told_at.insert(writer, now);
                let name = topics[0].partitions[0]
                    .1
                    .as_ref()
                    .and_then(|value| TransactionName::of(&value.metadata));
                let reader = self.me;
                out.push(Output::Fact(Fact::OffsetRead { reader, writer, name }));
            }
            _ => self.errands.again(errand, now),
        }
    }
}

fn offset_of(writer: u32, partition: PartitionId) -> ClientAsk {
    let topic = OffsetFetchTopic {
        name: LEDGER.into(),
        id: Some(partition.topic),
        partitions: vec![partition.index.0],
    };
    let fetch = OffsetFetch {
        group: group_of(writer).into(),
        topics: Some(vec![topic]),
        stability: OffsetStability::RequireStable,
    };
    ClientAsk::Group(
        group_of(writer),
        Box::new(GroupAsk::Member(group::Request::Fetch(fetch))),
    )
}

impl Process for Auditor {
    fn take(&mut self, at: At, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        if let Some((errand, answer)) = self.errands.take(at.world, input) {
            self.answered(at.world, errand, answer, &mut out);
        }
        self.look(at.world);
        self.errands.pump(at.world, &mut out);
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        Some(self.errands.next_tick())
    }
}
