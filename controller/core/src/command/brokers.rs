//! What brokers ask for themselves, and what they are told.

use std::collections::BTreeMap;

use ids::{BrokerEpoch, BrokerId, DirectoryId, IncarnationId, MetadataOffset, PartitionId};
use metadata::image::LogReport;
use metadata::record::{Endpoint, LevelRange};
use metadata::witness_report::WitnessReport;

/// A broker process that wants to take part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterBroker {
    /// Its `node.id`.
    pub broker: BrokerId,
    /// The cluster it believes to be in; `None` when it does not know yet.
    pub cluster_id: Option<String>,
    /// The process.
    pub incarnation: IncarnationId,
    /// Where it can be reached.
    pub endpoints: Vec<Endpoint>,
    /// What it can run with.
    pub features: Vec<(String, LevelRange)>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Its online log directories.
    pub directories: Vec<DirectoryId>,
    /// The epoch in its clean-shutdown mark; `None` after an unclean stop (R1.15).
    pub previous_epoch: Option<BrokerEpoch>,
    /// The processes since that mark that never heard of an epoch, and so have served nothing.
    pub unserved_incarnations: Vec<IncarnationId>,
}

/// A broker's life sign.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    pub broker: BrokerId,
    /// Of which incarnation.
    pub epoch: BrokerEpoch,
    /// Every record below is applied; `None` before the first (R1.11).
    pub applied_end: Option<MetadataOffset>,
    /// It wants to be fenced, or stay so.
    pub want_fence: bool,
    /// It wants to shut down in order.
    pub want_shutdown: bool,
    /// Directories that failed.
    pub offline_directories: Vec<DirectoryId>,
    /// Directories whose disks have no room at present.
    pub full_directories: Vec<DirectoryId>,
    /// Directories that are to get no new replicas; `None` while it does not know its configuration (R1.14).
    pub cordoned_directories: Option<Vec<DirectoryId>>,
    /// Its logs that an unclean election may come to weigh.
    pub log_reports: Vec<(PartitionId, LogReport)>,
    /// What it sees of the brokers that it watches.
    pub witness_reports: Vec<WitnessReport>,
}

/// A broker's standing after a heartbeat (R1.23).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "BrokerHeartbeatReply")]
pub struct HeartbeatReply {
    /// It has applied its own registration.
    pub is_caught_up: bool,
    /// It is fenced.
    pub is_fenced: bool,
    /// It may stop now.
    pub should_shut_down: bool,
}

/// In which of its log directories replicas of a broker lie.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignDirectories {
    pub broker: BrokerId,
    /// Of which incarnation.
    pub epoch: BrokerEpoch,
    /// Where each lies.
    pub replicas: BTreeMap<PartitionId, DirectoryId>,
}
