//! What every service works with.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use host::{Clock, Entropy};
use ids::{BrokerEpoch, BrokerId};
use millrace_proto::v1;
use observe::DenialLog;
use parking_lot::Mutex;
use tls::Tls;

use super::observers::Observers;
use crate::history::History;
use crate::inbox::CommandQueue;
use crate::published::PublishedMetadata;
use crate::quorum::RaftNode;

/// All that a service may touch.
pub struct ServiceContext {
    /// The way to the driver.
    pub inbox: CommandQueue,
    /// The committed state.
    pub published: Arc<PublishedMetadata>,
    /// Its past.
    pub history: History,
    /// The quorum, for who leads.
    pub quorum: Arc<RaftNode>,
    /// For topic ids and placements.
    pub entropy: Arc<dyn Entropy>,
    /// For what is told about observers.
    pub clock: Arc<dyn Clock>,
    /// Why replay stopped, if it did.
    pub quarantine: Arc<Mutex<Option<String>>>,
    /// Brokers against which something speaks.
    pub suspected_brokers: Arc<Mutex<Vec<BrokerId>>>,
    /// How often those who follow hear something.
    pub progress_interval: Duration,
    /// The keys and certificates of this controller.
    pub tls_configs: Vec<Arc<Tls>>,
    /// What is denied to clients.
    pub denials: Arc<DenialLog>,
    /// Brokers that follow.
    pub observers: Mutex<Observers>,
    /// Brokers whose logs belong to another cluster: the epoch that each had then, and how that is known.
    pub diverged_brokers: Mutex<BTreeMap<i32, (Option<BrokerEpoch>, String)>>,
}

impl ServiceContext {
    /// Where the active controller is believed to be. A leader that was cut off is the last to hear of its successor: it
    /// knows that it is not active any more, and must not send brokers back to itself.
    pub(super) fn active_address(&self) -> Option<v1::ControllerAddress> {
        let status = self.quorum.status();
        let was_demoted = status.leader_term().is_some() && self.inbox.active().is_none();
        let leader = status.leader.filter(|_| !was_demoted);
        leader.map(|(id, address)| v1::ControllerAddress { id: id.0, address })
    }
}
