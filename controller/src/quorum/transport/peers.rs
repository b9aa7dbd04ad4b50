//! This node's identity, the senders that it accepts, and its peers' addresses.
//!
//! Every message between controllers names the cluster and the target incarnation. A message for any other is rejected
//! before openraft sees it. This module must not decode payloads.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error as _;
use std::io;
use std::sync::Arc;

use grpc::cluster_identity::ClusterIdentity;
use grpc::v1;
use ids::ControllerId;
use net::{ChannelTimeouts, NodeSecurity};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;
use tonic::Status;
use tonic::transport::Channel;

use super::address_book::{AddressBook, QuorumConfig};
use super::conflicts::Conflicts;
use super::joining::ClusterChoice;
use crate::caller_identity::CallerIdentity;
use crate::quorum::pauses::PauseDetector;
use crate::quorum::types::{raft_id, wire_id};

/// The maximum number of distinct authentication failures to log. Peers could otherwise supply any number.
const REPORTED_REJECTIONS_MAX: usize = 64;

/// A callback that durably stores an ID when it becomes known, before it is used.
pub type PersistId = Box<dyn Fn(&str) -> io::Result<()> + Send + Sync>;

/// Creates a channel to an address. The channel connects lazily and after every disconnect.
pub type Dialer = Arc<dyn Fn(&str, ChannelTimeouts) -> Channel + Send + Sync>;

/// Returns a dialer for the real network. It uses `node_security` if given, and plaintext otherwise.
pub fn network_dialer(node_security: Option<NodeSecurity>) -> Dialer {
    Arc::new(move |address, timeout| net::channel(address, timeout, node_security.as_ref()))
}

/// The identity of this node, and the addresses of its peers.
pub struct PeerRegistry {
    me: ControllerId,
    directory: String,
    quorum_config: QuorumConfig,
    address_book: Mutex<AddressBook>,
    cluster_id: watch::Sender<Option<String>>,
    /// The random ID generated when the cluster was bootstrapped; empty if there is none.
    founding_id: watch::Sender<Option<String>>,
    adopt_lock: Mutex<()>,
    persist_cluster_id: PersistId,
    persist_founding_id: PersistId,
    dialer: Dialer,
    /// Falsely claimed IDs that were already logged.
    rejected_senders: Mutex<BTreeSet<i32>>,
    /// Peers that rejected this node, with the reason. Each pair is logged once.
    reported_rejections: Mutex<BTreeSet<(String, String)>>,
    /// The acknowledgements that this process has received from each peer directory. A directory that later has less
    /// was rolled back.
    acknowledged: Mutex<BTreeMap<(u64, String), v1::Acknowledged>>,
    conflicts: Mutex<Conflicts>,
    cluster_choice: Mutex<ClusterChoice>,
    pauses: Arc<PauseDetector>,
}

impl PeerRegistry {
    /// Creates a registry that knows only the configured peers.
    pub fn new(
        me: ControllerId,
        directory: String,
        quorum_config: QuorumConfig,
        cluster_id: Option<String>,
        persist_cluster_id: PersistId,
    ) -> PeerRegistry {
        PeerRegistry {
            me,
            directory,
            address_book: Mutex::new(AddressBook::new(me, &quorum_config)),
            cluster_choice: Mutex::new(ClusterChoice::new(&quorum_config)),
            quorum_config,
            cluster_id: watch::Sender::new(cluster_id),
            founding_id: watch::Sender::new(None),
            adopt_lock: Mutex::new(()),
            persist_cluster_id,
            persist_founding_id: Box::new(|_| Ok(())),
            dialer: network_dialer(None),
            rejected_senders: Mutex::default(),
            reported_rejections: Mutex::default(),
            acknowledged: Mutex::default(),
            conflicts: Mutex::default(),
            pauses: Arc::default(),
        }
    }

    /// Replaces the default plaintext dialer.
    #[must_use]
    pub fn with_dialer(self, dialer: Dialer) -> PeerRegistry {
        PeerRegistry { dialer, ..self }
    }

    /// Sets the founding ID known at startup, and the callback that stores it once it becomes known.
    #[must_use]
    pub fn with_founding_id(
        self,
        founding_id: Option<String>,
        persist_cluster_id: PersistId,
    ) -> PeerRegistry {
        self.founding_id.send_replace(founding_id);
        PeerRegistry {
            persist_founding_id: persist_cluster_id,
            ..self
        }
    }

    /// Returns the dialer for peers.
    pub fn dialer(&self) -> &Dialer {
        &self.dialer
    }

    /// Returns this node's openraft ID.
    pub fn me(&self) -> u64 {
        raft_id(self.me)
    }

    /// Returns this node's controller ID.
    pub fn controller_id(&self) -> ControllerId {
        self.me
    }

    /// Returns the base64url ID of this node's data directory.
    pub fn directory(&self) -> &str {
        &self.directory
    }

    pub(crate) fn quorum_config(&self) -> &QuorumConfig {
        &self.quorum_config
    }

    /// Locks and returns the address book.
    pub(crate) fn address_book(&self) -> MutexGuard<'_, AddressBook> {
        self.address_book.lock()
    }

    pub(crate) fn conflicts(&self) -> MutexGuard<'_, Conflicts> {
        self.conflicts.lock()
    }

    pub(super) fn cluster_choice(&self) -> MutexGuard<'_, ClusterChoice> {
        self.cluster_choice.lock()
    }

    pub(crate) fn pauses(&self) -> &Arc<PauseDetector> {
        &self.pauses
    }

    /// Returns a sentence about each foreign controller and each duplicate ID that this node currently finds.
    pub fn warnings(&self) -> Vec<String> {
        self.conflicts().warnings()
    }

    /// Returns the known voters and their addresses.
    pub fn voters(&self) -> Vec<v1::ControllerAddress> {
        self.addresses_of(AddressBook::voters)
    }

    /// Returns every other controller that may be running, with its address.
    pub fn others(&self) -> Vec<v1::ControllerAddress> {
        self.addresses_of(AddressBook::others)
    }

    fn addresses_of(&self, which: fn(&AddressBook) -> BTreeSet<ControllerId>) -> Vec<v1::ControllerAddress> {
        let known = self.address_book();
        let named = |id: ControllerId| {
            let address = known.address(id)?.clone();
            Some(v1::ControllerAddress { id: id.0, address })
        };
        which(&known).into_iter().filter_map(named).collect()
    }

    /// Returns what this node knows about its cluster.
    pub fn identity(&self) -> ClusterIdentity {
        ClusterIdentity {
            cluster_id: self.cluster_id().unwrap_or_default(),
            founding_id: self.founding_id(),
        }
    }

    /// Describes why a controller with these IDs belongs to another cluster, if it does. An empty ID matches any other.
    pub(crate) fn foreign_reason(&self, cluster_id: &str, founding_id: &str) -> Option<String> {
        let mut own = self.identity();
        own.founding_id.take_if(|id| id.is_empty());
        own.difference(&ClusterIdentity {
            cluster_id: cluster_id.to_owned(),
            founding_id: Some(founding_id.to_owned()),
        })
    }

    /// Returns the cluster ID, if known.
    pub fn cluster_id(&self) -> Option<String> {
        self.cluster_id.borrow().clone()
    }

    /// Waits until the cluster ID is known.
    pub async fn wait_for_cluster_id(&self) -> String {
        wait_for_value(&self.cluster_id).await
    }

    /// Returns the founding ID, if known. It is empty if the cluster has none.
    pub fn founding_id(&self) -> Option<String> {
        self.founding_id.borrow().clone()
    }

    /// Waits until the founding ID is known.
    pub async fn wait_for_founding_id(&self) -> String {
        wait_for_value(&self.founding_id).await
    }

    /// Durably adopts the cluster's founding ID. It may replace an empty one, because peers may not have known it
    /// earlier.
    ///
    /// # Errors
    /// `InvalidInput` if this node has a different ID; otherwise I/O errors.
    pub fn adopt_founding_id(&self, given: &str) -> io::Result<()> {
        let _guard = self.adopt_lock.lock();
        match self.founding_id() {
            Some(current) if current == given || given.is_empty() => return Ok(()),
            Some(current) if !current.is_empty() => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidInput,
                    format!("this node has cluster founding ID {current}, not {given}"),
                ));
            }
            _ => {}
        }
        if !given.is_empty() {
            (self.persist_founding_id)(given)?;
        }
        self.founding_id.send_replace(Some(given.to_owned()));
        Ok(())
    }

    /// Durably adopts a cluster ID.
    ///
    /// # Errors
    /// `InvalidInput` if this node has a different ID; otherwise I/O errors.
    pub fn adopt_cluster_id(&self, given: &str) -> io::Result<()> {
        let _guard = self.adopt_lock.lock();
        let current = self.cluster_id();
        match current.as_deref() {
            Some(current) if current == given => Ok(()),
            Some(current) => Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("this node belongs to cluster {current}, not to {given}"),
            )),
            None => {
                (self.persist_cluster_id)(given)?;
                self.cluster_id.send_replace(Some(given.to_owned()));
                Ok(())
            }
        }
    }

    /// Wraps a payload in an envelope for one incarnation of a peer.
    pub fn envelope(&self, target: u64, directory: &str, payload: Vec<u8>) -> v1::Addressed {
        v1::Addressed {
            cluster_id: self.cluster_id().unwrap_or_default(),
            target: wire_id(target),
            target_directory: directory.to_owned(),
            sender: self.me.0,
            payload: payload.into(),
            acknowledged: self.acknowledged_by(target, directory),
            founding: self.founding_id().unwrap_or_default(),
            ..v1::Addressed::default()
        }
    }

    /// Records what a peer directory acknowledged.
    pub fn record_acknowledged(&self, target: u64, directory: &str, given: v1::Acknowledged) {
        let mut known = self.acknowledged.lock();
        let current = known.entry((target, directory.to_owned())).or_default();
        if current.term < given.term {
            current.term = given.term;
            current.log_end = 0;
        }
        if current.term == given.term {
            current.log_end = current.log_end.max(given.log_end);
        }
        current.committed_end = current.committed_end.max(given.committed_end);
    }

    /// Returns what a peer directory is known to have acknowledged.
    pub fn acknowledged_by(&self, target: u64, directory: &str) -> Option<v1::Acknowledged> {
        let known = self.acknowledged.lock();
        known.get(&(target, directory.to_owned())).copied()
    }

    /// Checks that a caller may act as controller `sender`: the controller must be known and match the caller's
    /// certificate. Over plaintext, every caller may.
    ///
    /// # Errors
    /// The reason for the rejection. It is logged here once, because the sender may be unable to log it.
    pub fn verify_sender(&self, caller: &CallerIdentity, sender: i32) -> Result<(), String> {
        let is_unknown = || self.address_book().address(ControllerId(sender)).is_none();
        let expected = if caller.is_authenticated() && is_unknown() {
            Err(format!(
                "the caller claims to be controller {sender}, but that ID is in neither \
                 controller.quorum.voters nor the metadata log"
            ))
        } else {
            caller.verify_controller(sender)
        };
        if let Err(reason) = &expected
            && self.rejected_senders.lock().insert(sender)
        {
            tracing::warn!(why = %reason, "rejected a message from another controller");
        }
        expected
    }

    /// Returns the reason why a message is not for this node, if any. A node without a cluster ID adopts the one in its
    /// first message.
    pub fn rejection_reason(&self, message: &v1::Addressed) -> Option<String> {
        if message.target != self.me.0 {
            return Some(format!("this is controller {}, not {}", self.me, message.target));
        }
        let is_target = message.target_directory == self.directory;
        #[cfg(feature = "mutants")]
        let is_target = is_target || crate::mutants::old_incarnation_votes();
        if !is_target {
            return Some(format!(
                "{ANOTHER_INCARNATION}: controller {} has directory {}, not {}",
                self.me, self.directory, message.target_directory
            ));
        }
        if message.cluster_id.is_empty() {
            return Some("the message has no cluster ID".into());
        }
        let taken = self.adopt_cluster_id(&message.cluster_id);
        taken
            .and_then(|()| self.adopt_founding_id(&message.founding))
            .err()
            .map(|error| error.to_string())
    }

    /// Logs a failed call if the peer rejected this node. Most failures only mean that the peer is down, but a
    /// rejection persists until an operator fixes it.
    pub fn report_failure(&self, target: &dyn std::fmt::Display, status: &Status) {
        let Some(reason) = auth_failure_reason(status) else {
            return;
        };
        let mut closed = self.reported_rejections.lock();
        if closed.len() < REPORTED_REJECTIONS_MAX && closed.insert((target.to_string(), reason.clone())) {
            tracing::warn!(
                controller = %target,
                why = reason,
                "authentication or authorization with another controller failed"
            );
        }
    }
}

/// Returns the reason if the connection failed because the two ends did not accept each other as nodes.
fn auth_failure_reason(status: &Status) -> Option<String> {
    let mut next = status.source();
    while let Some(error) = next {
        if let Some(error) = error.downcast_ref::<io::Error>() {
            let is_refusal = matches!(
                error.kind(),
                io::ErrorKind::PermissionDenied | io::ErrorKind::InvalidData
            );
            return is_refusal.then(|| error.to_string());
        }
        // A controller that admits Kafka clients rejects a certificate in HTTP/2, and not in the TLS handshake.
        if error.source().is_none() && error.to_string().contains(net::NOT_A_NODE) {
            return Some(error.to_string());
        }
        next = error.source();
    }
    None
}

/// Waits until a watched value is set, and returns it.
async fn wait_for_value(value: &watch::Sender<Option<String>>) -> String {
    let mut value = value.subscribe();
    loop {
        if let Some(known) = value.borrow_and_update().clone() {
            return known;
        }
        if value.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

const ANOTHER_INCARNATION: &str = "the message is for another incarnation";

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: i32, directory: &str, cluster_id: Option<&str>) -> PeerRegistry {
        let cluster_id = cluster_id.map(str::to_owned);
        let persist_cluster_id = Box::new(|_: &str| Ok(()));
        PeerRegistry::new(
            ControllerId(id),
            directory.into(),
            QuorumConfig::default(),
            cluster_id,
            persist_cluster_id,
        )
    }

    #[test]
    fn message_for_another_node_incarnation_or_cluster_is_rejected() {
        let sender = node(1, "one", Some("ours"));
        let me = node(2, "two", Some("ours"));

        assert_eq!(me.rejection_reason(&sender.envelope(2, "two", Vec::new())), None);
        assert!(
            me.rejection_reason(&sender.envelope(3, "two", Vec::new()))
                .unwrap()
                .contains("not 3")
        );
        assert!(
            me.rejection_reason(&sender.envelope(2, "older", Vec::new()))
                .unwrap()
                .starts_with(ANOTHER_INCARNATION)
        );
        let stranger = node(1, "one", Some("theirs")).envelope(2, "two", Vec::new());
        assert!(
            me.rejection_reason(&stranger)
                .unwrap()
                .contains("belongs to cluster ours")
        );
        assert!(
            me.rejection_reason(&node(1, "one", None).envelope(2, "two", Vec::new()))
                .is_some()
        );
    }

    #[test]
    fn new_node_adopts_the_first_cluster_id_and_rejects_others() {
        let me = node(2, "two", None);
        let first = node(1, "one", Some("ours")).envelope(2, "two", Vec::new());
        let second = node(1, "one", Some("theirs")).envelope(2, "two", Vec::new());

        assert_eq!(me.rejection_reason(&first), None);
        assert_eq!(me.cluster_id().as_deref(), Some("ours"));
        assert!(me.rejection_reason(&second).is_some());
    }

    #[test]
    fn cluster_id_is_not_adopted_if_it_cannot_be_persisted() {
        let full = || io::Error::from(io::ErrorKind::StorageFull);
        let persist_cluster_id = Box::new(move |_: &str| Err(full()));
        let me = PeerRegistry::new(
            ControllerId(2),
            "two".into(),
            QuorumConfig::default(),
            None,
            persist_cluster_id,
        );
        let first = node(1, "one", Some("ours")).envelope(2, "two", Vec::new());

        assert!(me.rejection_reason(&first).is_some());
        assert_eq!(me.cluster_id(), None);
    }
}
