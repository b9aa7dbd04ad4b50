//! The balancer's settings, and the moves that it owns, as the metadata stores them. The controller decides what moves.

use std::time::Duration;

use ids::{BrokerId, DirectoryId};

/// The actor that the log records with the balancer's changes.
pub const ACTOR: &str = "balancer";

/// The start of the balancer's keys.
pub const KEY_PREFIX: &str = "balancer.";

/// The topic key for the rack in which the balancer keeps the leaders of a classic topic.
pub const PREFERRED_LEADER_RACK: &str = "preferred.leader.rack";

/// A reason to move a replica or a leader, most important first. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Goal {
    Repair = 1,
    RackSpread = 2,
    DiskUsage = 3,
    NewBroker = 4,
    LeaderRack = 5,
    Traffic = 6,
    /// Even bytes and replica counts.
    Storage = 7,
}

impl Goal {
    /// All goals.
    pub const ALL: [Self; 7] = [
        Self::Repair,
        Self::RackSpread,
        Self::DiskUsage,
        Self::NewBroker,
        Self::LeaderRack,
        Self::Traffic,
        Self::Storage,
    ];

    /// Returns the name in reports and metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Repair => "repair",
            Self::RackSpread => "rack-spread",
            Self::DiskUsage => "disk-usage",
            Self::NewBroker => "new-broker",
            Self::LeaderRack => "leader-rack",
            Self::Traffic => "traffic",
            Self::Storage => "storage",
        }
    }

    /// Returns the purpose of a move between two brokers, as a phrase that starts with "to".
    #[must_use]
    pub fn reason(self, from: BrokerId, to: BrokerId) -> String {
        match self {
            Self::Repair => format!("to replace broker {from}, which has stayed down"),
            Self::RackSpread => "to spread the replicas over more racks".to_owned(),
            Self::DiskUsage => format!("to free disk space on broker {from}"),
            Self::NewBroker => format!("to give broker {to} its share of the replicas"),
            Self::LeaderRack => format!("to lead from the topic's {PREFERRED_LEADER_RACK}"),
            Self::Traffic => "to even out the brokers' traffic".to_owned(),
            Self::Storage => "to even out the brokers' bytes and replicas".to_owned(),
        }
    }
}

/// A copy of one replica that the balancer has started. Replay removes it when the partition's replicas change again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BalancerMove {
    pub goal: Goal,
    pub from: BrokerId,
    pub to: BrokerId,
    /// The log directory on `to`.
    pub directory: DirectoryId,
    /// The bytes per second that all of the balancer's moves share on one broker.
    pub throttle: u64,
}

impl BalancerMove {
    /// Returns true for a move between the log directories of one broker, which needs no reassignment.
    #[must_use]
    pub fn is_local(&self) -> bool {
        self.from == self.to
    }

    /// Names where the replica goes.
    pub fn target(&self) -> String {
        if self.is_local() {
            "another log directory".to_owned()
        } else {
            format!("broker {}", self.to)
        }
    }
}

/// `balancer.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BalancerMode {
    Off,
    Advise,
    Repair,
    Full,
}

impl BalancerMode {
    /// All modes.
    pub const ALL: [Self; 4] = [Self::Off, Self::Advise, Self::Repair, Self::Full];

    /// Returns the config value.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::Advise => "advise",
            Self::Repair => "repair",
            Self::Full => "full",
        }
    }

    /// Returns true if this mode starts the moves of a goal.
    #[must_use]
    pub fn acts_on(self, goal: Goal) -> bool {
        match self {
            Self::Off | Self::Advise => false,
            Self::Repair => goal <= Goal::RackSpread,
            Self::Full => true,
        }
    }
}

/// The effective values of the `balancer.` keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BalancerSettings {
    pub mode: BalancerMode,
    pub interval: Duration,
    pub repair_delay: Duration,
    pub missing_percent_max: u64,
    pub disk_limit_percent: u64,
    pub imbalance_percent: u64,
    pub imbalance_bytes_min: u64,
    /// Bytes per second.
    pub imbalance_traffic_min: u64,
    pub moves_max: u64,
    /// Bytes per second.
    pub throttle: u64,
}
