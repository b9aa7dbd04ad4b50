//! Explains why goals cannot be met.

use std::collections::BTreeMap;

use ids::PartitionId;
use metadata::balancer::Goal;
use metadata::image::Image;
use planner::Cause;

use super::status::UnmetGoal;

/// The number of partitions that the status lists for one cause.
const LISTED_MAX: usize = 1000;

/// The obstacles of a round. Thousands of partitions can have the same one, so they are counted.
#[derive(Debug, Default)]
pub(super) struct Obstacles(BTreeMap<(Goal, Cause), UnmetGoal>);

impl Obstacles {
    pub(super) fn add(&mut self, image: &Image, goal: Goal, cause: Cause, partition: Option<PartitionId>) {
        let unmet = self.0.entry((goal, cause)).or_insert_with(|| UnmetGoal {
            goal,
            listed_partitions: Vec::new(),
            partitions: 0,
            cause: describe(goal, cause),
            next_step: next_step(goal, cause),
        });
        unmet.partitions += u64::from(partition.is_some());
        if unmet.listed_partitions.len() < LISTED_MAX {
            unmet
                .listed_partitions
                .extend(partition.map(|id| image.partition_name(id)));
        }
    }

    pub(super) fn into_unmet_goals(self) -> Vec<UnmetGoal> {
        self.0.into_values().collect()
    }
}

fn describe(goal: Goal, cause: Cause) -> String {
    let load = if goal == Goal::Traffic { "traffic" } else { "bytes" };
    match cause {
        Cause::NoLeader => "there is no leader to copy from".to_owned(),
        Cause::Cancelled => "its last move was cancelled".to_owned(),
        Cause::Stalled => "its move is stalled, and must end first".to_owned(),
        Cause::NoStore => "it is tiered, and no broker that could take it has an object store".to_owned(),
        Cause::OutrunsThrottle => {
            "it is written faster than the throttle, so a new replica cannot catch up".to_owned()
        }
        Cause::NoBroker if goal == Goal::LeaderRack => {
            "no broker in its preferred.leader.rack accepts replicas".to_owned()
        }
        Cause::NoBroker => "every broker that accepts replicas already has one".to_owned(),
        Cause::NoSpace if goal != Goal::Repair => {
            "no suitable broker has a disk that would stay 5 points below balancer.disk.limit.percent"
                .to_owned()
        }
        Cause::NoSpace => "no suitable broker has enough free disk space".to_owned(),
        Cause::FewerRacks => "its replicas would span fewer racks".to_owned(),
        Cause::TooHeavy => format!("it alone exceeds a broker's share of the {load}"),
        Cause::DiskOverLimit(broker) => format!(
            "a disk of broker {broker} is above balancer.disk.limit.percent, and no more of its logs can move"
        ),
        Cause::Overloaded(broker, percent) => {
            format!("broker {broker} stays at {percent}% of the mean {load}, and no allowed move lowers that")
        }
    }
}

fn next_step(goal: Goal, cause: Cause) -> &'static str {
    match cause {
        Cause::NoLeader => "run `millrace explain` for the cause",
        Cause::Cancelled => {
            "wait for ten times balancer.interval.ms, or move it with `millrace partition move`"
        }
        Cause::Stalled => "`millrace status` shows how to finish or cancel that move",
        Cause::NoStore => "start a broker with remote.log.storage.system.enable=true and object.store.url",
        Cause::OutrunsThrottle => "raise balancer.throttle.bytes.per.second",
        Cause::NoBroker if goal == Goal::LeaderRack => {
            "start a broker in that rack, or correct the topic's config"
        }
        Cause::NoBroker => "start another broker, or lower the replication factor",
        Cause::NoSpace | Cause::DiskOverLimit(_) => "add a disk or a broker, or lower the retention",
        Cause::FewerRacks => {
            "start a broker in the rack that it would lose, or accept fewer racks with `millrace broker drain`"
        }
        Cause::TooHeavy => "spread the topic's records over more partitions",
        Cause::Overloaded(..) => {
            "add partitions or replicas, or give the racks equal numbers of brokers and enough disk space"
        }
    }
}
