//! The new leader's part of a handover. Before its election, it reads what it can of the partition, so that the takeover
//! only has to read the last WAL objects.

use std::collections::{BTreeMap, BTreeSet};

use ids::{Moment, PartitionId};
use metadata::wal::{HandoverStage, WalPosition, WalRequest};

use super::discovery::{Discovery, READS_MAX};
use super::step::{Poll, Purpose, RETRY_PAUSE, Retry, TakeoverPurpose, WalStep};
use super::tail::Piece;
use crate::step::Outcome;

/// The reads for the partitions that one broker hands over together.
#[derive(Debug)]
struct Preparation {
    read_to: WalPosition,
    /// Has an entry for each partition that has not failed.
    discovery: Discovery,
    in_flight: usize,
}

/// The slices of a partition in the old leader's WAL, up to a position.
#[derive(Debug)]
struct PreparedTail {
    read_to: WalPosition,
    pieces: Vec<Piece>,
    report: Retry,
}

#[derive(Debug, Default)]
pub(super) struct Preparations {
    running: BTreeMap<u64, Preparation>,
    started: u64,
    prepared: BTreeMap<PartitionId, PreparedTail>,
    paused_until: Moment,
}

impl Preparations {
    /// Starts to prepare the partitions that their leaders have flushed, and reports the prepared ones.
    pub(super) fn follow_image(&mut self, poll: &mut Poll<'_>) {
        let incoming: BTreeMap<PartitionId, HandoverStage> = poll.incoming().collect();
        self.prepared.retain(|id, _| incoming.contains_key(id));
        for preparation in self.running.values_mut() {
            preparation
                .discovery
                .found
                .retain(|id, _| incoming.contains_key(id));
        }
        let mut groups: BTreeMap<WalPosition, BTreeSet<PartitionId>> = BTreeMap::new();
        for (id, stage) in incoming {
            let HandoverStage::Flushed(position) = stage else {
                continue;
            };
            if let Some(tail) = self.prepared.get_mut(&id).filter(|tail| tail.read_to == position) {
                poll.commit(&mut tail.report, Purpose::Prepared(id), WalRequest::Prepared(id));
            } else if !self.is_running(id) && self.paused_until <= poll.ctx.now {
                groups.entry(position).or_default().insert(id);
            }
        }
        for (position, partitions) in groups {
            self.start(poll, position, &partitions);
        }
    }

    fn is_running(&self, id: PartitionId) -> bool {
        self.running
            .values()
            .any(|preparation| preparation.discovery.found.contains_key(&id))
    }

    fn start(&mut self, poll: &mut Poll<'_>, read_to: WalPosition, partitions: &BTreeSet<PartitionId>) {
        let mut discovery = Discovery::new(poll.ctx.image, partitions.iter().copied(), poll.settings);
        discovery.skip_seals();
        discovery.read_handed_over(0, read_to);
        self.started += 1;
        for id in partitions {
            let purpose = Purpose::Preparation(self.started, TakeoverPurpose::Prefetch(*id));
            poll.push(purpose, WalStep::Prefetch(*id));
        }
        let preparation = Preparation {
            read_to,
            discovery,
            in_flight: partitions.len(),
        };
        self.running.insert(self.started, preparation);
    }

    /// Sends the next reads. Returns true if a preparation has ended.
    pub(super) fn poll(&mut self, poll: &mut Poll<'_>) -> bool {
        let count = self.running.len();
        self.running.retain(|number, preparation| {
            if preparation.discovery.found.is_empty() {
                return false;
            }
            for (purpose, request) in preparation.discovery.next_requests((READS_MAX / count).max(1)) {
                preparation.in_flight += 1;
                poll.push(Purpose::Preparation(*number, purpose), WalStep::Store(request));
            }
            if preparation.in_flight > 0 {
                return true;
            }
            for (id, pieces) in std::mem::take(&mut preparation.discovery.found) {
                let tail = PreparedTail {
                    read_to: preparation.read_to,
                    pieces,
                    report: Retry::default(),
                };
                self.prepared.insert(id, tail);
            }
            false
        });
        self.running.len() < count
    }

    pub(super) fn complete(&mut self, number: u64, purpose: TakeoverPurpose, outcome: Outcome, now: Moment) {
        let Some(preparation) = self.running.get_mut(&number) else {
            return;
        };
        preparation.in_flight -= 1;
        let discovery = &mut preparation.discovery;
        match purpose {
            TakeoverPurpose::Prefetch(_) if outcome == Outcome::Done => return,
            TakeoverPurpose::Prefetch(id) => {
                discovery.found.remove(&id);
            }
            _ if discovery.complete(purpose, outcome).is_ok() => return,
            _ => discovery.found.clear(),
        }
        self.paused_until = now.after(RETRY_PAUSE);
    }

    pub(super) fn on_reported(&mut self, id: PartitionId, now: Moment) {
        if let Some(tail) = self.prepared.get_mut(&id) {
            tail.report = Retry::paused(now);
        }
    }

    /// Gives a takeover the prepared slices of its partitions, and lets it read the rest of the WAL up to `end`.
    pub(super) fn continue_with(&mut self, discovery: &mut Discovery, end: WalPosition) {
        let mut from = end.number;
        for (id, pieces) in &mut discovery.found {
            match self.prepared.remove(id) {
                Some(tail) if tail.read_to.wal == end.wal && tail.read_to.number <= end.number => {
                    from = from.min(tail.read_to.number);
                    *pieces = tail.pieces;
                }
                _ => from = 0,
            }
        }
        discovery.read_handed_over(from, end);
    }
}
