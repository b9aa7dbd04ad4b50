//! Who this node is, whom it may believe a message from, and where the others are.
//!
//! Every message between controllers names the cluster and the one incarnation it is meant for; a message for anybody
//! else is refused before the consensus library sees it. Must not decode payloads.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error as _;
use std::io;
use std::sync::Arc;

use ids::ControllerId;
use millrace_proto::v1;
use net::{ChannelTimeouts, NodeSecurity};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;
use tonic::Status;
use tonic::transport::Channel;

use super::types::{raft_id, wire_id};
use super::whereabouts::{Contacts, Whereabouts};
use crate::claims::Claims;

/// Reasons for not being let in that are told. What others say has no end.
const REASONS_MAX: usize = 64;

/// Called when the cluster's id becomes known, before anything is done in its name. It makes the id durable.
pub type Adopt = Box<dyn Fn(&str) -> io::Result<()> + Send + Sync>;

/// Makes the channel to an address: it dials when it is used, and again after every loss.
pub type Dial = Arc<dyn Fn(&str, ChannelTimeouts) -> Channel + Send + Sync>;

/// Dials over the machine's network: by TLS where it is told how, else in plain text.
pub fn dialling(nodes: Option<NodeSecurity>) -> Dial {
    Arc::new(move |address, patience| net::channel(address, patience, nodes.as_ref()))
}

/// The node's own address, and those of its peers.
pub struct Addressing {
    me: ControllerId,
    directory: String,
    contacts: Contacts,
    whereabouts: Mutex<Whereabouts>,
    cluster_id: watch::Sender<Option<String>>,
    /// What was drawn when the cluster was founded; empty if nothing was.
    founding: watch::Sender<Option<String>>,
    taking: Mutex<()>,
    adopt: Adopt,
    adopt_founding: Adopt,
    dial: Dial,
    /// Ids that somebody else claimed.
    impostors: Mutex<BTreeSet<i32>>,
    /// Peers that did not let this node in, and why: each is told once.
    closed: Mutex<BTreeSet<(String, String)>>,
    /// What each directory of a peer acknowledged to this process. A directory that has less later was put back.
    acknowledged: Mutex<BTreeMap<(u64, String), v1::Acknowledged>>,
}

impl Addressing {
    /// A controller that knows of the others what it was configured with.
    pub fn new(
        me: ControllerId,
        directory: String,
        contacts: Contacts,
        cluster_id: Option<String>,
        adopt: Adopt,
    ) -> Addressing {
        Addressing {
            me,
            directory,
            whereabouts: Mutex::new(Whereabouts::new(me, &contacts)),
            contacts,
            cluster_id: watch::Sender::new(cluster_id),
            founding: watch::Sender::new(None),
            taking: Mutex::new(()),
            adopt,
            adopt_founding: Box::new(|_| Ok(())),
            dial: dialling(None),
            impostors: Mutex::default(),
            closed: Mutex::default(),
            acknowledged: Mutex::default(),
        }
    }

    /// Reaches the others in another way than in plain text over the machine's network.
    #[must_use]
    pub fn dialling(self, dial: Dial) -> Addressing {
        Addressing { dial, ..self }
    }

    /// What is known of the cluster's founding when this node begins, and how it is kept once it is known.
    #[must_use]
    pub fn founded(self, founding: Option<String>, adopt: Adopt) -> Addressing {
        self.founding.send_replace(founding);
        Addressing {
            adopt_founding: adopt,
            ..self
        }
    }

    /// How the others are reached.
    pub fn dial(&self) -> &Dial {
        &self.dial
    }

    /// This node.
    pub fn me(&self) -> u64 {
        raft_id(self.me)
    }

    /// This node, as the domain names it.
    pub fn controller_id(&self) -> ControllerId {
        self.me
    }

    /// Base64url id of this node's data directory.
    pub fn directory(&self) -> &str {
        &self.directory
    }

    /// What is configured.
    pub(super) fn contacts(&self) -> &Contacts {
        &self.contacts
    }

    /// What is known of the others.
    pub(super) fn whereabouts(&self) -> MutexGuard<'_, Whereabouts> {
        self.whereabouts.lock()
    }

    /// Who has a vote, as far as is known, and where.
    pub fn voters(&self) -> Vec<v1::ControllerAddress> {
        self.named(Whereabouts::voters)
    }

    /// Every other controller that may run, and where.
    pub fn others(&self) -> Vec<v1::ControllerAddress> {
        self.named(Whereabouts::others)
    }

    fn named(&self, which: fn(&Whereabouts) -> BTreeSet<ControllerId>) -> Vec<v1::ControllerAddress> {
        let known = self.whereabouts();
        let named = |id: ControllerId| {
            let address = known.address(id)?.clone();
            Some(v1::ControllerAddress { id: id.0, address })
        };
        which(&known).into_iter().filter_map(named).collect()
    }

    /// Whether a node that names this cluster, or none, can belong with this one.
    pub(super) fn may_belong(&self, cluster_id: &str) -> bool {
        cluster_id.is_empty()
            || self
                .cluster_id
                .borrow()
                .as_ref()
                .is_none_or(|own| own == cluster_id)
    }

    /// The cluster's id, once known.
    pub fn cluster_id(&self) -> Option<String> {
        self.cluster_id.borrow().clone()
    }

    /// The cluster's id, as soon as it is known.
    pub async fn known_cluster_id(&self) -> String {
        known(&self.cluster_id).await
    }

    /// What was drawn when the cluster was founded, once that is known; empty if nothing was.
    pub fn founding(&self) -> Option<String> {
        self.founding.borrow().clone()
    }

    /// The same, as soon as it is known.
    pub async fn known_founding(&self) -> String {
        known(&self.founding).await
    }

    /// Takes on what was drawn when the cluster was founded, durably. Others may not have known it before.
    ///
    /// # Errors
    /// `InvalidInput` if another one is held; the disk's otherwise.
    pub fn take_founding(&self, given: &str) -> io::Result<()> {
        let _one_at_a_time = self.taking.lock();
        match self.founding() {
            Some(held) if held == given || given.is_empty() => return Ok(()),
            Some(held) if !held.is_empty() => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidInput,
                    format!("this node belongs to founding {held} of the cluster, not to {given}"),
                ));
            }
            _ => {}
        }
        if !given.is_empty() {
            (self.adopt_founding)(given)?;
        }
        self.founding.send_replace(Some(given.to_owned()));
        Ok(())
    }

    /// Takes on a cluster id, durably; one that differs from the one held is an error.
    ///
    /// # Errors
    /// `InvalidInput` if another id is held; the disk's otherwise.
    pub fn take_cluster_id(&self, given: &str) -> io::Result<()> {
        let _one_at_a_time = self.taking.lock();
        let held = self.cluster_id();
        match held.as_deref() {
            Some(held) if held == given => Ok(()),
            Some(held) => Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("this node belongs to cluster {held}, not to {given}"),
            )),
            None => {
                (self.adopt)(given)?;
                self.cluster_id.send_replace(Some(given.to_owned()));
                Ok(())
            }
        }
    }

    /// Puts an envelope around a payload for one incarnation of a peer.
    pub fn address(&self, target: u64, directory: &str, payload: Vec<u8>) -> v1::Addressed {
        v1::Addressed {
            cluster_id: self.cluster_id().unwrap_or_default(),
            target: wire_id(target),
            target_directory: directory.to_owned(),
            sender: self.me.0,
            payload: payload.into(),
            acknowledged: self.acknowledged_by(target, directory),
            founding: self.founding().unwrap_or_default(),
        }
    }

    /// Notes what a directory acknowledged.
    pub fn note_acknowledged(&self, target: u64, directory: &str, given: v1::Acknowledged) {
        let mut known = self.acknowledged.lock();
        let held = known.entry((target, directory.to_owned())).or_default();
        if held.term < given.term {
            (held.term, held.log_end) = (given.term, 0);
        }
        if held.term == given.term {
            held.log_end = held.log_end.max(given.log_end);
        }
        held.committed_end = held.committed_end.max(given.committed_end);
    }

    /// What a directory is known to have acknowledged.
    pub fn acknowledged_by(&self, target: u64, directory: &str) -> Option<v1::Acknowledged> {
        let known = self.acknowledged.lock();
        known.get(&(target, directory.to_owned())).copied()
    }

    /// Whether a caller may speak for a controller: for one that is known, and for no other than his certificate names. In plain
    /// text everybody may.
    ///
    /// # Errors
    /// Why not. It is told here once, for whoever sends it may have no way to.
    pub fn expect_sender(&self, claims: &Claims, sender: i32) -> Result<(), String> {
        let is_stranger = || self.whereabouts().address(ControllerId(sender)).is_none();
        let expected = match claims.is_known() && is_stranger() {
            true => Err(format!(
                "it says that it is controller {sender}, and neither controller.quorum.voters nor the log has one of that id"
            )),
            false => claims.expect_controller(sender),
        };
        if let Err(why) = &expected
            && self.impostors.lock().insert(sender)
        {
            tracing::warn!(%why, "a message between controllers was refused");
        }
        expected
    }

    /// Why a message is not for this node, if it is not. The first message of a cluster to a node that knows none
    /// makes it a member.
    pub fn refuse(&self, message: &v1::Addressed) -> Option<String> {
        if message.target != self.me.0 {
            return Some(format!("this is controller {}, not {}", self.me, message.target));
        }
        let is_meant = message.target_directory == self.directory;
        #[cfg(feature = "mutants")]
        let is_meant = is_meant || crate::mutants::old_incarnation_votes();
        if !is_meant {
            return Some(format!(
                "{ANOTHER_INCARNATION}: controller {} has directory {} here, not {}",
                self.me, self.directory, message.target_directory
            ));
        }
        if message.cluster_id.is_empty() {
            return Some("the message names no cluster".into());
        }
        let taken = self.take_cluster_id(&message.cluster_id);
        taken
            .and_then(|()| self.take_founding(&message.founding))
            .err()
            .map(|error| error.to_string())
    }

    /// Notes that a call to a peer came to nothing. Most of those who do not answer are away; one that does not let this node in
    /// stays so until somebody mends it.
    pub fn note_lost(&self, target: &dyn std::fmt::Display, status: &Status) {
        let Some(why) = not_let_in(status) else { return };
        let mut closed = self.closed.lock();
        if closed.len() < REASONS_MAX && closed.insert((target.to_string(), why.clone())) {
            tracing::warn!(
                controller = %target,
                why,
                "another controller does not let this one in"
            );
        }
    }
}

/// Why a dial ended before the first word, where the two ends do not take each other for nodes.
fn not_let_in(status: &Status) -> Option<String> {
    let mut next = status.source();
    while let Some(error) = next {
        if let Some(error) = error.downcast_ref::<io::Error>() {
            let is_refusal = matches!(
                error.kind(),
                io::ErrorKind::PermissionDenied | io::ErrorKind::InvalidData
            );
            return is_refusal.then(|| error.to_string());
        }
        next = error.source();
    }
    None
}

/// What a watched value is, as soon as it is anything.
async fn known(value: &watch::Sender<Option<String>>) -> String {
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

const ANOTHER_INCARNATION: &str = "another incarnation";

#[cfg(test)]
mod tests {
    use super::*;

    fn node(id: i32, directory: &str, cluster_id: Option<&str>) -> Addressing {
        let cluster_id = cluster_id.map(str::to_owned);
        let adopt = Box::new(|_: &str| Ok(()));
        Addressing::new(
            ControllerId(id),
            directory.into(),
            Contacts::default(),
            cluster_id,
            adopt,
        )
    }

    #[test]
    fn a_message_for_another_node_incarnation_or_cluster_is_refused() {
        let sender = node(1, "one", Some("ours"));
        let me = node(2, "two", Some("ours"));

        assert_eq!(me.refuse(&sender.address(2, "two", Vec::new())), None);
        assert!(
            me.refuse(&sender.address(3, "two", Vec::new()))
                .unwrap()
                .contains("not 3")
        );
        assert!(
            me.refuse(&sender.address(2, "older", Vec::new()))
                .unwrap()
                .starts_with(ANOTHER_INCARNATION)
        );
        let stranger = node(1, "one", Some("theirs")).address(2, "two", Vec::new());
        assert!(me.refuse(&stranger).unwrap().contains("belongs to cluster ours"));
        assert!(
            me.refuse(&node(1, "one", None).address(2, "two", Vec::new()))
                .is_some()
        );
    }

    #[test]
    fn the_first_message_makes_a_new_node_a_member_and_the_next_of_another_cluster_is_refused() {
        let me = node(2, "two", None);
        let first = node(1, "one", Some("ours")).address(2, "two", Vec::new());
        let second = node(1, "one", Some("theirs")).address(2, "two", Vec::new());

        assert_eq!(me.refuse(&first), None);
        assert_eq!(me.cluster_id().as_deref(), Some("ours"));
        assert!(me.refuse(&second).is_some());
    }

    #[test]
    fn an_id_that_cannot_be_kept_makes_no_member() {
        let full = || io::Error::from(io::ErrorKind::StorageFull);
        let adopt = Box::new(move |_: &str| Err(full()));
        let me = Addressing::new(ControllerId(2), "two".into(), Contacts::default(), None, adopt);
        let first = node(1, "one", Some("ours")).address(2, "two", Vec::new());

        assert!(me.refuse(&first).is_some());
        assert_eq!(me.cluster_id(), None);
    }
}
