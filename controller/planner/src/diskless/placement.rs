//! Chooses the brokers that lead diskless partitions.

use std::collections::BTreeMap;

use ids::{BrokerId, PartitionId, TopicId};
use metadata::diskless::LEADER_RACK;
use metadata::image::Image;
pub use metadata::readiness::can_lead_diskless as can_lead;
use metadata::readiness::can_use_store_instead;
use metadata::record::ConfigResource;

use crate::spread::Counts;

/// The reasons against a broker as the leader of a topic, most important first. The lowest value is best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Penalty {
    has_failing_store: bool,
    is_out_of_service: bool,
    /// A drain marks all its brokers at once, and then cordons one after the other.
    is_draining: bool,
    is_in_other_rack: bool,
}

/// A broker that can lead, and the number of diskless partitions that it leads.
#[derive(Debug)]
struct Candidate<'a> {
    rack: Option<&'a str>,
    penalty: Penalty,
    total: u64,
    by_topic: BTreeMap<TopicId, u64>,
}

/// Tracks the load of the brokers through the choices of one decision.
#[derive(Debug)]
pub struct LeaderPlacer<'a> {
    image: &'a Image,
    candidates: BTreeMap<BrokerId, Candidate<'a>>,
    racks: BTreeMap<TopicId, &'a str>,
}

/// Returns the brokers that have reported a working store and should lead their share.
#[must_use]
pub fn ready_brokers(image: &Image) -> Vec<BrokerId> {
    let working = image
        .wal
        .reports
        .iter()
        .filter(|(_, report)| report.is_working)
        .map(|(id, _)| *id);
    working
        .filter(|id| can_lead(image, *id) && !is_out_of_service(image, *id))
        .collect()
}

/// Returns the broker that leads a partition once its handover has finished, or else its current leader.
pub(super) fn planned_leader(image: &Image, id: PartitionId) -> Option<BrokerId> {
    let target = image.wal.running_handover(id).map(|handover| handover.to);
    target
        .filter(|broker| can_lead(image, *broker))
        .or(image.partition(id)?.leader)
}

fn is_out_of_service(image: &Image, id: BrokerId) -> bool {
    image.restarts.maintenance.contains(&id) || image.is_cordoned(id)
}

impl<'a> LeaderPlacer<'a> {
    /// Counts the diskless leaders of an image.
    #[must_use]
    pub fn new(image: &'a Image) -> Self {
        let brokers = image.brokers.iter().filter(|(id, _)| can_lead(image, **id));
        let candidates = brokers.map(|(id, broker)| {
            let penalty = Penalty {
                has_failing_store: image.wal.reports.get(id).is_some_and(|report| !report.is_working),
                is_out_of_service: is_out_of_service(image, *id),
                is_draining: image.is_draining(*id),
                is_in_other_rack: false,
            };
            (
                *id,
                Candidate {
                    rack: broker.rack.as_deref(),
                    penalty,
                    total: 0,
                    by_topic: BTreeMap::new(),
                },
            )
        });
        let mut placer = Self {
            image,
            candidates: candidates.collect(),
            racks: BTreeMap::new(),
        };
        for topic in image.diskless_topics() {
            let rack = image.config(&ConfigResource::Topic(topic.name.clone()), LEADER_RACK);
            placer.racks.extend(
                rack.map(str::trim)
                    .filter(|rack| !rack.is_empty())
                    .map(|rack| (topic.id, rack)),
            );
            for index in topic.partitions.keys() {
                let id = PartitionId {
                    topic: topic.id,
                    index: *index,
                };
                if let Some(leader) = planned_leader(image, id) {
                    placer.record_move(topic.id, None, leader);
                }
            }
        }
        placer
    }

    /// Chooses the leader of a new partition.
    pub fn place(&mut self, topic: TopicId) -> Option<BrokerId> {
        let chosen = self.best(topic, |_| true)?;
        self.record_move(topic, None, chosen);
        Some(chosen)
    }

    /// Chooses the next leader of a partition: another broker than its last one if possible, and in the same rack.
    pub fn successor(&mut self, id: PartitionId) -> Option<BrokerId> {
        let state = self.image.partition(id)?;
        let last = state.replicas[0];
        let rack = self
            .image
            .brokers
            .get(&last)
            .and_then(|broker| broker.rack.as_deref());
        // A broker keeps a replica offline whose directory has failed.
        let is_usable = |broker: &BrokerId| *broker != last || self.image.is_replica_online(state, last);
        let chosen = self
            .candidates
            .keys()
            .copied()
            .filter(is_usable)
            .min_by_key(|broker| {
                let is_elsewhere = self.candidates[broker].rack != rack;
                (
                    Some(*broker) == state.leader,
                    self.penalty(id.topic, *broker),
                    is_elsewhere,
                    self.load(id.topic, *broker),
                )
            })?;
        self.record_move(id.topic, planned_leader(self.image, id), chosen);
        Some(chosen)
    }

    /// Returns the best broker to take over from a running leader. If the leader's store is failing, that must be a
    /// broker whose store has worked since, because a partition that moves during an outage can no longer be read.
    pub(super) fn alternative(&self, topic: TopicId, leader: BrokerId) -> Option<BrokerId> {
        self.best(topic, |id| can_use_store_instead(self.image, *id, leader))
    }

    /// Returns true if `to` suits a topic better than its running leader does, whatever their loads.
    #[must_use]
    pub fn is_more_suitable(&self, topic: TopicId, leader: BrokerId, to: BrokerId) -> bool {
        self.penalty(topic, to) < self.penalty_as_leader(topic, leader)
    }

    /// Returns the brokers that suit a topic best. A partition may move between them for its traffic.
    #[must_use]
    pub fn suitable_brokers(&self, topic: TopicId) -> Vec<BrokerId> {
        let lowest = self.candidates.keys().map(|id| self.penalty(topic, *id)).min();
        let mut brokers = ready_brokers(self.image);
        brokers.retain(|id| Some(self.penalty(topic, *id)) == lowest);
        brokers
    }

    fn best(&self, topic: TopicId, is_eligible: impl Fn(&BrokerId) -> bool) -> Option<BrokerId> {
        let eligible = self.candidates.keys().copied().filter(is_eligible);
        eligible.min_by_key(|id| (self.penalty(topic, *id), self.load(topic, *id)))
    }

    pub(super) fn penalty(&self, topic: TopicId, broker: BrokerId) -> Penalty {
        let candidate = &self.candidates[&broker];
        Penalty {
            is_in_other_rack: self
                .racks
                .get(&topic)
                .is_some_and(|rack| candidate.rack != Some(rack)),
            ..candidate.penalty
        }
    }

    /// Returns the penalty of a broker that already leads. A drain that may still withdraw must not move anything.
    pub(super) fn penalty_as_leader(&self, topic: TopicId, broker: BrokerId) -> Penalty {
        Penalty {
            is_draining: false,
            ..self.penalty(topic, broker)
        }
    }

    /// Returns the number of partitions that a broker leads in this topic, and in all topics.
    pub(super) fn load(&self, topic: TopicId, broker: BrokerId) -> Counts {
        let candidate = &self.candidates[&broker];
        Counts {
            in_topic: candidate.by_topic.get(&topic).copied().unwrap_or(0),
            total: candidate.total,
        }
    }

    pub(super) fn record_move(&mut self, topic: TopicId, from: Option<BrokerId>, to: BrokerId) {
        for (broker, change) in [(from, -1), (Some(to), 1)] {
            if let Some(candidate) = broker.and_then(|id| self.candidates.get_mut(&id)) {
                for count in [&mut candidate.total, candidate.by_topic.entry(topic).or_default()] {
                    *count = count.saturating_add_signed(change);
                }
            }
        }
    }
}
