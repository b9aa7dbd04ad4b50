//! The parser for `controller.quorum.voters` and `controller.quorum.bootstrap.servers`.

use ids::ControllerId;

use crate::error::ConfigError;
use crate::host_port::split_valid_host_port;
use crate::keys::{
    CONTROLLER_QUORUM_BOOTSTRAP_SERVERS as BOOTSTRAP_SERVERS, CONTROLLER_QUORUM_VOTERS as VOTERS,
};
use crate::node::NodeConfig;

/// A voter of the controller quorum, with the address at which other nodes reach it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Voter {
    pub id: ControllerId,
    /// A host name or address. It is resolved for every connection attempt.
    pub host: String,
    pub port: u16,
}

/// An address at which a node looks for the controllers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerAddress {
    /// The controller's ID, if it is configured.
    pub id: Option<ControllerId>,
    /// A host name or address. It is resolved for every connection attempt.
    pub host: String,
    pub port: u16,
}

/// Parses the voters, sorted by ID, and reports malformed entries and duplicates.
pub(crate) fn voters(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<Voter> {
    let mut found: Vec<Voter> = Vec::new();
    for entry in config.get(VOTERS) {
        let Some(voter) = parse_voter(&entry) else {
            let allowed = "must be id@host:port entries separated by commas, with IDs up to 2147483647 and ports up to 65535";
            errors.push(VOTERS.wrong_type(&entry, allowed));
            continue;
        };
        if is_unspecified(&voter.host) {
            let allowed = "must be an address that the other nodes can reach";
            errors.push(VOTERS.conflict(&entry, allowed));
        }
        if found.iter().any(|known| known.id == voter.id) {
            errors.push(VOTERS.conflict(&entry, "each voter ID may appear only once"));
        } else if found
            .iter()
            .any(|known| known.host == voter.host && known.port == voter.port)
        {
            errors.push(VOTERS.conflict(&entry, "each address may appear only once"));
        }
        found.push(voter);
    }
    found.sort_by_key(|voter| voter.id);
    found
}

/// Returns a broker's controller addresses: the voters, or the bootstrap servers if there are no voters.
pub(crate) fn controllers(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Vec<ControllerAddress> {
    let voters = voters(config, errors);
    if voters.iter().any(|voter| voter.id.0 == config.node_id().0) {
        let provided = config.raw_value(VOTERS.name).unwrap_or_default();
        let allowed = "must not include this node's ID, because this node is a broker";
        errors.push(VOTERS.conflict(provided, allowed));
    }
    if !voters.is_empty() {
        let address = |voter: Voter| ControllerAddress {
            id: Some(voter.id),
            host: voter.host,
            port: voter.port,
        };
        return voters.into_iter().map(address).collect();
    }
    let found = parse_bootstrap_servers(config, errors);
    if found.is_empty()
        && !errors
            .iter()
            .any(|error| error.key == VOTERS.name || error.key == BOOTSTRAP_SERVERS.name)
    {
        errors.push(VOTERS.missing("list the controllers as id@host:port, separated by commas"));
    }
    found
}

/// Parses the bootstrap servers, and reports malformed entries.
pub(crate) fn parse_bootstrap_servers(
    config: &NodeConfig,
    errors: &mut Vec<ConfigError>,
) -> Vec<ControllerAddress> {
    let mut found = Vec::new();
    for entry in config.get(BOOTSTRAP_SERVERS) {
        match host_and_port(&entry) {
            Some((host, port)) => found.push(ControllerAddress { id: None, host, port }),
            None => errors.push(BOOTSTRAP_SERVERS.wrong_type(
                &entry,
                "must be host:port entries separated by commas, with ports up to 65535",
            )),
        }
    }
    found
}

fn parse_voter(entry: &str) -> Option<Voter> {
    let (id, address) = entry.split_once('@')?;
    let id: i32 = id.parse().ok().filter(|id| *id >= 0)?;
    let (host, port) = host_and_port(address)?;
    Some(Voter {
        id: ControllerId(id),
        host,
        port,
    })
}

/// Parses a host, without IPv6 brackets, and a non-zero port. A listener name prefix is allowed.
fn host_and_port(address: &str) -> Option<(String, u16)> {
    let address = address.split_once("://").map_or(address, |(_, address)| address);
    let (host, port) = split_valid_host_port(address)?;
    (!host.is_empty() && port != 0).then(|| (host.to_owned(), port))
}

/// Returns true for a wildcard address, which cannot be connected to.
pub(crate) fn is_unspecified(host: &str) -> bool {
    host == "0.0.0.0" || host == "::"
}
