//! A partition loses its followers one by one and then its leader, which forces an unclean election among logs of
//! different lengths.
//!
//! After the first such election, acknowledged records are no longer guaranteed. The choice must be right, and the
//! replicas must agree again.

use std::cmp::Reverse;
use std::time::Duration;

use broker_core::lifecycle::BrokerState;
use controller_core::command::UncleanElection;
use ids::{BrokerId, PartitionId};
use local_log::FirstBatch;
use metadata::delta::Delta;
use metadata::image::{Image, LogEndPosition, Partition};
use metadata::recovery_quorum::complete_before_crash;

use super::steps::IsrLossStep as Step;
use super::{World, WorldEvent};
use crate::coverage::Mark;
use crate::message::NodeId;
use crate::observation::Observation;
use crate::plan::Fault;
use crate::rng::Rng;

impl World {
    pub(super) fn lose_isr(&mut self, fault: Fault) -> Option<String> {
        let mut rng = Rng::new(fault.entropy, "losing");
        let all: Vec<_> = self
            .latest_image
            .topics
            .values()
            .flat_map(|topic| topic.partitions.values())
            .collect();
        let state = (!all.is_empty()).then(|| *rng.pick(&all))?;
        let leader = state.leader?.0;
        let mut followers: Vec<i32> = state
            .replicas
            .iter()
            .map(|id| id.0)
            .filter(|id| *id != leader)
            .collect();
        followers.sort_by_cached_key(|_| rng.next_u64());
        let mut at = self.now;
        for follower in &followers {
            self.queue
                .schedule(at, WorldEvent::IsrLoss(Step::Partition(*follower, leader)));
            at += self.plan.lag_max * 2;
        }
        self.queue
            .schedule(at, WorldEvent::IsrLoss(Step::Kill(leader, followers)));
        Some(format!("broker {leader} loses its followers, and is then killed"))
    }

    pub(super) fn step_isr_loss(&mut self, step: Step) {
        let both = |one, other| {
            [(one, other), (other, one)].map(|(from, to)| (NodeId::Broker(from), NodeId::Broker(to)))
        };
        match step {
            _ if self.healed => {}
            Step::Partition(follower, leader) => both(follower, leader)
                .into_iter()
                .for_each(|(from, to)| self.network.block(from, to)),
            Step::Kill(leader, followers) => {
                self.kill(
                    NodeId::Broker(leader),
                    self.plan.session_timeout + Duration::from_secs(3),
                );
                for (from, to) in followers.into_iter().flat_map(|follower| both(follower, leader)) {
                    self.network.unblock(from, to);
                }
            }
        }
    }

    pub(super) fn track_unclean(&mut self, before: &Image, after: &Image) {
        if !self.plan.unclean {
            return;
        }
        for (id, change) in Delta::between(before, after).partitions {
            let Some(was) = change.before else {
                continue;
            };
            let has_only_added_members =
                !was.isr.is_empty() && was.isr.iter().all(|id| was.adding_replicas.contains(id));
            if change.after.was_elected_uncleanly(&was) {
                self.track_starting_replicas(id, &was.replicas, before);
                self.accept_data_loss(id, Some(Partition::clone(&was)));
            } else if has_only_added_members && was.isr.iter().all(|id| !change.after.replicas.contains(id)) {
                // Only unclean elections allow this cancellation, and a rollback may precede the election.
                self.accept_data_loss(id, None);
            }
        }
    }

    /// Stops the checks that acknowledged records are kept.
    pub(super) fn accept_data_loss(&mut self, partition: PartitionId, before_election: Option<Partition>) {
        self.unclean_elections.insert(partition, before_election);
        self.invariants
            .retain(|invariant| !invariant.is_void_after_unclean_election());
    }

    /// Reports the replicas that an unclean election had to wait for: their process had registered, has never served,
    /// and is too young for its session to have expired.
    fn track_starting_replicas(&mut self, partition: PartitionId, replicas: &[BrokerId], before: &Image) {
        for &broker in replicas {
            let process = self.brokers.get(&broker.0).and_then(|slot| slot.process.as_ref());
            let is_starting =
                process
                    .zip(before.brokers.get(&broker))
                    .is_some_and(|(process, registered)| {
                        matches!(
                            process.phase(),
                            BrokerState::CatchingUp(_) | BrokerState::Recovering(_)
                        ) && process.epoch() == Some(registered.epoch)
                            && !process.has_failed_directory()
                            && process.uptime(self.now) < self.plan.session_timeout
                    });
            if is_starting {
                self.observe(&Observation::ElectedDuringStartup {
                    partition,
                    starting: broker,
                });
            }
        }
    }

    /// Reports the actual log ends of the election's candidates to the checkers.
    pub(super) fn track_election(&mut self, election: &UncleanElection) {
        let (Some(was), Some(leader)) = (self.unclean_elections.get(&election.id), election.chosen) else {
            return;
        };
        let reported = election
            .replicas
            .iter()
            .filter(|candidate| candidate.can_lead && candidate.log_end.is_some());
        let logs: Vec<(BrokerId, LogEndPosition)> = reported
            .filter_map(|candidate| {
                Some((
                    candidate.broker,
                    self.log_end_position(candidate.broker, election.id)?,
                ))
            })
            .collect();
        let last_known = was.as_ref().and_then(|was| was.last_known_leader);
        let complete = Vec::from_iter(was.iter().flat_map(complete_before_crash));
        let longest_complete = logs
            .iter()
            .filter(|(broker, _)| complete.contains(broker))
            .min_by_key(|(broker, log)| Reverse((log.end_offset, Some(*broker) == last_known, *log)));
        let mut favoured = Vec::new();
        if let Some(&(base_broker, base)) = longest_complete {
            favoured.extend(logs.iter().map(|(broker, _)| *broker));
            favoured.retain(|broker| self.counts_as_continuation(election, *broker, base));
            if favoured.is_empty() {
                favoured.push(base_broker);
            }
        }
        if Some(leader) != last_known && logs.first().is_some_and(|(first, _)| *first != leader) {
            self.coverage.hit(Mark::BetterLogElected);
        }
        self.observe(&Observation::ElectionCandidates {
            partition: election.id,
            leader,
            logs,
            favoured,
        });
    }

    /// Returns true if the broker's log has the last record of `base` and further ones.
    fn counts_as_continuation(
        &self,
        election: &UncleanElection,
        broker: BrokerId,
        base: LogEndPosition,
    ) -> bool {
        let Some(log) = self.log_of(broker, election.id) else {
            return false;
        };
        let shared = log.view().epochs().last_written(ids::Offset(base.end_offset));
        let is_continued = base.last_epoch.is_none() || shared.map(|entry| entry.epoch) == base.last_epoch;
        // The controller has to guess if retention has deleted that record, or if the two epochs of a report are later.
        let report = election
            .replicas
            .iter()
            .find(|candidate| candidate.broker == broker);
        let previous = report.and_then(|candidate| candidate.before_last_epoch);
        let is_hidden =
            shared.is_none() || previous.is_some_and(|previous| previous.last_epoch > base.last_epoch);
        log.log_end().0 > base.end_offset && (is_continued || (is_hidden && election.chosen == Some(broker)))
    }

    pub(super) fn log_of(&self, broker: BrokerId, partition: PartitionId) -> Option<&local_log::Log> {
        let mut hosted = self.brokers.get(&broker.0)?.process.as_ref()?.partitions();
        hosted.find(|(id, ..)| *id == partition).map(|(.., log)| log)
    }

    fn log_end_position(&self, broker: BrokerId, partition: PartitionId) -> Option<LogEndPosition> {
        self.log_of(broker, partition).map(crate::watch::log_end_position)
    }

    /// Returns a partition whose replicas do not hold the same bytes.
    pub(super) fn diverged(&self, image: &Image) -> Option<String> {
        let bytes = |broker: &BrokerId, id| {
            let log = self.log_of(*broker, id)?;
            let view = log.view();
            let mut from = log.log_start();
            let mut all = Vec::new();
            while let Some(slice) = view
                .read(from, log.log_end(), u32::MAX, FirstBatch::Always)
                .ok()?
            {
                let read = slice.read().ok()?;
                all.extend_from_slice(&read);
                from.0 = crate::client::decode_records(id, ids::Offset(from.0), read.into())
                    .1
                    .0;
            }
            Some(all)
        };
        let mut partitions = image.topics.values().flat_map(|topic| {
            topic.partitions.iter().map(|(index, state)| {
                (
                    PartitionId {
                        topic: topic.id,
                        index: *index,
                    },
                    state,
                )
            })
        });
        let (id, _) = partitions.find(|(id, state)| {
            let logs: Vec<Option<Vec<u8>>> = state.replicas.iter().map(|broker| bytes(broker, *id)).collect();
            logs.iter().any(|log| log.is_none() || *log != logs[0])
        })?;
        Some(format!("{id}"))
    }
}
