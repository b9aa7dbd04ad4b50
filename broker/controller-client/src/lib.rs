//! The broker's controller client: addresses, the session, the metadata stream and forwarded commands. Kafka's
//! equivalent is `NodeToControllerChannelManager`.
//!
//! This crate must not cache a resolved address. Names are resolved again on every connect (BC-048).
#![deny(clippy::unwrap_used)]

pub mod cluster_id;
mod foreign;
pub mod forwarding;
mod lineage;
mod lineage_format;
mod probe;
pub mod report;
pub mod status;
mod unreachable;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use config::{ControllerAddress, format_host_port};
use futures::future::BoxFuture;
use grpc::cluster_identity::ClusterIdentity;
use grpc::v1;
use grpc::v1::metadata_client::MetadataClient;
use host::Disk;
use ids::{ControllerId, Moment};
use net::{ChannelTimeouts, NodeSecurity};
use parking_lot::Mutex;
use server::forwarding::MESSAGE_BYTES_MAX;
use tokio::sync::watch;
use tonic::transport::Channel;
use tracing::{info, warn};

pub use self::lineage::LineageFile;
use self::unreachable::{UnreachableReport, UnreachableTracker};

/// Short timeouts, so that a controller that drops packets does not delay trying another.
const CHANNEL_TIMEOUTS: ChannelTimeouts = ChannelTimeouts {
    connect: Duration::from_secs(1),
    keep_alive: Some(Duration::from_secs(2)),
};
/// The largest accepted command reply, matching the controllers' limit. A reply has a result for every item in the
/// command.
const REPLY_BYTES_MAX: usize = 32 * MESSAGE_BYTES_MAX;

/// A network that carries commands to the active controller in place of gRPC.
pub trait CommandNetwork: Send + Sync + std::fmt::Debug {
    /// Sends the encoded request of a method of the `Admin` service once, and returns the encoded reply.
    fn send(
        &self,
        method: &'static str,
        request: Vec<u8>,
    ) -> BoxFuture<'static, Result<Vec<u8>, tonic::Status>>;
}

/// This broker's view of the controllers.
#[derive(Debug)]
#[doc(alias = "NodeToControllerChannelManager")]
pub struct ControllerClient {
    /// The configured `host:port` addresses, unresolved.
    configured: Vec<String>,
    /// The security settings for controller connections; `None` for plaintext.
    node_security: Option<NodeSecurity>,
    /// Replaces gRPC for commands in the simulator.
    pub network: Option<Box<dyn CommandNetwork>>,
    state: Mutex<State>,
    unreachable: Mutex<UnreachableTracker>,
    lineage: OnceLock<Arc<LineageFile>>,
    /// `None` until the broker has chosen its cluster.
    identity: watch::Sender<Option<ClusterIdentity>>,
}

#[derive(Debug, Default)]
struct State {
    channels: BTreeMap<String, Channel>,
    /// Addresses that controllers reported for each other.
    addresses: BTreeMap<ControllerId, String>,
    /// The addresses of voters that are not in the configuration.
    discovered: Vec<String>,
    /// The address of the last known active controller.
    active: Option<String>,
    /// The addresses at which a controller of another cluster responded last, with the evidence.
    foreign: BTreeMap<String, String>,
    /// The addresses at which the last call failed for another reason.
    failing: BTreeSet<String>,
    /// The round-robin position, used when no active controller is known.
    next_index: usize,
}

impl ControllerClient {
    /// Creates a client for these addresses, secured by `node_security` if it is set.
    pub fn new(addresses: &[ControllerAddress], node_security: Option<NodeSecurity>) -> ControllerClient {
        let format_address = |address: &ControllerAddress| format_host_port(&address.host, address.port);
        ControllerClient {
            configured: addresses.iter().map(format_address).collect(),
            node_security,
            network: None,
            state: Mutex::default(),
            unreachable: Mutex::default(),
            lineage: OnceLock::new(),
            identity: watch::Sender::new(None),
        }
    }

    /// Returns the metadata lineage of the logs in these directories.
    pub fn lineage(&self, disk: &Arc<dyn Disk>, log_dirs: &[PathBuf]) -> &Arc<LineageFile> {
        self.lineage
            .get_or_init(|| LineageFile::read(Arc::clone(disk), log_dirs))
    }

    /// Returns the broker's lineage, once it has been read.
    pub fn current_lineage(&self) -> Option<v1::Lineage> {
        self.lineage.get().map(|file| file.current())
    }

    /// Returns the address to try next: the active controller if known, otherwise each in turn.
    pub fn candidate(&self) -> String {
        let mut state = self.state.lock();
        if let Some(active) = &state.active {
            return active.clone();
        }
        self.round_robin(&mut state)
    }

    /// Returns the next controller in turn, for requests that any controller can serve. Avoids `last` if possible,
    /// because it may be unresponsive.
    pub fn any_except(&self, last: &str) -> String {
        let mut state = self.state.lock();
        let next = self.round_robin(&mut state);
        if next == last {
            self.round_robin(&mut state)
        } else {
            next
        }
    }

    /// Includes the addresses of active controllers. Only the metadata stream reports the voters, so after all
    /// controllers have moved, a redirect may be the only source of an address at which that stream can be opened.
    fn round_robin(&self, state: &mut State) -> String {
        let mut all: Vec<&String> = self.configured.iter().chain(&state.discovered).collect();
        for address in state.addresses.values() {
            if !all.contains(&address) {
                all.push(address);
            }
        }
        let chosen = all[state.next_index % all.len()].clone();
        state.next_index = state.next_index.wrapping_add(1);
        chosen
    }

    /// Returns the configured and the discovered addresses.
    pub fn known_addresses(&self) -> Vec<String> {
        [&self.configured[..], &self.state.lock().discovered].concat()
    }

    /// Records the current voters, because all configured controllers may eventually be replaced.
    pub fn update_voters(&self, voters: &[v1::ControllerAddress]) {
        let addresses = voters.iter().map(|voter| &voter.address);
        let mut state = self.state.lock();
        state
            .addresses
            .retain(|id, _| voters.iter().any(|voter| voter.id == id.0));
        state.discovered = addresses
            .filter(|address| !self.configured.contains(address))
            .cloned()
            .collect();
    }

    /// Returns the address for a new session: that of `prefer` if known, otherwise [`Self::candidate`].
    pub fn session_address(&self, prefer: Option<ControllerId>) -> String {
        let known = prefer.and_then(|id| self.state.lock().addresses.get(&id).cloned());
        known.unwrap_or_else(|| self.candidate())
    }

    /// Records the active controller.
    pub fn set_active(&self, active: &v1::ControllerAddress) {
        if !active.address.is_empty() {
            let mut state = self.state.lock();
            state
                .addresses
                .insert(ControllerId(active.id), active.address.clone());
            state.active = Some(active.address.clone());
        }
    }

    /// Records that `address` is not active or not responding. `hint` is the active controller that it named.
    pub fn forget_active(&self, address: &str, hint: Option<&v1::ControllerAddress>) {
        let mut state = self.state.lock();
        match hint {
            Some(hint) if !hint.address.is_empty() && hint.address != address => {
                state
                    .addresses
                    .insert(ControllerId(hint.id), hint.address.clone());
                state.active = Some(hint.address.clone());
            }
            _ if state.active.as_deref() == Some(address) => state.active = None,
            _ => {}
        }
    }

    /// Records a failed call to this controller, and warns, rate-limited, while no controller is reachable.
    pub fn record_unreachable(&self, address: &str, reason: &str, now: Moment) {
        let report = self
            .unreachable
            .lock()
            .record_failure(address, reason.to_owned(), now);
        if let Some(UnreachableReport { tried, duration }) = report {
            warn!(%tried, lasts_s = duration.as_secs(),
                "cannot reach a controller; still retrying. Check that the controllers are running, \
                 that a majority of them can reach each other, and that controller.quorum.voters or \
                 controller.quorum.bootstrap.servers lists them");
        }
    }

    /// Records a successful call to a controller.
    pub fn record_reachable(&self) {
        if self.unreachable.lock().reset() {
            info!("a controller is reachable again");
        }
    }

    /// Returns the channel to an address. It connects on first use and reconnects after a failure.
    pub fn channel(&self, address: &str) -> Channel {
        let mut state = self.state.lock();
        let connect = || net::channel(address, CHANNEL_TIMEOUTS, self.node_security.as_ref());
        let channel = state.channels.entry(address.to_owned()).or_insert_with(connect);
        channel.clone()
    }

    /// Returns the status of whichever controller responds at `address`.
    async fn query_status(&self, address: &str, timeout: Duration) -> Result<v1::StatusReply, tonic::Status> {
        let mut client = MetadataClient::new(self.channel(address));
        task::timeout(timeout, client.status(v1::StatusRequest {}))
            .await
            .map_err(|_| tonic::Status::deadline_exceeded("the controller did not respond in time"))?
            .map(tonic::Response::into_inner)
    }
}

/// Describes a failed call, including the innermost source error, which has the cause of a broken connection.
pub fn describe_status(status: &tonic::Status) -> String {
    let mut innermost: Option<&dyn std::error::Error> = std::error::Error::source(status);
    while let Some(source) = innermost.and_then(std::error::Error::source) {
        innermost = Some(source);
    }
    let message = status.message();
    match innermost.map(ToString::to_string) {
        Some(cause) if !message.contains(&cause) => format!("{message}: {cause}"),
        _ => message.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn controllers() -> ControllerClient {
        let address = |port| ControllerAddress {
            id: None,
            host: "c".into(),
            port,
        };
        ControllerClient::new(&[address(1), address(2)], None)
    }

    fn named(address: &str) -> v1::ControllerAddress {
        v1::ControllerAddress {
            id: 7,
            address: address.into(),
        }
    }

    #[test]
    fn active_controller_is_used_until_it_is_forgotten() {
        let controllers = controllers();
        assert_eq!(
            [
                controllers.candidate(),
                controllers.candidate(),
                controllers.candidate()
            ],
            ["c:1", "c:2", "c:1"]
        );
        controllers.set_active(&named("c:2"));
        assert_eq!([controllers.candidate(), controllers.candidate()], ["c:2", "c:2"]);
        controllers.forget_active("c:2", Some(&named("c:1")));
        assert_eq!(controllers.candidate(), "c:1");
        controllers.forget_active("c:1", None);
        assert_eq!([controllers.candidate(), controllers.candidate()], ["c:2", "c:1"]);
    }

    /// Callers share the round-robin position, so the controller just abandoned as unresponsive could otherwise be
    /// chosen again.
    #[test]
    fn any_except_skips_the_last_address() {
        let controllers = controllers();
        assert_eq!(
            [controllers.any_except("c:1"), controllers.any_except("c:1")],
            ["c:2", "c:2"]
        );
    }

    /// Regression: after all controllers had moved, the broker forwarded commands but never got metadata again.
    #[test]
    fn metadata_stream_tries_an_address_that_only_a_redirect_named() {
        let controllers = controllers();
        controllers.forget_active("c:1", Some(&named("moved:1")));
        controllers.update_voters(&[named("c:2")]);
        let tried = || [(); 3].map(|()| controllers.any_except(""));
        assert_eq!(tried(), ["c:1", "c:2", "moved:1"]);

        controllers.update_voters(&[]);
        assert!(
            !tried().contains(&"moved:1".to_owned()),
            "a removed controller is not tried"
        );
    }

    #[test]
    fn forgetting_another_controller_keeps_the_active_one() {
        let controllers = controllers();
        controllers.set_active(&named("c:2"));
        controllers.forget_active("c:1", None);
        assert_eq!(controllers.candidate(), "c:2");
    }
}
