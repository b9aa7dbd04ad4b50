//! Completes the roles, the controller listener and the quorum of a Kafka node.

use super::listeners::{DEFAULT_LISTENERS, LISTENERS, PROTOCOLS, bound_address};
use crate::error::ConfigError;
use crate::host_port::{format_host_port, split_host_port};
use crate::keys::{
    CONTROLLER_QUORUM_BOOTSTRAP_SERVERS as BOOTSTRAP_SERVERS, CONTROLLER_QUORUM_VOTERS as VOTERS,
};
use crate::properties::{Properties, ValueOrigin};
use crate::voters::is_unspecified;

pub(super) const ROLES: &str = "process.roles";
pub(super) const CONTROLLER_NAMES: &str = "controller.listener.names";
const CONTROLLER: &str = "CONTROLLER";

/// Leaves the roles unset only for a broker without any sign of KRaft.
///
/// # Errors
/// The node's ID cannot be derived.
pub(super) fn complete(kafka: &mut Properties, notes: &mut Vec<String>) -> Result<(), ConfigError> {
    let has_listener = bound_address(kafka, controller_listener(kafka)).is_some();
    let uses_zookeeper = kafka.get("zookeeper.connect").is_some();
    if kafka.get(ROLES).is_none() {
        if !has_quorum(kafka) && (uses_zookeeper || !has_listener) {
            return Ok(());
        }
        let roles = match kafka.list(LISTENERS).count() {
            _ if !has_listener => "broker",
            1 => "controller",
            _ => "broker,controller",
        };
        notes.push(format!(
            "{ROLES} was not set, and is {roles} because of the listeners"
        ));
        kafka.insert(ROLES, roles, ValueOrigin::File);
    }
    let roles: Vec<&str> = kafka
        .list(ROLES)
        .flat_map(|entry| entry.split([';', ' ']))
        .filter(|role| !role.is_empty())
        .collect();
    if roles.iter().any(|role| !["broker", "controller"].contains(role)) {
        let allowed = "must be broker, controller or broker,controller";
        return Err(ConfigError::conflict(
            ROLES,
            kafka.get(ROLES).unwrap_or_default(),
            allowed,
        ));
    }
    kafka.insert(ROLES, roles.join(","), ValueOrigin::File);
    if kafka.get(CONTROLLER_NAMES).is_none() {
        kafka.insert(CONTROLLER_NAMES, CONTROLLER, ValueOrigin::File);
    }
    complete_node_id(kafka)?;
    if has_role(kafka, "controller") && !has_quorum(kafka) {
        let id = node_id(kafka).to_owned();
        add_sole_voter(kafka, &id, notes);
    }
    Ok(())
}

fn complete_node_id(kafka: &mut Properties) -> Result<(), ConfigError> {
    if kafka.get("node.id").or(kafka.get("broker.id")).is_some() || kafka.get(VOTERS.name).is_none() {
        return Ok(());
    }
    let voters: Vec<&str> = kafka.list(VOTERS.name).collect();
    if let [voter] = voters[..]
        && let Some((id, _)) = voter.split_once('@')
        && has_role(kafka, "controller")
    {
        kafka.insert("node.id", id.to_owned(), ValueOrigin::File);
        return Ok(());
    }
    Err(ConfigError::missing("node.id", "set it to the ID of this node"))
}

/// Gives the configuration of a broker that used ZooKeeper a controller on loopback.
pub(super) fn add_controller(kafka: &mut Properties, id: &str, notes: &mut Vec<String>) {
    let name = if bound_address(kafka, CONTROLLER).is_some() {
        "KRAFT_CONTROLLER"
    } else {
        CONTROLLER
    };
    kafka.insert(CONTROLLER_NAMES, name, ValueOrigin::File);
    add_sole_voter(kafka, id, notes);
}

fn add_sole_voter(kafka: &mut Properties, id: &str, notes: &mut Vec<String>) {
    let name = controller_listener(kafka).to_owned();
    if bound_address(kafka, &name).is_none() {
        add_loopback_listener(kafka, &name);
    }
    let bound = bound_address(kafka, &name).and_then(split_host_port);
    let address = match bound {
        Some((host, port)) if !host.is_empty() && !is_unspecified(host) => format_host_port(host, port),
        Some((_, port)) => format_host_port("localhost", port),
        None => return,
    };
    kafka.insert(VOTERS.name, format!("{id}@{address}"), ValueOrigin::File);
    notes.push(format!(
        "no quorum was set, so this node has a single controller on {address}; for several nodes, list the same \
         controllers in {VOTERS} on each"
    ));
}

fn add_loopback_listener(kafka: &mut Properties, name: &str) {
    let listeners = kafka.get(LISTENERS).unwrap_or(DEFAULT_LISTENERS).to_owned();
    let port = (9093..u16::MAX)
        .find(|port| !listeners.contains(&format!(":{port}")))
        .unwrap_or_default();
    kafka.insert(
        LISTENERS,
        format!("{listeners},{name}://127.0.0.1:{port}"),
        ValueOrigin::File,
    );
    // Without a map, a controller listener is plaintext.
    if let Some(protocols) = kafka.get(PROTOCOLS)
        && kafka.listener_protocol(name).eq_ignore_ascii_case(name)
    {
        kafka.insert(
            PROTOCOLS,
            format!("{protocols},{name}:PLAINTEXT"),
            ValueOrigin::File,
        );
    }
}

fn controller_listener(kafka: &Properties) -> &str {
    kafka.list(CONTROLLER_NAMES).next().unwrap_or(CONTROLLER)
}

fn has_quorum(kafka: &Properties) -> bool {
    kafka
        .get(VOTERS.name)
        .or(kafka.get(BOOTSTRAP_SERVERS.name))
        .is_some()
}

pub(super) fn has_role(kafka: &Properties, role: &str) -> bool {
    kafka.list(ROLES).any(|candidate| candidate == role)
}

/// With `broker.id=-1`, ZooKeeper generated an ID.
pub(super) fn node_id(kafka: &Properties) -> &str {
    let configured = kafka.get("node.id").or(kafka.get("broker.id"));
    configured.filter(|id| *id != "-1").unwrap_or("1")
}

/// Returns true if every controller is on this host. So is the one that a ZooKeeper broker gets.
pub(super) fn is_local(kafka: &Properties) -> bool {
    kafka
        .list(VOTERS.name)
        .chain(kafka.list(BOOTSTRAP_SERVERS.name))
        .all(is_loopback)
}

/// Returns true if a listener, a voter or a bootstrap server has a loopback address.
pub(super) fn is_loopback(entry: &str) -> bool {
    let address = entry.rsplit(['@', '/']).next().unwrap_or(entry);
    split_host_port(address).is_some_and(|(host, _)| matches!(host, "localhost" | "127.0.0.1" | "::1"))
}
