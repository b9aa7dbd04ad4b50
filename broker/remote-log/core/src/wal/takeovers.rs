//! Runs takeovers concurrently. Partitions share one only if they need the same WALs, so none waits for another's objects.

use std::collections::{BTreeMap, BTreeSet};

use ids::{LeaderEpoch, Moment, PartitionId};
use metadata::image::Image;
use metadata::wal::{WalId, WalPosition};

use super::discovery::Discovery;
use super::preparation::Preparations;
use super::step::{Leadership, Poll, RETRY_PAUSE, TakeoverPurpose};
use super::takeover::Takeover;
use crate::step::Outcome;

/// Each takeover may hold one object in memory beyond its share of the limit.
const TAKEOVERS_MAX: usize = 8;

/// The WALs from which a partition's log is rebuilt.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Sources {
    handed_over_at: Option<WalPosition>,
    closed: Vec<WalId>,
    has_lost_wals: bool,
}

impl Sources {
    fn of(image: &Image, id: PartitionId) -> Self {
        let has_lost_wals = image.has_lost_wals(id);
        let handed_over_at = if has_lost_wals {
            None
        } else {
            image.wal.handed_over_at(id)
        };
        let closed = image.wal.logs.iter().filter(|(_, wal)| wal.pending.contains(&id));
        Self {
            handed_over_at,
            closed: closed.map(|(wal, _)| *wal).collect(),
            has_lost_wals,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Takeovers {
    running: BTreeMap<u64, Takeover>,
    started: u64,
    /// The partitions whose takeover has failed, with the time of the next attempt and the reason.
    failed: BTreeMap<Leadership, (Moment, Option<String>)>,
    /// The partitions that this broker was not allowed to read, until one of their takeovers succeeds.
    passed_on: BTreeSet<PartitionId>,
    /// Those of them that it has yet to resign from. Another broker may be allowed, and each one tries only once.
    pub resignations: Vec<Leadership>,
}

impl Takeovers {
    /// Starts takeovers for those of the waiting partitions that can have one now.
    pub(super) fn start(&mut self, poll: &Poll<'_>, waiting: &[Leadership], preparations: &mut Preparations) {
        let image = poll.ctx.image;
        let mut groups: BTreeMap<Sources, BTreeMap<PartitionId, LeaderEpoch>> = BTreeMap::new();
        for &(id, epoch) in waiting {
            let is_paused = self
                .failed
                .get(&(id, epoch))
                .is_some_and(|(retry_at, _)| poll.ctx.now < *retry_at);
            if !is_paused && !self.running.values().any(|takeover| takeover.uses_log(id)) {
                groups
                    .entry(Sources::of(image, id))
                    .or_default()
                    .insert(id, epoch);
            }
        }
        // Partitions that fail again and again must not keep the others from their turn.
        let mut groups: Vec<_> = groups.into_iter().collect();
        groups.sort_by_key(|(_, partitions)| {
            let mut leaderships = partitions.iter().map(|(id, epoch)| (*id, *epoch));
            leaderships.all(|leadership| self.failed.contains_key(&leadership))
        });
        groups.truncate(TAKEOVERS_MAX - self.running.len());
        for (sources, partitions) in groups {
            let mut discovery = Discovery::new(image, partitions.keys().copied(), poll.settings);
            if let Some(end) = sources.handed_over_at {
                preparations.continue_with(&mut discovery, end);
            }
            self.started += 1;
            self.running
                .insert(self.started, Takeover::new(self.started, partitions, discovery));
        }
    }

    /// Returns true if a takeover has ended.
    pub(super) fn poll(&mut self, poll: &mut Poll<'_>) -> bool {
        let count = self.running.len();
        let retry_at = poll.ctx.now.after(RETRY_PAUSE);
        self.running.retain(|_, takeover| {
            let has_ended = takeover.poll(poll, count);
            for (leadership, reason) in takeover.failed.drain(..) {
                self.failed.insert(leadership, (retry_at, reason));
                if takeover.is_refused && self.passed_on.insert(leadership.0) {
                    self.resignations.push(leadership);
                }
            }
            if has_ended {
                self.failed
                    .retain(|(id, _), _| !takeover.partitions.contains_key(id));
                self.passed_on.retain(|id| !takeover.partitions.contains_key(id));
            }
            !has_ended
        });
        self.running.len() < count
    }

    /// Forgets the failures of leader epochs that have ended.
    pub(super) fn follow_image(&mut self, poll: &Poll<'_>) {
        self.failed.retain(|leadership, _| poll.leads(*leadership));
    }

    pub(super) fn complete(&mut self, number: u64, purpose: TakeoverPurpose, outcome: Outcome) {
        if let Some(takeover) = self.running.get_mut(&number) {
            takeover.complete(purpose, outcome);
        }
    }

    /// Returns the reasons for failed takeovers that an operator should know.
    pub(super) fn problems(&self) -> BTreeMap<PartitionId, String> {
        self.failed
            .iter()
            .filter_map(|((id, _), (_, reason))| Some((*id, reason.clone()?)))
            .collect()
    }
}
