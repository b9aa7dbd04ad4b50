//! Splits the keys of a Kafka node between a controller and a broker.

use crate::config::catalogue::NodeRoles;
use crate::config::host_port::split_host_port;
use crate::config::listener_keys::{find_node_key, split_listener_prefix};
use crate::config::node::Role;
use crate::config::properties::{Properties, ValueOrigin};

/// The difference between the two IDs of a node with both roles.
const ID_OFFSET: i32 = 1000;
const CONTROLLER_NAMES: &str = "controller.listener.names";
const PROTOCOLS: &str = "listener.security.protocol.map";
const VOTERS: &str = "controller.quorum.voters";

/// Returns the properties of each node that replaces the Kafka node.
pub(super) fn split(kafka: &Properties, notes: &mut Vec<String>) -> Vec<(Role, Properties)> {
    let mut kafka = kafka.clone();
    let id = kafka
        .get("node.id")
        .or(kafka.get("broker.id"))
        .unwrap_or("1")
        .to_owned();
    let other_id = id
        .parse()
        .map_or(ID_OFFSET, |id: i32| id.saturating_add(ID_OFFSET))
        .to_string();
    kafka.0.remove("broker.id");
    let has_role = |role: &str| kafka.list("process.roles").any(|candidate| candidate == role);
    let ids = match (has_role("controller"), has_role("broker")) {
        (true, false) => vec![(Role::Controller, id)],
        (false, true) => vec![(Role::Broker, id)],
        // The quorum's configuration refers to the controller's ID.
        (true, true) => vec![(Role::Controller, id), (Role::Broker, other_id)],
        (false, false) => {
            add_controller(&mut kafka, &other_id, notes);
            vec![(Role::Controller, other_id), (Role::Broker, id)]
        }
    };
    let is_split = 1 < ids.len();
    if let [(_, controller), (_, broker)] = &ids[..] {
        notes.push(format!("the controller has node.id {controller} and the broker {broker}, each with a subdirectory of its own"));
    }
    notes.push(format!(
        "if Kafka uses {} on the same host, change log.dirs and metadata.log.dir in the new files; Kafka does not start with other data in its directories",
        log_dirs(&kafka)
    ));
    let node = |(role, id): (Role, String)| {
        let mut node = for_role(&kafka, role);
        set(&mut node, "node.id", id);
        if is_split {
            separate_directories(&kafka, &mut node, role);
        }
        if role == Role::Controller {
            allow_plaintext_listener(&mut node, notes);
        }
        (role, node)
    };
    ids.into_iter().map(node).collect()
}

fn set(properties: &mut Properties, key: &str, value: impl Into<String>) {
    properties.insert(key, value, ValueOrigin::File);
}

/// Adds a controller on loopback to the configuration of a broker that used ZooKeeper.
fn add_controller(kafka: &mut Properties, id: &str, notes: &mut Vec<String>) {
    let listeners = kafka.get("listeners").unwrap_or("PLAINTEXT://:9092").to_owned();
    let port = (9093..u16::MAX)
        .find(|port| !listeners.contains(&format!(":{port}")))
        .unwrap_or_default();
    let protocols = kafka
        .listener_names()
        .into_iter()
        .map(|name| format!("{name}:{},", kafka.listener_protocol(&name)));
    let protocols = kafka
        .get("listeners")
        .map_or("PLAINTEXT:PLAINTEXT,".to_owned(), |_| protocols.collect());
    set(kafka, PROTOCOLS, protocols + "CONTROLLER:PLAINTEXT");
    set(
        kafka,
        "listeners",
        format!("{listeners},CONTROLLER://127.0.0.1:{port}"),
    );
    set(kafka, CONTROLLER_NAMES, "CONTROLLER");
    set(kafka, VOTERS, format!("{id}@127.0.0.1:{port}"));
    notes.push(format!("process.roles was not set, so a single controller on 127.0.0.1:{port} was added; for several brokers, list the same controllers in {VOTERS} on every node"));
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
    for key in ["listeners", "advertised.listeners"] {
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
    let is_loopback = |entry: &str| {
        let address = entry.rsplit(['@', '/']).next().unwrap_or(entry);
        split_host_port(address).is_some_and(|(host, _)| matches!(host, "localhost" | "127.0.0.1" | "::1"))
    };
    if node.list("listeners").all(is_loopback) {
        return;
    }
    if node
        .list(VOTERS)
        .chain(node.list("controller.quorum.bootstrap.servers"))
        .all(is_loopback)
    {
        let on_loopback = |entry: &str| {
            let parts = entry.split_once("://").zip(entry.rsplit_once(':'));
            parts.map_or(entry.to_owned(), |((name, _), (_, port))| {
                format!("{name}://localhost:{port}")
            })
        };
        let listeners: Vec<String> = node.list("listeners").map(on_loopback).collect();
        set(node, "listeners", listeners.join(","));
        notes.push(
            "the controller listens on loopback only, because it has no TLS and the quorum is local"
                .to_owned(),
        );
    } else {
        set(node, "controller.listener.trusted.network", "true");
        notes.push("controller.listener.trusted.network=true was added, because the controller listener has no TLS; only nodes and operators must be able to reach it".to_owned());
    }
}
