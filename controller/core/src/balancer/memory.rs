//! What the balancer remembers between rounds, so that it neither follows noise nor moves a partition back and forth.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use ids::{BrokerId, Moment, PartitionId};
use metadata::balancer::{BalancerMove, Goal};
use metadata::image::Image;
use metadata::load_report::ByteRates;

use super::input::{LogCursor, RoundInput};
use super::progress::Progress;

/// The number of reports over which a partition's traffic is averaged.
pub(super) const RATE_SAMPLES: u32 = 4;

/// The soft state of the balancer.
#[derive(Clone, Debug, Default)]
pub(crate) struct Memory {
    pub(super) first_round_at: Option<Moment>,
    /// The last time at which too much of the cluster was missing.
    pub(super) outage_at: Option<Moment>,
    pub(super) traffic_uneven_since: Option<Moment>,
    /// The goals of which only some moves have started.
    pub(super) unfinished: BTreeSet<Goal>,
    pub(super) moved_at: BTreeMap<PartitionId, Moment>,
    pub(super) cancelled_at: BTreeMap<PartitionId, Moment>,
    pub(super) progress: Progress,
    /// The partitions whose move is stalled.
    pub(super) stalled: BTreeSet<PartitionId>,
    /// The samples belong to the partition, and so stay valid when its leader moves.
    samples: BTreeMap<PartitionId, VecDeque<ByteRates>>,
    previous_round_at: Option<Moment>,
    previous_image: Image,
    /// The moves that were running once the previous round's steps were applied.
    running: Vec<(PartitionId, BalancerMove)>,
}

impl Memory {
    /// Records the result of a round's steps.
    pub(crate) fn observe_steps(&mut self, after: &Image) {
        self.running = after
            .balancer_moves
            .iter()
            .map(|(id, running)| (*id, *running))
            .collect();
    }

    /// Records what has happened since the previous round.
    pub(super) fn observe(&mut self, input: &RoundInput) {
        self.first_round_at.get_or_insert(input.now);
        self.observe_moves(input);
        self.observe_traffic(input);
        self.previous_image = input.image.clone();
        self.previous_round_at = Some(input.now);
    }

    /// Returns the mean of a partition's recent samples.
    pub(super) fn rates(&self, id: PartitionId) -> ByteRates {
        let mut mean = ByteRates::default();
        if let Some(samples) = self.samples.get(&id) {
            for sample in samples {
                mean.produced += sample.produced / samples.len() as u64;
                mean.consumed += sample.consumed / samples.len() as u64;
            }
        }
        mean
    }

    fn observe_moves(&mut self, input: &RoundInput) {
        for times in [&mut self.moved_at, &mut self.cancelled_at] {
            times.retain(|_, at| input.now.since(*at) < input.cooldown());
        }
        for topic in input.image.topics.values() {
            let changed = self
                .previous_image
                .topics
                .get(&topic.id)
                .filter(|before| !Arc::ptr_eq(before, topic));
            for (before, (index, state)) in changed
                .iter()
                .flat_map(|before| before.partitions.values())
                .zip(&topic.partitions)
            {
                if before.replicas != state.replicas {
                    self.moved_at.insert(
                        PartitionId {
                            topic: topic.id,
                            index: *index,
                        },
                        input.now,
                    );
                }
            }
        }
        for (id, running) in std::mem::take(&mut self.running) {
            if input
                .image
                .partition(id)
                .is_some_and(|state| !state.replicas.contains(&running.to))
            {
                self.cancelled_at.insert(id, input.now);
            }
        }
    }

    fn observe_traffic(&mut self, input: &RoundInput) {
        let has_new_report = |broker: &BrokerId| {
            input
                .reports
                .get(broker)
                .is_some_and(|received| self.previous_round_at < Some(received.at))
        };
        let idle = ByteRates::default();
        let mut logs = LogCursor::new(input);
        let mut busy = Vec::new();
        for (id, state) in input.image.partitions() {
            let mut samples = self.samples.get_mut(&id).map(std::mem::take).unwrap_or_default();
            if let Some(leader) = state.leader.filter(has_new_report)
                && let Some(sample) = logs.seek(leader, id).map_or(Some(idle), |log| log.rates)
            {
                samples.truncate(RATE_SAMPLES as usize - 1);
                samples.push_front(sample);
            }
            if samples.iter().any(|sample| *sample != idle) {
                busy.push((id, samples));
            }
        }
        self.samples = busy.into_iter().collect();
    }
}
