//! A broker, and what it reports.

use std::collections::{BTreeMap, BTreeSet};

use ids::PartitionId;
use serde::Serialize;
use text::amounts::{format_bytes, pluralize};

use super::node::{NodeView, SecuritySettings};
use crate::finding::Finding;
use crate::step::Step;

/// One broker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct BrokerView {
    pub id: i32,
    /// The host:port that clients connect to.
    pub endpoint: String,
    pub rack: Option<String>,
    /// True if the broker is registered but fenced.
    pub fenced: bool,
    /// True if the broker responds at its endpoint; `None` if it was not probed.
    pub answers: Option<bool>,
    /// The release that it runs, if it was probed and reports it.
    pub release: Option<String>,
    /// True if it is known to get no new replicas.
    pub cordoned: bool,
    /// The evidence, if it was probed and does not follow the controllers although it is unfenced.
    pub not_following: Option<String>,
    /// The reason, if it was probed and reports that clients cannot authenticate or other brokers cannot connect.
    pub security_problem: Option<String>,
    /// Why its audit events are delayed, if it was probed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub audit_problem: Option<String>,
    /// `None` unless it was probed and reports them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub security_settings: Option<SecuritySettings>,
    /// The settings of internal topics that it cannot repair, if it was probed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub internal_topic_problems: Vec<String>,
    /// What it reports about tiered storage, if it was probed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tiering_problems: Vec<TieringProblem>,
    /// What it reports about mirrors, if it was probed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mirror_problems: Vec<MirrorProblem>,
    /// The records of internal topics that it cannot load, if it was probed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub coordinator_problems: Vec<CoordinatorProblem>,
    /// What it reports about its schema registry, if it was probed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub schema_registry_problems: Vec<String>,
    /// The topics whose retention is paused, if it was probed and reports a pause.
    #[serde(skip)]
    pub paused_topics: Option<Vec<String>>,
    /// What it leads and cannot serve, if it was probed. It lists only the first thousands of `outage_count`.
    pub outages: Vec<OutageView>,
    pub outage_count: u32,
    /// The kinds of attempts that fail at its listeners through the cluster's fault, if it was probed.
    pub client_failures: Vec<ClientFailureView>,
    /// Those that may be the fault of the clients.
    pub client_errors: Vec<ClientFailureView>,
    /// Its own work that makes no progress, if it was probed.
    pub stalls: Vec<StallView>,
    /// What other brokers cannot rely on it for, if it was probed.
    pub shortfall: Option<String>,
    /// The replicas for which its restart makes nothing worse, if it was probed.
    #[serde(skip)]
    pub unusable_replicas: BTreeSet<PartitionId>,
    /// The first thousands of the `loss_count` unacknowledged losses in its metadata, if it was probed.
    #[serde(skip)]
    pub losses: Vec<LossView>,
    #[serde(skip)]
    pub loss_count: u32,
    /// The producers that it reports as slow, if it was probed.
    #[serde(skip)]
    pub slow_producers: Vec<SlowProducer>,
    /// `None` unless it was probed and reports it.
    #[serde(skip)]
    pub node: Option<NodeView>,
    /// The finalised level of each feature, and the highest that it supports. Empty unless it was probed.
    #[serde(skip)]
    pub finalised_features: BTreeMap<String, i16>,
    #[serde(skip)]
    pub supported_features: BTreeMap<String, i16>,
    /// What it has found by itself, if it was probed.
    #[serde(skip)]
    pub findings: Vec<Finding>,
}

/// A log directory of a broker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct LogDirView {
    pub broker: i32,
    pub path: String,
    /// The error, if the directory is offline.
    pub offline: Option<String>,
    /// Free disk space in bytes, if reported.
    pub usable_bytes: Option<u64>,
    /// Disk capacity in bytes, if reported.
    pub total_bytes: Option<u64>,
    /// True if the directory gets no new replicas.
    pub cordoned: bool,
    /// The logs in this directory that cannot be compacted.
    pub uncleanable: Vec<UncleanableLog>,
    /// The partitions with a usable log in this directory.
    #[serde(skip)]
    pub logs: BTreeSet<(String, i32)>,
}

/// A log whose last compaction pass failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UncleanableLog {
    pub topic: String,
    pub partition: i32,
    /// The error and its remedy.
    pub why: String,
}

impl LogDirView {
    /// Formats the free space, or `offline`.
    pub fn space_text(&self) -> String {
        match (&self.offline, self.usable_bytes, self.total_bytes) {
            (Some(_), ..) => "offline".to_owned(),
            (None, Some(usable), Some(total)) => {
                format!("{} of {}", format_bytes(usable), format_bytes(total))
            }
            _ => "-".to_owned(),
        }
    }
}

/// The partitions that a broker leads but cannot serve.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OfflineLogs {
    pub broker: i32,
    /// Partition names in the form `topic-number`.
    pub partitions: BTreeSet<String>,
}

/// A reason why a mirror does not follow its source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MirrorProblem {
    pub mirror: String,
    /// The topic and the index. `None` if the problem is not that of one partition.
    pub partition: Option<(String, i32)>,
    pub cause: String,
    pub next: String,
    /// The alternatives in `next`.
    #[serde(skip)]
    pub steps: Vec<Step>,
}

/// A record of an internal topic that its coordinator cannot load.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CoordinatorProblem {
    /// As TOPIC-NUMBER.
    pub partition: String,
    pub offset: i64,
    /// The group or transactional ID that is unavailable. `None` if the whole partition is.
    pub owner: Option<String>,
    pub cause: String,
    pub next: String,
}

/// A reason why tiered storage does not work on a broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TieringProblem {
    /// As TOPIC-NUMBER. `None` if all tiered partitions of the broker are affected.
    pub partition: Option<String>,
    pub cause: String,
    pub next: String,
}

/// A partition, coordinator or share partition that its leader has been unable to serve for some seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OutageView {
    /// `partition`, `coordinator` or `share-partition`.
    pub kind: String,
    pub topic: String,
    pub partition: i32,
    /// The group of a share partition.
    pub group: Option<String>,
    pub duration_ms: u64,
    pub last_error: String,
    /// The leader has not begun to serve, so the broker is not ready.
    pub is_unstarted: bool,
}

impl OutageView {
    /// Returns the partition as TOPIC-NUMBER.
    pub fn partition_name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }
}

/// A kind of attempt that has failed for some seconds at one listener.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ClientFailureView {
    pub listener: String,
    /// `connection`, `TLS handshake`, `authentication`, `request`, or the name of an API.
    pub attempt: String,
    pub duration_ms: u64,
    pub cause: String,
    pub next: String,
    /// True if the broker also reports a finding for each application that fails in this way.
    #[serde(skip)]
    pub has_findings: bool,
    /// The topic that the cause names.
    #[serde(skip)]
    pub topic: Option<String>,
}

/// A move, a repair or a cleanup that has made no progress for some time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StallView {
    /// Such as "the move of orders-0 to broker 3".
    pub work: String,
    /// The partition that the work belongs to, if any.
    pub topic: Option<String>,
    pub partition: Option<i32>,
    /// The brokers that it involves.
    pub brokers: Vec<i32>,
    /// The time since its last progress.
    pub duration_ms: u64,
    pub cause: String,
    pub next: String,
}

impl StallView {
    /// Returns the work and the cause in one line.
    pub fn describe(&self) -> String {
        format!(
            "{} has been stalled for {} s: {}",
            self.work,
            self.duration_ms / 1000,
            self.cause
        )
    }
}

/// The events that lost or may have lost records of a partition, or metadata.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct LossView {
    /// TOPIC-NUMBER, or `metadata`.
    pub name: String,
    /// The time and the description of the latest event.
    pub time: String,
    pub cause: String,
    pub events: u32,
    /// The committed records that are known to be lost. Further ones may be.
    pub records_lost_at_least: u64,
    /// The range that contains those records, if it is known.
    pub first_offset: Option<i64>,
    pub last_offset: Option<i64>,
}

impl LossView {
    /// Returns the loss in one line.
    pub fn describe(&self) -> String {
        let amount = match self.records_lost_at_least {
            0 => "may have lost records".to_owned(),
            count => format!("has lost at least {}", pluralize(count, "committed record")),
        };
        let earlier = match self.events.saturating_sub(1) {
            0 => String::new(),
            count => format!(", after {}", pluralize(count, "earlier such event")),
        };
        let offsets = match self.first_offset.zip(self.last_offset) {
            Some((first, last)) => format!("; the loss is within offsets {first} to {last}"),
            None => String::new(),
        };
        format!(
            "{} {amount}: at {}, {}{earlier}{offsets}",
            self.name, self.time, self.cause
        )
    }
}

/// A producer that keeps waiting at its limit of requests in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct SlowProducer {
    #[serde(skip)]
    pub client_id: String,
    #[serde(skip)]
    pub host: String,
    pub topic: String,
    /// The size of a recent batch.
    pub batch_bytes: u32,
}

impl SlowProducer {
    /// Returns the cause and the settings that help.
    pub fn advice(&self) -> String {
        format!(
            "producer {} on {} is slow on the diskless topic {}: it sends five requests with batches of {} and then waits \
             for the object store; set batch.size=262144 or more and linger.ms=100, or for librdkafka \
             enable.idempotence=false",
            self.client_id,
            self.host,
            self.topic,
            format_bytes(self.batch_bytes.into()),
        )
    }
}
