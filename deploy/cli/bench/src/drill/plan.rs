//! The faults, targets and goals of each drill.
//!
//! This module must not touch the cluster.

use std::collections::BTreeMap;
use std::fmt;

use clap::ValueEnum;
use cli_nodes::node_control::{FaultKind, broker_node, controller_node};
use metadata::restart::ClusterNode;

/// With fewer controllers, losing any one of them loses the quorum.
pub const QUORUM_MIN: usize = 3;

/// The time to seal and replay a WAL, at the latencies of S3.
const TAKEOVER_GOAL_MS: u64 = 1500;

/// The kind of drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DrillKind {
    /// Kill the active controller with SIGKILL.
    ControllerKill,
    /// Kill a broker with SIGKILL.
    BrokerKill,
    /// Kill a broker, and keep it down until the balancer has replaced all its replicas.
    BrokerLoss,
    /// Kill the active controller and a broker with SIGKILL at the same time.
    NodeLoss,
    /// Pause the active controller and a broker, leaving their connections open.
    Silence,
    /// Shut down a broker gracefully.
    BrokerTerm,
    /// Perform a rolling restart of all controllers and brokers.
    Roll,
}

/// The role of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum DrillRole {
    /// A controller.
    Controller,
    /// A broker.
    Broker,
}

/// The nodes of a cluster and their hosts.
#[derive(Clone, Debug)]
pub struct Topology {
    pub controllers: BTreeMap<i32, String>,
    pub brokers: BTreeMap<i32, String>,
    pub active: i32,
}

/// One fault on one or two nodes, which is measured and then undone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrillStep {
    pub fault: FaultKind,
    pub controller: Option<i32>,
    pub broker: Option<i32>,
    /// The active controller to kill, and wait to be replaced, before the fault.
    pub replaced: Option<i32>,
    /// The broker stays down until it has no replicas.
    pub awaits_repair: bool,
}

/// A drill and its options.
#[derive(Clone, Copy, Debug)]
pub struct Drill {
    pub kind: DrillKind,
    pub broker: Option<i32>,
    pub after_failover: bool,
    pub only: Option<DrillRole>,
}

impl Drill {
    /// Returns an error message if the options are invalid or do not suit the cluster.
    pub fn validate(self, topology: &Topology) -> Option<String> {
        let is_named = self.broker.is_some()
            && (self.kind == DrillKind::Roll || self.steps(topology, 0)[0].broker.is_none());
        let needs_successor = self.after_failover || self.only == Some(DrillRole::Controller);
        let reason = if self.after_failover && self.kind != DrillKind::BrokerKill {
            "--after-failover applies only to broker-kill".to_owned()
        } else if self.only.is_some() && self.kind != DrillKind::Silence {
            "--only applies only to silence".to_owned()
        } else if is_named {
            format!("--broker: {self} does not target a single broker")
        } else if let Some(id) = self.broker.filter(|id| !topology.brokers.contains_key(id)) {
            format!("--broker: there is no broker {id}; run `millrace status` to list the brokers")
        } else if self.kind == DrillKind::BrokerLoss && topology.brokers.len() < 4 {
            "broker-loss needs a fourth broker, to which the balancer can copy".to_owned()
        } else if needs_successor && topology.controllers.len() < QUORUM_MIN {
            format!("{self} needs {QUORUM_MIN} controllers, so that another can take over")
        } else {
            return None;
        };
        Some(reason)
    }

    /// Returns the steps of a round. Rounds are numbered from 0.
    pub fn steps(self, topology: &Topology, round: usize) -> Vec<DrillStep> {
        let step = |fault, controller, broker| DrillStep {
            fault,
            controller,
            broker,
            replaced: None,
            awaits_repair: false,
        };
        let active = Some(topology.active);
        let round_robin = topology.brokers.keys().cycle().nth(round).copied();
        let single = self.broker.or(round_robin);
        let colocated = self.broker.or(topology.colocated_broker());
        vec![match self.kind {
            DrillKind::ControllerKill => step(FaultKind::Kill, active, None),
            DrillKind::BrokerKill => DrillStep {
                replaced: if self.after_failover { active } else { None },
                ..step(FaultKind::Kill, None, single)
            },
            DrillKind::BrokerLoss => DrillStep {
                awaits_repair: true,
                ..step(FaultKind::Kill, None, single)
            },
            DrillKind::NodeLoss => step(FaultKind::Kill, active, colocated),
            DrillKind::Silence if self.only == Some(DrillRole::Controller) => {
                step(FaultKind::Pause, active, None)
            }
            // No controller could fence the broker while one that the quorum needs is paused.
            DrillKind::Silence if self.only.is_some() || topology.controllers.len() < QUORUM_MIN => {
                step(FaultKind::Pause, None, single)
            }
            DrillKind::Silence => step(FaultKind::Pause, active, colocated),
            DrillKind::BrokerTerm => step(FaultKind::Term, None, single),
            DrillKind::Roll => {
                let followers = topology
                    .controllers
                    .keys()
                    .copied()
                    .filter(|id| *id != topology.active);
                let controllers = followers
                    .chain(active)
                    .map(|id| step(FaultKind::Term, Some(id), None));
                let brokers = topology
                    .brokers
                    .keys()
                    .map(|id| step(FaultKind::Term, None, Some(*id)));
                return controllers.chain(brokers).collect();
            }
        }]
    }

    /// Returns the goal for a diskless topic, whose new leader first reads from the object store.
    pub fn diskless_goal_ms(self) -> Option<u64> {
        self.goal_ms().map(|goal| goal + TAKEOVER_GOAL_MS)
    }

    /// Returns Millrace's goal for the longest gap between acknowledgements, in ms.
    pub fn goal_ms(self) -> Option<u64> {
        match self.kind {
            DrillKind::BrokerKill | DrillKind::BrokerLoss => Some(1500),
            DrillKind::NodeLoss => Some(2000),
            DrillKind::Silence => Some(3000),
            DrillKind::ControllerKill | DrillKind::BrokerTerm | DrillKind::Roll => None,
        }
    }
}

impl Topology {
    /// Returns a broker on the active controller's host. If the hosts do not identify one, picks the broker at the same
    /// list position.
    fn colocated_broker(&self) -> Option<i32> {
        let host = self.controllers.get(&self.active);
        let present: Vec<i32> = self
            .brokers
            .iter()
            .filter(|(_, on)| Some(*on) == host)
            .map(|(id, _)| *id)
            .collect();
        let index = self.controllers.keys().position(|id| *id == self.active)?;
        if present.is_empty() {
            self.brokers.keys().cycle().nth(index).copied()
        } else {
            Some(present[index % present.len()])
        }
    }
}

impl DrillStep {
    /// Returns the targeted nodes.
    pub fn nodes(self) -> Vec<ClusterNode> {
        let controller = self.controller.map(controller_node);
        let broker = self.broker.map(broker_node);
        controller.into_iter().chain(broker).collect()
    }
}

impl DrillRole {
    /// Returns the role's name as used on the command line.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Controller => "controller",
            Self::Broker => "broker",
        }
    }
}

/// Formats the drill as on the command line.
impl fmt::Display for Drill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            self.kind
                .to_possible_value()
                .expect("a drill kind must not be hidden")
                .get_name(),
        )?;
        if self.after_failover {
            f.write_str(" --after-failover")?;
        }
        self.only
            .map_or(Ok(()), |role| write!(f, " --only {}", role.as_str()))
    }
}

impl fmt::Display for DrillStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes: Vec<String> = self.nodes().iter().map(ToString::to_string).collect();
        let how = match self.fault {
            FaultKind::Kill if self.awaits_repair => "killed and kept down",
            FaultKind::Kill => "killed",
            FaultKind::Term => "shut down gracefully",
            FaultKind::Pause => "silent",
        };
        write!(f, "{} {how}", nodes.join(" and "))?;
        self.replaced
            .map_or(Ok(()), |id| write!(f, " right after killing controller {id}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_topology(controllers: &[&str], brokers: &[&str]) -> Topology {
        let on = |first: i32, hosts: &[&str]| {
            (first..)
                .zip(hosts.iter().map(|host| (*host).to_owned()))
                .collect()
        };
        Topology {
            controllers: on(101, controllers),
            brokers: on(1, brokers),
            active: 100 + controllers.len().min(2) as i32,
        }
    }

    fn drill(kind: DrillKind) -> Drill {
        Drill {
            kind,
            broker: None,
            after_failover: false,
            only: None,
        }
    }

    fn describe_steps(drill: Drill, topology: &Topology, round: usize) -> Vec<String> {
        drill
            .steps(topology, round)
            .iter()
            .map(ToString::to_string)
            .collect()
    }

    #[test]
    fn node_loss_targets_the_active_controller_and_a_colocated_broker() {
        let loss = drill(DrillKind::NodeLoss);
        assert_eq!(
            describe_steps(loss, &test_topology(&["a", "b", "c"], &["c", "a", "b"]), 0),
            ["controller 102 and broker 3 killed"]
        );
        assert_eq!(
            describe_steps(loss, &test_topology(&["a"; 3], &["a"; 3]), 0),
            ["controller 102 and broker 2 killed"]
        );
        assert_eq!(
            describe_steps(loss, &test_topology(&["a"; 3], &["b"; 3]), 0),
            ["controller 102 and broker 2 killed"]
        );
        let chosen = Drill {
            broker: Some(1),
            ..loss
        };
        assert_eq!(
            describe_steps(chosen, &test_topology(&["a"; 3], &["a"; 3]), 0),
            ["controller 102 and broker 1 killed"]
        );
    }

    #[test]
    fn brokers_rotate_and_roll_restarts_the_active_controller_last() {
        let topology = test_topology(&["a"; 3], &["a"; 3]);
        assert_eq!(
            describe_steps(drill(DrillKind::BrokerKill), &topology, 4),
            ["broker 2 killed"]
        );
        let rolled = drill(DrillKind::Roll)
            .steps(&topology, 0)
            .into_iter()
            .flat_map(DrillStep::nodes);
        assert_eq!(
            rolled.map(|node| node.role_and_id().1).collect::<Vec<_>>(),
            [101, 103, 102, 1, 2, 3]
        );
    }

    #[test]
    fn invalid_drill_options_are_rejected() {
        let single = test_topology(&["a"], &["a"; 3]);
        assert_eq!(
            describe_steps(drill(DrillKind::Silence), &single, 0),
            ["broker 1 silent"]
        );
        for (drill, reason) in [
            (
                Drill {
                    after_failover: true,
                    ..drill(DrillKind::BrokerKill)
                },
                "needs 3 controllers",
            ),
            (
                Drill {
                    after_failover: true,
                    ..drill(DrillKind::Roll)
                },
                "applies only to broker-kill",
            ),
            (
                Drill {
                    only: Some(DrillRole::Broker),
                    ..drill(DrillKind::NodeLoss)
                },
                "applies only to silence",
            ),
            (
                Drill {
                    broker: Some(1),
                    ..drill(DrillKind::ControllerKill)
                },
                "does not target a single broker",
            ),
            (
                Drill {
                    broker: Some(9),
                    ..drill(DrillKind::BrokerTerm)
                },
                "no broker 9",
            ),
        ] {
            assert!(
                drill
                    .validate(&single)
                    .is_some_and(|error| error.contains(reason)),
                "{reason}"
            );
        }
    }
}
