//! A generated placement: racks, disks, topics with their replicas, and what is wrong before the next failure.

use std::time::Duration;

use controller_core::command::{NewTopic, ReplicaAssignment};
use ids::BrokerId;

use super::{Constraints, DisklessPlan, Plan, TieringPlan, Topology};
use crate::network::LinkProfile;
use crate::rng::Rng;
use crate::setup::{self, FLUSH_MESSAGES, MIN_ISR};

const LOCAL_TOPICS: usize = 4;
const PARTITIONS: i32 = 2;

/// What is wrong already.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Degradation {
    None,
    BrokerDown,
    /// The broker runs, but reaches no other broker. Some partitions are moving to it.
    BrokerCutOff,
    /// Unless it is the only one.
    ControllerDown,
}

/// The stores in which the topics of a placement keep their records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Storage {
    Disks,
    DisksAndObjectStore,
}

/// A cluster without a workload or faults of its own.
#[derive(Clone, Debug)]
pub struct Placement {
    pub plan: Plan,
    pub controller_racks: Vec<(i32, String)>,
    pub topics: Vec<NewTopic>,
    pub degradation: Degradation,
    /// The ID of the node that the degradation affects.
    pub degraded: i32,
}

impl Placement {
    /// Generates the placement of a seed.
    #[must_use]
    pub fn generate(seed: u64, storage: Storage, mut degradation: Degradation) -> Self {
        let mut rng = Rng::new(seed, "placement");
        let topology = Topology {
            controllers: *rng.pick(&[1, 3, 3, 3]),
            brokers: *rng.pick(&[3, 3, 4, 5]),
        };
        let mut plan = quiet_plan(seed, topology);
        plan.directories = *rng.pick(&[1, 2]);
        plan.flush_every_batch = rng.per_mille(150);
        let brokers = Vec::from_iter((0..topology.brokers).map(setup::broker_id));
        let controllers = Vec::from_iter((0..topology.controllers).map(setup::controller_id));
        let racks = *rng.pick(&[0, 2, 3, 3]);
        let mut in_racks = |ids: &[i32]| {
            if racks == 0 {
                return Vec::new();
            }
            Vec::from_iter(ids.iter().map(|id| (*id, format!("rack-{}", rng.below(racks)))))
        };
        plan.racks = in_racks(&brokers);
        let controller_racks = in_racks(&controllers);
        let mut topics =
            Vec::from_iter((0..LOCAL_TOPICS).map(|index| local_topic(index, &brokers, &mut rng)));
        if storage == Storage::DisksAndObjectStore {
            let mut tiering = TieringPlan::generate(seed);
            tiering.diskless = Some(DisklessPlan::generate(seed).with_classic_topic());
            tiering.failed_per_mille = 0;
            tiering.segment_bytes = plan.segment_bytes;
            plan.tiering = Some(tiering);
            topics.extend(store_topics(&brokers, &mut rng));
        }
        let degraded = match degradation {
            Degradation::ControllerDown => *rng.pick(&controllers),
            _ => *rng.pick(&brokers),
        };
        if degradation == Degradation::ControllerDown && controllers.len() == 1 {
            degradation = Degradation::None;
        }
        Self {
            plan,
            controller_racks,
            topics,
            degradation,
            degraded,
        }
    }
}

fn quiet_plan(seed: u64, topology: Topology) -> Plan {
    let limits = Constraints {
        topology: Some(topology),
        ..Constraints::from_features(&[])
    };
    Plan {
        topics: Vec::new(),
        idempotent: 0,
        non_idempotent: 0,
        consumers: 0,
        faults: Vec::new(),
        // A segment that is closed gets synced.
        segment_bytes: 1 << 20,
        lag_max: Duration::from_secs(1),
        session_timeout: Duration::from_secs(3),
        heartbeat_interval: Duration::from_millis(500),
        link_profile: LinkProfile::RELIABLE,
        refused_per_mille: 0,
        // Nothing heals.
        safety: Duration::from_hours(1),
        ..Plan::generate(seed, &limits)
    }
}

fn local_topic(index: usize, brokers: &[i32], rng: &mut Rng) -> NewTopic {
    let mut configs = vec![(MIN_ISR, *rng.pick(&["1", "1", "2", "2", "3"]))];
    if rng.per_mille(300) {
        configs.push((FLUSH_MESSAGES, "1"));
    }
    if rng.per_mille(300) {
        configs.push(("unclean.leader.election.enable", "true"));
    }
    let factor = *rng.pick(&[1, 2, 2, 3, 3, 4]);
    NewTopic {
        assignments: assignments(brokers, factor, rng),
        ..new_topic(&format!("local-{index}"), &configs)
    }
}

fn store_topics(brokers: &[i32], rng: &mut Rng) -> [NewTopic; 2] {
    let factor = *rng.pick(&[1, 2]);
    let diskless = NewTopic {
        partitions: Some(PARTITIONS),
        replication_factor: Some(1),
        ..new_topic("topic-0", &[("diskless.enable", "true")])
    };
    let tiered = NewTopic {
        assignments: assignments(brokers, factor, rng),
        ..new_topic("topic-1", &[("remote.storage.enable", "true")])
    };
    [diskless, tiered]
}

fn new_topic(name: &str, configs: &[(&str, &str)]) -> NewTopic {
    let config = |(key, value): &(&str, &str)| ((*key).to_owned(), Some((*value).to_owned()));
    NewTopic {
        name: name.to_owned(),
        configs: configs.iter().map(config).collect(),
        ..NewTopic::default()
    }
}

/// Places replicas without regard to racks.
fn assignments(brokers: &[i32], factor: usize, rng: &mut Rng) -> Vec<ReplicaAssignment> {
    let assignment = |partition| {
        let mut replicas = Vec::from_iter(brokers.iter().copied().map(BrokerId));
        replicas.sort_by_cached_key(|_| rng.next_u64());
        replicas.truncate(factor);
        ReplicaAssignment { partition, replicas }
    };
    (0..PARTITIONS).map(assignment).collect()
}
