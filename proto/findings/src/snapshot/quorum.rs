//! The state of the quorum.

use std::collections::BTreeMap;

use serde::Serialize;

use super::balancer::BalancerView;
use super::broker::StallView;
use super::node::{NodeView, Role, SecuritySettings};
use crate::finding::Finding;

/// A follower that has not fetched for this long is unresponsive. This is Kafka's `controller.quorum.fetch.timeout.ms`,
/// within which a live follower fetches several times.
const UNRESPONSIVE_AFTER_MS: i64 = 2_000;

/// The role reported by a controller that is, or believes it is, the leader.
pub const LEADER: &str = "leader";

/// The quorum state, as far as it could be queried.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct QuorumView {
    /// The cluster id, if a controller or the queried broker reported it.
    pub cluster_id: Option<String>,
    pub leader: Option<i32>,
    /// The highest term that any controller reported.
    pub term: Option<u64>,
    /// The current and future voters, sorted by id. Unresponsive controllers with an unknown id come last.
    pub controllers: Vec<ControllerView>,
    /// The controllers that replicate the log but are not meant to vote.
    pub observers: Vec<ControllerView>,
    /// The controllers of other clusters that responded at this cluster's addresses.
    pub foreign: Vec<ForeignController>,
    /// The problems that the controllers report themselves.
    pub warnings: Vec<String>,
    /// The brokers that a controller rejects, sorted by id.
    pub rejected_brokers: Vec<RejectedBroker>,
    /// True if nothing shows which of several clusters is meant.
    #[serde(skip)]
    pub is_ambiguous: bool,
    /// True if a process at a controller's address has rejected this command, which shows that it is running.
    #[serde(skip)]
    pub is_rejected: bool,
    /// The leader's high watermark.
    #[serde(skip)]
    pub committed_end: Option<i64>,
    /// The brokers that get no new replicas.
    #[serde(skip)]
    pub cordoned_brokers: Vec<i32>,
    /// The nodes that hold a restart lease or wait for one.
    pub restarts: Vec<RestartView>,
    pub maintenance_brokers: Vec<i32>,
    /// The moves and repairs that make no progress.
    pub stalls: Vec<StallView>,
    /// `None` until the active controller has made a plan. The status has it as a field of its own.
    #[serde(skip)]
    pub balancer: Option<BalancerView>,
    /// What the controller with the most metadata has, if it says so.
    #[serde(skip)]
    pub metadata: Option<MetadataSummary>,
    /// What the controllers have found by themselves.
    #[serde(skip)]
    pub findings: Vec<Finding>,
}

/// The status of one controller.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ControllerView {
    pub id: Option<i32>,
    /// The address that was queried or reported.
    pub address: Option<String>,
    /// The role (leader, follower, candidate or learner), or the reason why it is unknown.
    pub state: String,
    /// True if the controller responds to this command or, if it was not queried, to its leader.
    pub answers: bool,
    /// True if the controller is catching up to become a voter.
    pub learns: bool,
    /// The end offset of its metadata log.
    pub log_end: Option<i64>,
    /// The number of records by which it trails the leader.
    pub lag: Option<i64>,
    /// The reason, if the controller is read-only.
    pub quarantine: Option<String>,
    /// The earliest expiry time of its certificates in ms since 1970, if it was queried and has any.
    pub certificate_ends_ms: Option<i64>,
    /// The release that it runs, if it was queried and reports it.
    pub release: Option<String>,
    /// `None` unless it was queried and reports them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub security_settings: Option<SecuritySettings>,
    /// True if it responds to this command, but not to the leader.
    pub isolated: bool,
    /// True if it is a voter that runs without the data that it voted with.
    pub lost_data: bool,
    /// True if `state` reports that it has never fetched from the current leader.
    #[serde(skip)]
    pub never_fetched: bool,
    /// `None` unless it was queried and reports it.
    #[serde(skip)]
    pub node: Option<NodeView>,
    /// The highest level of each feature that it supports. Empty unless it was queried.
    #[serde(skip)]
    pub supported_features: BTreeMap<String, i16>,
}

/// A broker that may not follow the metadata.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RejectedBroker {
    pub id: i32,
    /// The controller's reason, which includes the next step.
    pub reason: String,
}

/// A controller of another cluster, at an address where one of this cluster is expected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ForeignController {
    pub id: i32,
    pub address: String,
    pub cluster_id: String,
    pub founding_id: Option<String>,
    /// True if it has this cluster's ID, and differs only in its history.
    pub same_cluster_id: bool,
    /// `None` if its release does not report it.
    pub metadata: Option<MetadataSummary>,
}

impl ForeignController {
    /// Returns a sentence that names the controller and its cluster.
    pub fn problem(&self) -> String {
        let Self { id, address, .. } = self;
        let cluster = if self.same_cluster_id {
            ", which was bootstrapped separately with the same cluster ID".to_owned()
        } else {
            format!(", with the ID {}", self.cluster_id)
        };
        format!("controller {id} at {address} belongs to another cluster{cluster}")
    }
}

/// The evidence of which of two histories is the one that users need.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MetadataSummary {
    /// The topics that are not internal.
    pub topics: u32,
    /// The number of records. Controllers write some while they are idle, so it grows with the age.
    pub end_offset: i64,
}

/// A node that holds a restart lease or waits for one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RestartView {
    pub role: Role,
    pub id: i32,
    pub waiting: bool,
    /// The purpose of the lease, or the reason for the wait.
    pub reason: String,
}

impl QuorumView {
    /// Returns the voters whose IDs are known, without those that are still catching up.
    pub fn voters(&self) -> impl Iterator<Item = &ControllerView> {
        self.controllers
            .iter()
            .filter(|voter| voter.id.is_some() && !voter.learns)
    }

    /// Returns true if a member has never fetched from the leader: either the member is down or the leader is new.
    pub fn has_never_fetched_member(&self) -> bool {
        self.controllers.iter().any(|member| member.never_fetched)
    }

    /// Returns true if a controller of this cluster responds.
    pub fn any_responded(&self) -> bool {
        self.controllers
            .iter()
            .chain(&self.observers)
            .any(|item| item.answers)
    }

    /// Names the leader. If no controller responds, it is unknown whether there is one.
    pub fn leader_text(&self) -> String {
        match self.leader {
            Some(leader) => format!("controller {leader} leads"),
            None if self.any_responded() => "no controller leads".to_owned(),
            None if !self.foreign.is_empty() => "no controller of this cluster answers".to_owned(),
            None if self.controllers.is_empty() => "no controller leads".to_owned(),
            None => "no controller answers".to_owned(),
        }
    }
}

impl ControllerView {
    /// Returns true if the controller is unreachable, or of no use to the quorum although it responds.
    pub const fn is_failed(&self) -> bool {
        !self.answers || self.isolated || self.lost_data
    }

    /// Returns its id, or its address if the id is unknown.
    pub fn name(&self) -> String {
        let name = self.id.map(|id| id.to_string()).or_else(|| self.address.clone());
        name.unwrap_or_else(|| "(id unknown)".to_owned())
    }
}

/// Describes how long a member has not fetched, or returns `None` if it fetched recently.
pub fn unresponsive_state(ago_ms: Option<i64>) -> Option<String> {
    match ago_ms {
        None => Some("unresponsive since the leader was elected".to_owned()),
        Some(ago) if ago >= UNRESPONSIVE_AFTER_MS => Some(format!("unresponsive for {} s", ago / 1_000)),
        Some(_) => None,
    }
}
