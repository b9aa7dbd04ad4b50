//! Causes one failure in a placement, and observes what stops and which acknowledged records are lost.
//!
//! This module must not predict, so that it can test a prediction.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use controller_core::command::{
    AlterConfigs, AlterPartitionReassignments, Command, ConfigAlteration, ConfigChange, ConfigOperation,
    CreateTopics, ElectLeaders, ElectionType, NewTopic, Reassignment,
};
use host::Disk;
use ids::meta_properties::MetaProperties;
use ids::{BrokerId, DirectoryId, PartitionId};
use metadata::image::Image;
use metadata::record::ConfigResource;

use super::World;
use super::probe::Records;
use crate::message::NodeId;
use crate::plan::{Degradation, Placement};
use crate::setup::{IDLE_INTERVAL, MIN_ISR};
use crate::watch::log_lines;

const NEVER: Duration = Duration::from_hours(1);
/// Enough to fence a broker, to shrink the ISRs, and to elect leaders.
const SETTLE_TIME: Duration = Duration::from_secs(6);
const WRITE_INTERVAL: Duration = Duration::from_millis(700);
const ATTEMPTS_MAX: usize = 30;

/// What a cluster does for its clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    pub readable: BTreeSet<PartitionId>,
    pub writable: BTreeSet<PartitionId>,
    /// True if the controllers commit metadata.
    pub has_quorum: bool,
}

/// A running placement.
pub struct Experiment {
    world: World,
    acknowledged: Records,
    /// The nodes that [`Self::stop`] has stopped.
    stopped: Vec<NodeId>,
}

impl Experiment {
    /// Starts the cluster, writes records, and degrades it.
    #[must_use]
    pub fn start(placement: &Placement) -> Self {
        log_lines::start(false);
        let mut world = World::new(placement.plan.clone());
        // The failures exceed the guarantees that the invariants check, and the probe is the only client.
        world.invariants.clear();
        world.consumers.clear();
        let mut experiment = Self {
            world,
            acknowledged: Records::new(),
            stopped: Vec::new(),
        };
        experiment.create_topics(&placement.topics);
        experiment.degrade(placement.degradation, placement.degraded);
        experiment
    }

    /// Returns the committed metadata.
    #[must_use]
    pub fn image(&self) -> Arc<Image> {
        Arc::clone(&self.world.latest_image)
    }

    /// Returns the ID that a disk of a broker has stored.
    #[must_use]
    pub fn directory_id(&self, broker: i32, disk: usize) -> DirectoryId {
        let file = self.world.disks[&broker][disk].read_file(Path::new("/data/meta.properties"), 4096);
        let properties =
            MetaProperties::parse(&String::from_utf8_lossy(&file.expect("the broker has started")));
        properties
            .ok()
            .and_then(|properties| properties.directory_id)
            .expect("a log directory has an ID")
    }

    /// Lets the cluster settle while it gets writes, and returns what it then serves. The last step is a write.
    pub fn observe(&mut self) -> Service {
        let end = self.world.now + SETTLE_TIME;
        while self.world.now < end {
            self.write();
            self.world.run_for(WRITE_INTERVAL);
        }
        let committed = self.world.latest_image.next_offset;
        self.world.run_for(2 * IDLE_INTERVAL);
        Service {
            has_quorum: committed < self.world.latest_image.next_offset,
            readable: self.world.read_everything().into_keys().collect(),
            writable: self.write(),
        }
    }

    /// Cuts the power of these nodes. Their disks keep only what was synced.
    pub fn stop(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            if !self.world.crash(*node, NEVER) {
                continue;
            }
            self.stopped.push(*node);
            if let NodeId::Broker(id) = node {
                self.world.disks[id]
                    .iter()
                    .for_each(host::SimDisk::crash_and_lose_unsynced);
            }
        }
    }

    /// Makes every operation on a disk fail.
    pub fn break_disk(&mut self, broker: i32, disk: usize) {
        self.world.disks[&broker][disk].set_broken(true);
    }

    /// Starts the stopped nodes of a kind again.
    pub fn restart(&mut self, is_restarted: fn(&NodeId) -> bool) {
        for node in self.stopped.extract_if(.., |node| is_restarted(node)) {
            self.world.start(node);
        }
    }

    /// Saves what can be saved, with unclean elections. Returns the partitions that then lack an acknowledged record.
    pub fn lost_partitions(&mut self) -> BTreeSet<PartitionId> {
        let names = self.await_leaders();
        if !names.is_empty() {
            self.send(Command::ElectLeaders(ElectLeaders {
                kind: ElectionType::Unclean,
                partitions: Some(names),
                timeout_ms: 5000,
            }));
            self.await_leaders();
        }
        self.lower_min_isr();
        let found = self.world.read_everything();
        let is_complete = |id: &PartitionId| {
            found
                .get(id)
                .is_some_and(|values| values.is_superset(&self.acknowledged[id]))
        };
        self.acknowledged
            .keys()
            .copied()
            .filter(|id| !is_complete(id))
            .collect()
    }

    /// Returns the last lines of the trace.
    #[must_use]
    pub fn trace(&self) -> String {
        self.world.trace(60).join("\n")
    }

    /// Waits until every partition has a leader, but at most for the settle time. Returns those that have none.
    fn await_leaders(&mut self) -> Vec<(String, i32)> {
        let end = self.world.now + SETTLE_TIME;
        loop {
            self.world.run_for(WRITE_INTERVAL);
            let image = self.image();
            let is_running = |id: BrokerId| {
                let process = self.world.brokers[&id.0].process.as_ref();
                process.is_some_and(|process| process.epoch() == Some(image.brokers[&id].epoch))
            };
            let leaderless = image
                .partitions()
                .filter(|(_, state)| !state.leader.is_some_and(is_running));
            let names =
                Vec::from_iter(leaderless.map(|(id, _)| (image.topics[&id.topic].name.clone(), id.index.0)));
            if names.is_empty() || end <= self.world.now {
                return names;
            }
        }
    }

    /// Under its minimum ISR, a new leader has the last records but does not advance its high watermark over them.
    fn lower_min_isr(&mut self) {
        let image = self.image();
        let alteration = |name: &String| ConfigAlteration {
            resource: ConfigResource::Topic(name.clone()),
            change: ConfigChange::Incremental(vec![(
                MIN_ISR.to_owned(),
                ConfigOperation::Set("1".to_owned()),
            )]),
        };
        self.send(Command::AlterConfigs(AlterConfigs {
            controllers: [].into(),
            resources: image.topic_names.keys().map(alteration).collect(),
            validate_only: false,
        }));
        self.world.run_for(SETTLE_TIME / 2);
    }

    fn write(&mut self) -> BTreeSet<PartitionId> {
        let value = format!("{:?}", self.world.now).into_bytes();
        let written = self.world.write_everywhere(&value);
        for id in &written {
            self.acknowledged.entry(*id).or_default().insert(value.clone());
        }
        written
    }

    fn send(&mut self, command: Command) {
        if let Some(active) = self.world.active() {
            self.world.send_command(active, command);
        }
    }

    /// Returns once every partition has acknowledged a record with a full ISR.
    fn create_topics(&mut self, topics: &[NewTopic]) {
        for _ in 0..ATTEMPTS_MAX {
            self.world.run_for(WRITE_INTERVAL);
            let image = self.image();
            let is_missing = |topic: &&NewTopic| image.topic_by_name(&topic.name).is_none();
            let missing = Vec::from_iter(topics.iter().filter(is_missing).cloned());
            if image.brokers.values().filter(|broker| broker.is_active()).count() < self.world.brokers.len() {
                continue;
            }
            if !missing.is_empty() {
                let request = CreateTopics {
                    topics: missing,
                    validate_only: false,
                    timeout_ms: 5000,
                    strict_quota: false,
                    entropy: self.world.rng.next_u128(),
                };
                self.send(Command::CreateTopics(request));
            } else if self.write().len() == image.partitions().count() {
                return;
            }
        }
        panic!("the topics do not accept writes:\n{}", self.trace());
    }

    fn degrade(&mut self, degradation: Degradation, id: i32) {
        match degradation {
            Degradation::None => {}
            Degradation::BrokerDown => _ = self.world.crash(NodeId::Broker(id), NEVER),
            Degradation::ControllerDown => _ = self.world.crash(NodeId::Controller(id), NEVER),
            Degradation::BrokerCutOff => {
                for other in self.world.brokers.keys().filter(|other| **other != id) {
                    self.world
                        .network
                        .block(NodeId::Broker(id), NodeId::Broker(*other));
                    self.world
                        .network
                        .block(NodeId::Broker(*other), NodeId::Broker(id));
                }
                self.move_to(BrokerId(id));
            }
        }
    }

    /// Replaces a replica of the first partition of each topic that is not diskless.
    fn move_to(&mut self, broker: BrokerId) {
        let image = self.image();
        let movable = image.partitions().filter(|(id, state)| {
            id.index.0 == 0 && !image.is_diskless(id.topic) && !state.replicas.contains(&broker)
        });
        let partitions = movable.map(|(id, state)| Reassignment {
            topic: image.topics[&id.topic].name.clone(),
            partition: 0,
            target: Some([&state.replicas[1..], &[broker]].concat()),
        });
        self.send(Command::AlterPartitionReassignments(
            AlterPartitionReassignments {
                partitions: partitions.collect(),
                keep_replication_factor: false,
                timeout_ms: 5000,
            },
        ));
    }
}
