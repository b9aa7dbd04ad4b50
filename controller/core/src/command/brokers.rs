//! Commands that brokers send on their own behalf, and their replies.

use std::collections::{BTreeMap, BTreeSet};

use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, PartitionEpoch,
    PartitionId,
};
use metadata::image::LogReport;
use metadata::loss::LossReport;
use metadata::record::{Endpoint, LevelRange};
use metadata::witness_report::WitnessReport;

/// A broker's request to join the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterBroker {
    /// The broker's `node.id`.
    pub broker: BrokerId,
    /// The broker's cluster ID, or `None` if it does not know it yet.
    pub cluster_id: Option<String>,
    pub incarnation: IncarnationId,
    pub endpoints: Vec<Endpoint>,
    /// The feature levels that the broker supports.
    pub features: Vec<(String, LevelRange)>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// `min.insync.replicas` in the broker's static configuration; `None` if the broker runs an older release.
    pub static_min_isr: Option<u32>,
    /// The broker is configured for tiered storage.
    pub has_object_store: bool,
    /// `log.dirs.ephemeral`: the broker hosts only diskless partitions.
    pub is_ephemeral: bool,
    /// The broker's online log directories.
    pub directories: Vec<DirectoryId>,
    /// The epoch in the broker's clean shutdown marker; `None` after an unclean shutdown (R1.15).
    pub previous_epoch: Option<BrokerEpoch>,
    /// Incarnations since that marker that never learned an epoch, and so never served requests.
    pub unserved_incarnations: Vec<IncarnationId>,
}

/// A broker heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heartbeat {
    pub broker: BrokerId,
    pub epoch: BrokerEpoch,
    /// The broker has applied every record below this offset; `None` before the first record (R1.11).
    pub applied_end: Option<MetadataOffset>,
    /// The broker wants to be fenced, or to stay fenced.
    pub want_fence: bool,
    /// The broker requests a controlled shutdown.
    pub want_shutdown: bool,
    /// The shutdown must not begin without the restart lease.
    pub wants_restart_lease: bool,
    pub offline_directories: Vec<DirectoryId>,
    /// Directories whose disks are currently full.
    pub full_directories: Vec<DirectoryId>,
    /// Directories that must get no new replicas; `None` until the broker knows its configuration (R1.14).
    pub cordoned_directories: Option<Vec<DirectoryId>>,
    /// The end positions of logs that an unclean election may need to compare.
    pub log_reports: Vec<(PartitionId, LogReport)>,
    /// The replicas that have synced the records that they had in this partition epoch.
    pub synced_replicas: Vec<(PartitionId, PartitionEpoch)>,
    /// The losses that the broker has noticed. The reply confirms that they are recorded.
    pub losses: Vec<(PartitionId, LossReport)>,
    /// The replicas that cannot read some of their records until they are repaired, each with its leader epoch.
    pub damaged_replicas: Vec<(PartitionId, LeaderEpoch)>,
    /// The broker's observations of the brokers that it monitors.
    pub witness_reports: Vec<WitnessReport>,
    /// The replicas that a restart cannot make worse: leaders that have not begun to serve, and followers outside the ISR
    /// that make no progress.
    pub unusable_replicas: BTreeSet<PartitionId>,
}

/// The broker's state after a heartbeat (R1.23).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "BrokerHeartbeatReply")]
pub struct HeartbeatReply {
    /// The broker has applied its own registration record.
    pub is_caught_up: bool,
    pub is_fenced: bool,
    pub should_shut_down: bool,
}

/// A broker's report of the log directories that hold its replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssignDirectories {
    pub broker: BrokerId,
    pub epoch: BrokerEpoch,
    pub replicas: BTreeMap<PartitionId, DirectoryId>,
}
