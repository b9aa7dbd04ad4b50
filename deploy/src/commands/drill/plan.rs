//! What each drill does to whom, and what it should cost.
//!
//! Must not: touch the cluster.

use std::collections::BTreeMap;
use std::fmt;

use clap::ValueEnum;

/// With fewer controllers, none can be away without the quorum.
pub const QUORUM_MIN: usize = 3;

/// A drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// SIGKILL for the active controller.
    ControllerKill,
    /// SIGKILL for a broker.
    BrokerKill,
    /// SIGKILL for the active controller and a broker at once.
    NodeLoss,
    /// Both stand still, with their connections open.
    Silence,
    /// A broker is stopped in order.
    BrokerTerm,
    /// Every controller and every broker is restarted in order, one after the other.
    Roll,
}

/// What a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Role {
    /// A controller.
    Controller,
    /// A broker.
    Broker,
}

/// A node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Node {
    pub role: Role,
    pub id: i32,
}

/// What is done to one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blow {
    Kill,
    Term,
    Pause,
}

/// Who is there, each with the machine that it runs on.
#[derive(Clone, Debug)]
pub struct Cast {
    pub controllers: BTreeMap<i32, String>,
    pub brokers: BTreeMap<i32, String>,
    pub active: i32,
}

/// One blow for one or two nodes, which is measured and undone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    pub blow: Blow,
    pub controller: Option<i32>,
    pub broker: Option<i32>,
    /// A controller that is killed and replaced before.
    pub replaced: Option<i32>,
}

/// A drill with what is chosen for it.
#[derive(Clone, Copy, Debug)]
pub struct Drill {
    pub kind: Kind,
    pub broker: Option<i32>,
    pub after_failover: bool,
    pub only: Option<Role>,
}

impl Drill {
    /// Why it cannot be played so, or with these.
    pub fn objection(self, cast: &Cast) -> Option<String> {
        let is_named =
            self.broker.is_some() && (self.kind == Kind::Roll || self.steps(cast, 0)[0].broker.is_none());
        let needs_successor = self.after_failover || self.only == Some(Role::Controller);
        let why = if self.after_failover && self.kind != Kind::BrokerKill {
            "--after-failover belongs to broker-kill".to_owned()
        } else if self.only.is_some() && self.kind != Kind::Silence {
            "--only belongs to silence".to_owned()
        } else if is_named {
            format!("--broker: {self} does not choose a broker")
        } else if let Some(id) = self.broker.filter(|id| !cast.brokers.contains_key(id)) {
            format!("--broker: there is no broker {id}; `millrace status` shows them")
        } else if needs_successor && cast.controllers.len() < QUORUM_MIN {
            format!("{self} needs {QUORUM_MIN} controllers, so that another can take over")
        } else {
            return None;
        };
        Some(why)
    }

    /// The steps of a round; the first round is 0.
    pub fn steps(self, cast: &Cast, round: usize) -> Vec<Step> {
        let step = |blow, controller, broker| Step {
            blow,
            controller,
            broker,
            replaced: None,
        };
        let (active, in_turn) = (Some(cast.active), cast.brokers.keys().cycle().nth(round).copied());
        let (alone, beside) = (self.broker.or(in_turn), self.broker.or(cast.beside_the_active()));
        vec![match self.kind {
            Kind::ControllerKill => step(Blow::Kill, active, None),
            Kind::BrokerKill => Step {
                replaced: active.filter(|_| self.after_failover),
                ..step(Blow::Kill, None, alone)
            },
            Kind::NodeLoss => step(Blow::Kill, active, beside),
            Kind::Silence if self.only == Some(Role::Controller) => step(Blow::Pause, active, None),
            // Nobody could fence the broker while a controller is silent that the quorum needs.
            Kind::Silence if self.only.is_some() || cast.controllers.len() < QUORUM_MIN => {
                step(Blow::Pause, None, alone)
            }
            Kind::Silence => step(Blow::Pause, active, beside),
            Kind::BrokerTerm => step(Blow::Term, None, alone),
            Kind::Roll => {
                let followers = cast.controllers.keys().copied().filter(|id| *id != cast.active);
                let controllers = followers.chain(active).map(|id| step(Blow::Term, Some(id), None));
                let brokers = cast.brokers.keys().map(|id| step(Blow::Term, None, Some(*id)));
                return controllers.chain(brokers).collect();
            }
        }]
    }

    /// The longest time without an acknowledgement that Millrace aims at, in milliseconds.
    pub fn goal_ms(self) -> Option<u64> {
        match self.kind {
            Kind::BrokerKill => Some(1500),
            Kind::NodeLoss => Some(2000),
            Kind::Silence => Some(3000),
            Kind::ControllerKill | Kind::BrokerTerm | Kind::Roll => None,
        }
    }
}

impl Cast {
    /// The broker on the machine of the active controller. Where machines do not tell, the one in the same place of its list.
    fn beside_the_active(&self) -> Option<i32> {
        let machine = self.controllers.get(&self.active);
        let there: Vec<i32> = self
            .brokers
            .iter()
            .filter(|(_, on)| Some(*on) == machine)
            .map(|(id, _)| *id)
            .collect();
        let place = self.controllers.keys().position(|id| *id == self.active)?;
        match there.is_empty() {
            true => self.brokers.keys().cycle().nth(place).copied(),
            false => Some(there[place % there.len()]),
        }
    }
}

impl Step {
    /// Whom it hits.
    pub fn nodes(self) -> Vec<Node> {
        let (controller, broker) = (
            self.controller.map(Node::controller),
            self.broker.map(Node::broker),
        );
        controller.into_iter().chain(broker).collect()
    }
}

impl Node {
    pub const fn controller(id: i32) -> Self {
        Self {
            role: Role::Controller,
            id,
        }
    }

    pub const fn broker(id: i32) -> Self {
        Self {
            role: Role::Broker,
            id,
        }
    }
}

impl Role {
    pub const fn word(self) -> &'static str {
        match self {
            Self::Controller => "controller",
            Self::Broker => "broker",
        }
    }
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.role.word(), self.id)
    }
}

/// As on the command line.
impl fmt::Display for Drill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.to_possible_value().expect("none is hidden").get_name())?;
        if self.after_failover {
            f.write_str(" --after-failover")?;
        }
        self.only
            .map_or(Ok(()), |role| write!(f, " --only {}", role.word()))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes: Vec<String> = self.nodes().iter().map(ToString::to_string).collect();
        let how = match self.blow {
            Blow::Kill => "killed",
            Blow::Term => "stopped in order",
            Blow::Pause => "silent",
        };
        write!(f, "{} {how}", nodes.join(" and "))?;
        self.replaced
            .map_or(Ok(()), |id| write!(f, " just after controller {id}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cast(controllers: &[&str], brokers: &[&str]) -> Cast {
        let on = |first: i32, machines: &[&str]| {
            (first..)
                .zip(machines.iter().map(|it| (*it).to_owned()))
                .collect()
        };
        Cast {
            controllers: on(101, controllers),
            brokers: on(1, brokers),
            active: 100 + controllers.len().min(2) as i32,
        }
    }

    fn drill(kind: Kind) -> Drill {
        Drill {
            kind,
            broker: None,
            after_failover: false,
            only: None,
        }
    }

    fn told(drill: Drill, cast: &Cast, round: usize) -> Vec<String> {
        drill.steps(cast, round).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_host_is_the_active_controller_and_the_broker_on_its_machine() {
        let loss = drill(Kind::NodeLoss);
        assert_eq!(
            told(loss, &cast(&["a", "b", "c"], &["c", "a", "b"]), 0),
            ["controller 102 and broker 3 killed"]
        );
        assert_eq!(
            told(loss, &cast(&["a"; 3], &["a"; 3]), 0),
            ["controller 102 and broker 2 killed"]
        );
        assert_eq!(
            told(loss, &cast(&["a"; 3], &["b"; 3]), 0),
            ["controller 102 and broker 2 killed"]
        );
        let chosen = Drill {
            broker: Some(1),
            ..loss
        };
        assert_eq!(
            told(chosen, &cast(&["a"; 3], &["a"; 3]), 0),
            ["controller 102 and broker 1 killed"]
        );
    }

    #[test]
    fn brokers_take_turns_and_a_roll_takes_the_active_controller_last() {
        let cast = cast(&["a"; 3], &["a"; 3]);
        assert_eq!(told(drill(Kind::BrokerKill), &cast, 4), ["broker 2 killed"]);
        let rolled = drill(Kind::Roll)
            .steps(&cast, 0)
            .into_iter()
            .flat_map(Step::nodes);
        assert_eq!(
            rolled.map(|node| node.id).collect::<Vec<_>>(),
            [101, 103, 102, 1, 2, 3]
        );
    }

    #[test]
    fn what_cannot_be_played_is_said() {
        let single = cast(&["a"], &["a"; 3]);
        assert_eq!(told(drill(Kind::Silence), &single, 0), ["broker 1 silent"]);
        for (drill, why) in [
            (
                Drill {
                    after_failover: true,
                    ..drill(Kind::BrokerKill)
                },
                "needs 3 controllers",
            ),
            (
                Drill {
                    after_failover: true,
                    ..drill(Kind::Roll)
                },
                "belongs to broker-kill",
            ),
            (
                Drill {
                    only: Some(Role::Broker),
                    ..drill(Kind::NodeLoss)
                },
                "belongs to silence",
            ),
            (
                Drill {
                    broker: Some(1),
                    ..drill(Kind::ControllerKill)
                },
                "does not choose",
            ),
            (
                Drill {
                    broker: Some(9),
                    ..drill(Kind::BrokerTerm)
                },
                "no broker 9",
            ),
        ] {
            assert!(
                drill.objection(&single).is_some_and(|it| it.contains(why)),
                "{why}"
            );
        }
    }
}
