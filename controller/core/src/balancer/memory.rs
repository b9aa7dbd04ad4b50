//! What the balancer remembers between rounds, so that it neither follows noise nor moves a partition back and forth.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ids::{Moment, PartitionId};
use metadata::balancer::{BalancerMove, Goal};
use metadata::image::Image;
use metadata::load_report::ByteRates;

use super::input::RoundInput;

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
        for (id, state) in input.image.partitions() {
            if self
                .previous_image
                .partition(id)
                .is_some_and(|before| before.replicas != state.replicas)
            {
                self.moved_at.insert(id, input.now);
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
        for (broker, received) in &input.reports {
            if Some(received.at) <= self.previous_round_at {
                continue;
            }
            for id in input.image.lookup().led_by(*broker) {
                let idle = Some(ByteRates::default());
                let sample = received.report.logs.get(&id).map_or(idle, |log| log.rates);
                if sample != idle || self.samples.contains_key(&id) {
                    let samples = self.samples.entry(id).or_default();
                    samples.extend(sample);
                    samples.drain(..samples.len().saturating_sub(RATE_SAMPLES as usize));
                }
            }
        }
        self.samples.retain(|id, samples| {
            input.image.partition(*id).is_some()
                && samples.iter().any(|sample| *sample != ByteRates::default())
        });
    }
}
