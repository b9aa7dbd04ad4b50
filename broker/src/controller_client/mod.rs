//! The broker's side of what it says to controllers: where they are, the session, the metadata stream, forwarded
//! commands.
//!
//! Must not: remember an address that was resolved. Names are resolved again at every dial (BC-048).

pub mod cluster_id;
pub mod events;
pub mod forwarding;
pub mod lifecycle;
mod lineage;
pub mod metadata_loader;
mod probe;
pub mod status;
mod unreachable;

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use host::Disk;
use ids::{ControllerId, Moment};
use metadata::config::{ControllerAddress, format_host_port};
use millrace_proto::v1;
use net::{ChannelTimeouts, NodeSecurity};
use parking_lot::Mutex;
use tonic::transport::Channel;
use tracing::{info, warn};

use self::lineage::LineageFile;
use self::unreachable::{UnreachableReport, UnreachableTracker};

/// One that drops packets must not hold up the search for another controller.
const CHANNEL_TIMEOUTS: ChannelTimeouts = ChannelTimeouts {
    connect: Duration::from_secs(1),
    keep_alive: Some(Duration::from_secs(2)),
};
/// Largest message accepted: twice what a batch may have, as the quorum does.
pub const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Largest reply to a command accepted, as the controllers have it: they say something about each of the things named.
const REPLY_BYTES_MAX: usize = 32 * MESSAGE_BYTES_MAX;

/// The controllers as far as this broker knows them.
#[derive(Debug)]
#[doc(alias = "NodeToControllerChannelManager")]
pub struct ControllerClient {
    /// `host:port` of each, as configured; names stay names.
    configured: Vec<String>,
    /// How they are reached by TLS; `None` is in plain text.
    node_security: Option<NodeSecurity>,
    state: Mutex<State>,
    unreachable: Mutex<UnreachableTracker>,
    lineage: OnceLock<Arc<LineageFile>>,
}

#[derive(Debug, Default)]
struct State {
    channels: HashMap<String, Channel>,
    /// As controllers told of each other.
    addresses: HashMap<ControllerId, String>,
    /// The voters that are not configured.
    discovered: Vec<String>,
    /// Who said last to be active, or was said to be.
    active: Option<String>,
    /// Where to go on when nobody is believed to be active.
    next_index: usize,
}

impl ControllerClient {
    /// The controllers at these addresses, which are reached by TLS where `nodes` say how.
    pub fn new(addresses: &[ControllerAddress], node_security: Option<NodeSecurity>) -> ControllerClient {
        let format_address = |address: &ControllerAddress| format_host_port(&address.host, address.port);
        ControllerClient {
            configured: addresses.iter().map(format_address).collect(),
            node_security,
            state: Mutex::default(),
            unreachable: Mutex::default(),
            lineage: OnceLock::new(),
        }
    }

    /// Which history of metadata the logs in these directories go back to.
    pub fn lineage(&self, disk: &Arc<dyn Disk>, log_dirs: &[PathBuf]) -> &Arc<LineageFile> {
        self.lineage
            .get_or_init(|| LineageFile::read(Arc::clone(disk), log_dirs))
    }

    /// The address to ask next: the one believed to be active, else each in turn.
    pub fn candidate(&self) -> String {
        let mut state = self.state.lock();
        if let Some(active) = &state.active {
            return active.clone();
        }
        self.round_robin(&mut state)
    }

    /// Some controller, each in turn: for what any of them can answer.
    pub fn any(&self) -> String {
        self.round_robin(&mut self.state.lock())
    }

    /// The same, but not this one again if there is another: it may have fallen silent.
    pub fn any_except(&self, last: &str) -> String {
        let mut state = self.state.lock();
        let next = self.round_robin(&mut state);
        if next == last {
            self.round_robin(&mut state)
        } else {
            next
        }
    }

    fn round_robin(&self, state: &mut State) -> String {
        let chosen = state.next_index % (self.configured.len() + state.discovered.len());
        state.next_index = state.next_index.wrapping_add(1);
        let mut all = self.configured.iter().chain(&state.discovered);
        all.nth(chosen).cloned().unwrap_or_default()
    }

    /// Notes who may become active. Those that are configured may all be gone one day.
    pub fn update_voters(&self, voters: &[v1::ControllerAddress]) {
        let addresses = voters.iter().map(|voter| &voter.address);
        self.state.lock().discovered = addresses
            .filter(|address| !self.configured.contains(address))
            .cloned()
            .collect();
    }

    /// The address to open a session at: that of a named controller where it is known, else as [`Self::candidate`].
    pub fn session_address(&self, prefer: Option<ControllerId>) -> String {
        let known = prefer.and_then(|id| self.state.lock().addresses.get(&id).cloned());
        known.unwrap_or_else(|| self.candidate())
    }

    /// Notes who is active.
    pub fn set_active(&self, active: &v1::ControllerAddress) {
        if !active.address.is_empty() {
            let mut state = self.state.lock();
            state
                .addresses
                .insert(ControllerId(active.id), active.address.clone());
            state.active = Some(active.address.clone());
        }
    }

    /// Notes that this one is not active, or does not answer; `hint` is whom it named.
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

    /// This one does not answer, or is of no use. That nobody is gets told.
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

    /// One answers.
    pub fn record_reachable(&self) {
        if self.unreachable.lock().reset() {
            info!("a controller is reachable again");
        }
    }

    /// A connection to an address; made when it is first used, and made again when it broke.
    pub fn channel(&self, address: &str) -> Channel {
        let mut state = self.state.lock();
        let connect = || net::channel(address, CHANNEL_TIMEOUTS, self.node_security.as_ref());
        let channel = state.channels.entry(address.to_owned()).or_insert_with(connect);
        channel.clone()
    }
}

/// Why a controller does not answer, in words: the cause of a broken connection lies deep within.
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

    /// Those who ask share the turns, so the one that had just been left for its silence could be next again.
    #[test]
    fn any_except_skips_the_last_address() {
        let controllers = controllers();
        assert_eq!(
            [controllers.any_except("c:1"), controllers.any_except("c:1")],
            ["c:2", "c:2"]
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
