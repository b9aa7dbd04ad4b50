//! The state that all services share.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use audit::AuditLog;
use config::NodeConfig;
use controller_core::balancer::BalancerStatus;
use controller_core::command::LeaseDenial;
use grpc::v1;
use host::{Clock, Entropy};
use ids::BrokerId;
use net::SecurityHealth;
use observe::DenialLog;
use parking_lot::Mutex;
use tls::Tls;

use super::inventories::Inventories;
use super::last_backup::LastBackup;
use super::observers::Observers;
use crate::history::History;
use crate::inbox::CommandQueue;
use crate::published::PublishedMetadata;
use crate::quorum::RaftNode;

/// The service in the audit events of requests.
pub const AUDIT_SERVICE: &str = "controller";

/// The resources available to a service.
pub struct ServiceContext {
    /// Newer than those of `config` after a reload.
    pub super_users: net::SuperUsers,
    /// The driver's input queue.
    pub inbox: CommandQueue,
    /// The committed state.
    pub published: Arc<PublishedMetadata>,
    pub history: History,
    pub quorum: Arc<RaftNode>,
    /// The source of seeds for topic IDs and replica placement.
    pub entropy: Arc<dyn Entropy>,
    pub clock: Arc<dyn Clock>,
    /// Identifies this process, so that a tool can tell that it has restarted.
    pub incarnation: ids::IncarnationId,
    /// The reason why replay stopped, if it did.
    pub quarantine: Arc<Mutex<Option<String>>>,
    /// Brokers that show signs of failure.
    pub suspected_brokers: Arc<Mutex<Vec<BrokerId>>>,
    /// The nodes that wait for a restart lease.
    pub lease_waiters: Arc<Mutex<Vec<LeaseDenial>>>,
    /// The balancer's latest round. Only the active controller has one.
    pub balancer: Arc<Mutex<Option<Arc<BalancerStatus>>>>,
    /// `min.insync.replicas` in this controller's static configuration.
    pub static_min_isr: u32,
    /// `restart.lease.isr.margin`.
    pub restart_isr_margin: u32,
    /// The interval of progress events to followers.
    pub progress_interval: Duration,
    pub config: Arc<NodeConfig>,
    pub last_backup: LastBackup,
    /// The keys and certificates of this controller.
    pub tls_configs: Vec<Arc<Tls>>,
    pub security: SecurityHealth,
    pub security_settings: v1::SecuritySettings,
    /// Set while a plaintext connection can bypass the ACLs.
    pub plaintext_warning: Option<String>,
    /// Denied client requests.
    pub denials: Arc<DenialLog>,
    pub audit: AuditLog,
    /// Brokers that follow the metadata.
    pub observers: Mutex<Observers>,
    /// The static defaults for topic configs in the latest heartbeat of each broker.
    pub topic_defaults: Mutex<BTreeMap<BrokerId, v1::TopicDefaults>>,
    /// The brokers that are rejected because they followed a lost history, with the latest rejection.
    pub diverged_brokers: Mutex<BTreeMap<i32, Rejection>>,
    pub inventories: Inventories,
    pub crash_loops: Mutex<findings::CrashLoops>,
}

/// The time and the reason of a broker's rejection.
pub struct Rejection {
    pub at: ids::Moment,
    pub reason: String,
}

impl ServiceContext {
    /// Returns the reason why callers cannot authenticate, or other controllers cannot connect.
    pub fn security_problem(&self) -> Option<String> {
        self.security.problem(!self.quorum.peers().others().is_empty())
    }

    /// Returns true once this controller has applied a batch of the current term, and so all earlier terms.
    pub(super) fn has_current_metadata(&self) -> bool {
        let image = self.published.image();
        self.inbox.active().is_some()
            || (image.next_offset.0 > 0 && image.last_term == self.quorum.status().term)
    }

    /// Returns the presumed address of the active controller. A partitioned leader is the last to learn of its
    /// successor; once it is inactive, it must not redirect brokers to itself.
    pub(super) fn active_address(&self) -> Option<v1::ControllerAddress> {
        let status = self.quorum.status();
        let was_demoted = status.leader_term().is_some() && self.inbox.active().is_none();
        if was_demoted {
            return None;
        }
        status
            .leader
            .map(|(id, address)| v1::ControllerAddress { id: id.0, address })
    }
}
