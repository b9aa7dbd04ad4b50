//! A cluster with one topic, whose balancer plans every second.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use controller_core::balancer::BalancerStatus;
use controller_core::command::*;
use controller_core::liveness::StreamEnd;
use ids::{BrokerId, Offset, PartitionId};
use metadata::image::Partition;
use metadata::load_report::{ByteRates, CopyFailure, DiskLoad, LoadReport, LogLoad};
use metadata::record::{ConfigResource, LeaderRecovery};

use crate::fixture::{Fixture, settings};

/// Each disk holds ten partitions.
const PARTITION_BYTES: u64 = 100;

pub struct Cluster {
    pub fixture: Fixture,
    /// The bytes per second that each partition is written.
    pub write_rate: u64,
    /// If false, the controller keeps the last reports.
    pub sends_reports: bool,
    /// The log end offset of the replicas that are not being added.
    pub log_end: i64,
    /// By partition, the log end offset of a replica that is being added, and its failure. The others stay empty.
    pub added_logs: BTreeMap<i32, (i64, Option<CopyFailure>)>,
    /// By partition, the size of its copy in another log directory.
    pub moved_bytes: BTreeMap<i32, u64>,
}

impl Cluster {
    /// Each letter is the rack of a broker, and `-` is none. Broker IDs start at 1.
    pub fn new(mode: &str, racks: &str, partitions: &[&[i32]]) -> Self {
        let mut fixture = Fixture::new(settings(&[
            ("balancer.mode", mode),
            ("balancer.interval.ms", "1000"),
            ("balancer.repair.delay.ms", "5000"),
        ]));
        for (id, rack) in (1..).map(BrokerId).zip(racks.chars()) {
            let rack = (rack != '-').then(|| rack.to_string());
            let registration = RegisterBroker {
                rack,
                has_object_store: true,
                ..fixture.registration(id)
            };
            fixture.register(registration).unwrap();
            fixture.send_heartbeat(fixture.heartbeat(id)).unwrap();
        }
        let assignments = (0..)
            .zip(partitions)
            .map(|(partition, replicas)| ReplicaAssignment {
                partition,
                replicas: ids(replicas),
            });
        let topics = vec![NewTopic {
            name: "orders".to_owned(),
            assignments: assignments.collect(),
            ..NewTopic::default()
        }];
        fixture
            .call(Command::CreateTopics(CreateTopics {
                topics,
                validate_only: false,
                timeout_ms: 1000,
                strict_quota: false,
                entropy: 7,
            }))
            .unwrap();
        Self {
            fixture,
            write_rate: 0,
            sends_reports: true,
            log_end: 1,
            added_logs: BTreeMap::new(),
            moved_bytes: BTreeMap::new(),
        }
    }

    pub fn run(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.begin_round();
            self.fixture.finish_round();
        }
    }

    pub fn begin_round(&mut self) {
        self.fixture.advance(Duration::from_millis(50));
        for id in self.fixture.brokers.clone().into_keys() {
            if self.sends_reports && self.fixture.brokers[&id].sends_heartbeats {
                self.fixture.send(Command::ReportLoad(Arc::new(self.report(id))));
            }
        }
        self.fixture.advance(Duration::from_millis(950));
    }

    pub fn stop(&mut self, broker: i32) {
        self.fixture
            .brokers
            .get_mut(&BrokerId(broker))
            .unwrap()
            .sends_heartbeats = false;
        self.fixture.close(BrokerId(broker), StreamEnd::Goodbye);
    }

    /// Returns true if the controller accepts the value.
    pub fn set_on(&mut self, resource: ConfigResource, key: &str, value: &str) -> bool {
        let change =
            ConfigChange::Incremental(vec![(key.to_owned(), ConfigOperation::Set(value.to_owned()))]);
        let command = AlterConfigs {
            resources: vec![ConfigAlteration { resource, change }],
            validate_only: false,
            controllers: Default::default(),
        };
        self.fixture.call(Command::AlterConfigs(command)) == Ok(Reply::ConfigsAltered(vec![None]))
    }

    pub fn set(&mut self, key: &str, value: &str) {
        assert!(self.set_on(ConfigResource::ClusterDefault, key, value));
    }

    pub fn reassign(&mut self, partition: i32, target: Option<&[i32]>) {
        assert_eq!(
            self.try_reassign(partition, target),
            Reply::Reassigned(vec![None])
        );
    }

    pub fn try_reassign(&mut self, partition: i32, target: Option<&[i32]>) -> Reply {
        let partitions = vec![Reassignment {
            topic: "orders".to_owned(),
            partition,
            target: target.map(ids),
        }];
        let command = AlterPartitionReassignments {
            partitions,
            keep_replication_factor: false,
            timeout_ms: 1000,
        };
        self.fixture
            .call(Command::AlterPartitionReassignments(command))
            .unwrap()
    }

    /// Lets a broker join the ISR of all its partitions.
    pub fn catch_up(&mut self, broker: i32) {
        let broker = BrokerId(broker);
        for (partition, state) in self.fixture.image().clone().partitions() {
            if state.replicas.contains(&broker) && !state.isr.contains(&broker) {
                self.expand_isr(partition, state, broker);
            }
        }
        self.fixture.report_syncs();
    }

    pub fn replicas(&self, partition: usize) -> Vec<i32> {
        let (_, state) = self.fixture.image().partitions().nth(partition).unwrap();
        state.replicas.iter().map(|id| id.0).collect()
    }

    pub fn led_by(&self, broker: i32) -> usize {
        self.fixture.image().lookup().led_by(BrokerId(broker)).count()
    }

    /// Returns the source and the target of each move in the metadata.
    pub fn moves(&self) -> Vec<(i32, i32)> {
        self.fixture
            .image()
            .balancer_moves
            .values()
            .map(|running| (running.from.0, running.to.0))
            .collect()
    }

    pub fn status(&self) -> Arc<BalancerStatus> {
        self.fixture.driver.balancer_status().unwrap()
    }

    /// Returns each stall as one line.
    pub fn stalls(&self) -> Vec<String> {
        let status = self.status();
        let stalls = status.stalls.iter();
        stalls
            .map(|stall| format!("{}: {}; {}", stall.work, stall.cause, stall.next_step))
            .collect()
    }

    /// Asserts that a stall has this text.
    #[track_caller]
    pub fn assert_stall(&self, text: &str) {
        let stalls = self.stalls();
        assert!(stalls.iter().any(|stall| stall.contains(text)), "{stalls:?}");
    }

    pub fn set_on_topic(&mut self, key: &str, value: &str) {
        assert!(self.set_on(ConfigResource::Topic("orders".to_owned()), key, value));
    }

    pub fn grow(&mut self, count: i32) {
        let topics = vec![NewPartitions {
            name: "orders".to_owned(),
            count,
            assignments: None,
        }];
        let command = CreatePartitions {
            topics,
            validate_only: false,
            timeout_ms: 1000,
            strict_quota: false,
            entropy: 7,
        };
        self.fixture.call(Command::CreatePartitions(command)).unwrap();
    }

    /// Asserts that nothing moves, and that the status gives this reason.
    #[track_caller]
    pub fn assert_waits(&self, reason: &str) {
        let status = format!("{:?}", self.status());
        assert!(self.moves().is_empty() && status.contains(reason), "{status}");
    }

    fn expand_isr(&mut self, partition: PartitionId, state: &Partition, joining: BrokerId) {
        let isr = state.isr.iter().chain([&joining]).map(|id| IsrMember {
            broker: *id,
            epoch: None,
        });
        let entry = AlterPartitionEntry {
            partition,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.epoch,
            isr: isr.collect(),
            recovery: LeaderRecovery::Recovered,
        };
        let broker = state.leader.unwrap();
        let epoch = self.fixture.brokers[&broker].epoch;
        self.fixture
            .call(Command::AlterPartition(AlterPartition {
                broker,
                epoch,
                partitions: vec![entry],
            }))
            .unwrap();
    }

    fn report(&self, broker: BrokerId) -> LoadReport {
        let process = &self.fixture.brokers[&broker];
        let directory = process.directories[0];
        let mut logs = BTreeMap::new();
        for (id, state) in self.fixture.image().partitions() {
            let log = if state.adding_replicas.contains(&broker) {
                self.added_logs.get(&id.index.0).copied()
            } else {
                state.replicas.contains(&broker).then_some((self.log_end, None))
            };
            if let Some((log_end, copy_failure)) = log {
                let moved_bytes = self.moved_bytes.get(&id.index.0).copied();
                let rates = (state.leader == Some(broker)).then_some(ByteRates {
                    produced: self.write_rate,
                    consumed: 0,
                });
                logs.insert(
                    id,
                    LogLoad {
                        directory,
                        size_bytes: PARTITION_BYTES,
                        log_end: Offset(log_end),
                        rates,
                        is_moving: moved_bytes.is_some(),
                        is_move_abandoned: false,
                        moved_bytes,
                        copy_failure,
                    },
                );
            }
        }
        let disk = DiskLoad {
            directory,
            capacity_bytes: 10 * PARTITION_BYTES,
            used_bytes: logs.len() as u64 * PARTITION_BYTES,
        };
        LoadReport {
            broker,
            epoch: process.epoch,
            disks: vec![disk],
            logs,
        }
    }
}

fn ids(brokers: &[i32]) -> Vec<BrokerId> {
    brokers.iter().copied().map(BrokerId).collect()
}
