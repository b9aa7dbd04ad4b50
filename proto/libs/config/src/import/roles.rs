//! Splits the keys of a Kafka node between a controller and a broker.

use super::listeners::{ADVERTISED, LISTENERS, with_host};
use super::quorum::{self, CONTROLLER_NAMES, has_role, is_loopback};
use crate::catalogue::NodeRoles;
use crate::keys::CONTROLLER_QUORUM_VOTERS as VOTERS;
use crate::listener_keys::{find_node_key, split_listener_prefix};
use crate::node::Role;
use crate::properties::{Properties, ValueOrigin};

/// The difference between the two IDs of a node with both roles.
const ID_OFFSET: i32 = 1000;
/// What is added to the ID of every controller in a container.
const CONTAINER_ID_OFFSET: i32 = 9000;

/// How the nodes get their IDs and directories.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// The controllers keep their IDs, because not every node's file need be imported.
    Files,
    /// The brokers keep their IDs, which clients see. Each node has a subdirectory, so that it never opens Kafka's files.
    Container,
}

/// Returns the properties of each node that replaces the Kafka node.
pub(super) fn split(kafka: &Properties, layout: Layout, notes: &mut Vec<String>) -> Vec<(Role, Properties)> {
    let mut kafka = kafka.clone();
    let ids = match layout {
        Layout::Files => assign_file_ids(&mut kafka, notes),
        Layout::Container => assign_container_ids(&mut kafka),
    };
    kafka.0.remove("broker.id");
    let has_subdirectories = layout == Layout::Container || ids.len() > 1;
    let node = |(role, id): (Role, String)| {
        let mut node = for_role(&kafka, role);
        set(&mut node, "node.id", id);
        if has_subdirectories {
            separate_directories(&kafka, &mut node, role);
        }
        if role == Role::Controller {
            allow_plaintext_listener(&mut node, notes);
        }
        (role, node)
    };
    ids.into_iter().map(node).collect()
}

fn assign_file_ids(kafka: &mut Properties, notes: &mut Vec<String>) -> Vec<(Role, String)> {
    let id = quorum::node_id(kafka).to_owned();
    let other_id = add_to_id(&id, ID_OFFSET);
    let ids = match (has_role(kafka, "controller"), has_role(kafka, "broker")) {
        (true, false) => vec![(Role::Controller, id)],
        (false, true) => vec![(Role::Broker, id)],
        (true, true) => vec![(Role::Controller, id), (Role::Broker, other_id)],
        (false, false) => {
            quorum::add_controller(kafka, &other_id, notes);
            vec![(Role::Controller, other_id), (Role::Broker, id)]
        }
    };
    if let [(_, controller), (_, broker)] = &ids[..] {
        notes.push(format!("the controller has node.id {controller} and the broker {broker}, each with a subdirectory of its own"));
    }
    notes.push(format!(
        "if Kafka uses {} on the same host, change log.dirs and metadata.log.dir in the new files; Kafka does not start with other data in its directories",
        log_dirs(kafka)
    ));
    ids
}

fn assign_container_ids(kafka: &mut Properties) -> Vec<(Role, String)> {
    let id = quorum::node_id(kafka).to_owned();
    if kafka.get(quorum::ROLES).is_none() {
        quorum::add_controller(kafka, &id, &mut Vec::new());
        set(kafka, quorum::ROLES, "broker,controller");
    }
    let renumber = |voter: &str| match voter.split_once('@') {
        Some((id, address)) => format!("{}@{address}", add_to_id(id, CONTAINER_ID_OFFSET)),
        None => voter.to_owned(),
    };
    let voters: Vec<String> = kafka.list(VOTERS.name).map(renumber).collect();
    if !voters.is_empty() {
        set(kafka, VOTERS.name, voters.join(","));
    }
    let mut ids = vec![
        (Role::Controller, add_to_id(&id, CONTAINER_ID_OFFSET)),
        (Role::Broker, id),
    ];
    ids.retain(|(role, _)| has_role(kafka, role.name()));
    ids
}

/// An ID that is not a number stays, and is reported later.
fn add_to_id(id: &str, offset: i32) -> String {
    match id.parse::<i32>() {
        Ok(number) => number.saturating_add(offset).to_string(),
        Err(_) => id.to_owned(),
    }
}

fn set(properties: &mut Properties, key: &str, value: impl Into<String>) {
    properties.insert(key, value, ValueOrigin::File);
}

fn for_role(kafka: &Properties, role: Role) -> Properties {
    let is_controller_listener = |name: &str| {
        kafka
            .list(CONTROLLER_NAMES)
            .any(|controller| controller.eq_ignore_ascii_case(name))
    };
    let controller_uses = |part: &str| {
        kafka
            .list(CONTROLLER_NAMES)
            .any(|listener| kafka.listener_protocol(listener).contains(part))
    };
    let mut node = kafka.clone();
    node.0.retain(|name, _| {
        let roles = find_node_key(name).and_then(|key| key.roles);
        match (role, split_listener_prefix(name)) {
            (Role::Broker, _) => roles != Some(NodeRoles::Controllers),
            (Role::Controller, Some((listener, _))) => is_controller_listener(listener),
            (Role::Controller, None) if name.starts_with("ssl.") && !controller_uses("SSL") => false,
            (Role::Controller, None) if name.starts_with("sasl.") && !controller_uses("SASL") => false,
            (Role::Controller, None) => roles != Some(NodeRoles::Brokers),
        }
    });
    for key in [LISTENERS, ADVERTISED] {
        let is_own = |entry: &&str| {
            let name = entry.split_once("://").map(|(name, _)| name);
            name.is_none_or(|name| is_controller_listener(name) == (role == Role::Controller))
        };
        let own: Vec<&str> = kafka.list(key).filter(is_own).collect();
        if own.is_empty() {
            drop(node.0.remove(key))
        } else {
            node.0
                .get_mut(key)
                .into_iter()
                .for_each(|setting| setting.text = own.join(","))
        }
    }
    set(&mut node, "process.roles", role.name());
    node
}

fn log_dirs(kafka: &Properties) -> &str {
    let configured = kafka.get("log.dirs").or(kafka.get("log.dir"));
    configured.unwrap_or("/tmp/kafka-logs")
}

pub(super) fn kafka_dirs(kafka: &Properties) -> Vec<String> {
    let dirs = log_dirs(kafka).split(',').chain(kafka.get("metadata.log.dir"));
    dirs.map(|dir| dir.trim().to_owned()).collect()
}

/// Two processes cannot share a directory.
fn separate_directories(kafka: &Properties, node: &mut Properties, role: Role) {
    let dirs = log_dirs(kafka);
    let below = |dir: &str| format!("{}/{}", dir.trim().trim_end_matches('/'), role.name());
    let mut own: Vec<String> = dirs.split(',').map(below).collect();
    if role == Role::Controller {
        own.truncate(1);
        if let Some(dir) = kafka.get("metadata.log.dir") {
            set(node, "metadata.log.dir", below(dir));
        }
    }
    let key = if kafka.get("log.dirs").is_none() && kafka.get("log.dir").is_some() {
        "log.dir"
    } else {
        "log.dirs"
    };
    set(node, key, own.join(","));
}

/// A controller does not expose a listener without TLS unless configured to.
fn allow_plaintext_listener(node: &mut Properties, notes: &mut Vec<String>) {
    if node
        .list(CONTROLLER_NAMES)
        .all(|name| node.listener_protocol(name).ends_with("SSL"))
    {
        return;
    }
    if node.list(LISTENERS).all(is_loopback) {
        return;
    }
    if quorum::is_local(node) {
        let listeners: Vec<String> = node
            .list(LISTENERS)
            .map(|entry| with_host(entry, "localhost"))
            .collect();
        set(node, LISTENERS, listeners.join(","));
        notes.push(
            "the controller listens on loopback only, because it has no TLS and the quorum is local"
                .to_owned(),
        );
    } else {
        set(node, "controller.listener.trusted.network", "true");
        notes.push("controller.listener.trusted.network=true was added, because the controller listener has no TLS; only nodes and operators must be able to reach it".to_owned());
    }
}
