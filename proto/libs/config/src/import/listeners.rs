//! Derives `listeners` and `advertised.listeners` where they are not set.

use crate::properties::{Properties, ValueOrigin};

pub(super) const LISTENERS: &str = "listeners";
pub(super) const ADVERTISED: &str = "advertised.listeners";
pub(super) const PROTOCOLS: &str = "listener.security.protocol.map";
pub(super) const DEFAULT_LISTENERS: &str = "PLAINTEXT://:9092";

/// Converts the keys with which Kafka was configured before it had listeners.
pub(super) fn convert_host_and_port(kafka: &mut Properties, notes: &mut Vec<String>) {
    if kafka.get(LISTENERS).is_none() && (kafka.get("host.name").is_some() || kafka.get("port").is_some()) {
        let listener = plaintext_listener(kafka.get("host.name"), kafka.get("port"));
        notes.push(format!("host.name and port became {LISTENERS}={listener}"));
        kafka.insert(LISTENERS, listener, ValueOrigin::File);
    }
    let host = kafka.get("advertised.host.name");
    let port = kafka.get("advertised.port");
    if kafka.get(ADVERTISED).is_none() && (host.is_some() || port.is_some()) {
        let listener = plaintext_listener(host.or(kafka.get("host.name")), port.or(kafka.get("port")));
        notes.push(format!(
            "advertised.host.name and advertised.port became {ADVERTISED}={listener}"
        ));
        kafka.insert(ADVERTISED, listener, ValueOrigin::File);
    }
}

fn plaintext_listener(host: Option<&str>, port: Option<&str>) -> String {
    let port = port.unwrap_or("9092");
    match host.unwrap_or_default() {
        host if host.contains(':') => format!("PLAINTEXT://[{host}]:{port}"),
        host => format!("PLAINTEXT://{host}:{port}"),
    }
}

/// The images of Apache and Confluent bind each advertised port on all addresses.
pub(super) fn derive_from_advertised(kafka: &mut Properties) {
    let is_variable = kafka
        .0
        .get(ADVERTISED)
        .is_some_and(|advertised| advertised.origin == ValueOrigin::Environment);
    if !is_variable || kafka.get(LISTENERS).is_some() {
        return;
    }
    let listeners: Vec<String> = kafka
        .list(ADVERTISED)
        .map(|entry| with_host(entry, "0.0.0.0"))
        .collect();
    kafka.insert(LISTENERS, listeners.join(","), ValueOrigin::Environment);
}

/// Replaces the host of a listener. An entry that cannot be parsed stays, and is reported later.
pub(super) fn with_host(entry: &str, host: &str) -> String {
    match entry.split_once("://").zip(entry.rsplit_once(':')) {
        Some(((name, _), (_, port))) => format!("{name}://{host}:{port}"),
        None => entry.to_owned(),
    }
}

/// Returns the address of the bound listener with this name.
pub(super) fn bound_address<'a>(kafka: &'a Properties, name: &str) -> Option<&'a str> {
    let mut listeners = kafka.list(LISTENERS).filter_map(|entry| entry.split_once("://"));
    let found = listeners.find(|(bound, _)| bound.eq_ignore_ascii_case(name));
    found.map(|(_, address)| address)
}
