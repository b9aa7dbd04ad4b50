//! Classifies the keys of a Kafka configuration.

use metadata::security::TOKEN_SECRET_KEY;

use crate::broker::STANDARD_AUTHORIZER;
use crate::catalogue::{Scope, catalogue};
use crate::error::{ConfigError, ConfigErrorKind};
use crate::keys::{OBJECT_STORE_URL as URL, REMOTE_LOG_STORAGE_SYSTEM_ENABLE as SYSTEM_ENABLE};
use crate::listener_keys::find_node_key;
use crate::node::{NodeConfig, NodeId, Role};
use crate::properties::{Properties, ValueOrigin};
use crate::providers::{PROVIDER_PREFIX, ProviderKind, split_at_placeholder};
use crate::sasl_parser::is_custom_class;

/// What becomes of a key in Millrace.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ImportStatus {
    Served,
    WithoutEffect,
    /// Removed in Kafka 4.0.
    Removed,
    /// Apache Kafka does not have the key.
    VendorSpecific,
    /// The node does not start until the operator changes or removes the key.
    Unsupported,
}

/// One key or variable of the input.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedKey {
    pub key: String,
    pub status: ImportStatus,
    /// The reason or the next step; may be empty.
    pub note: String,
    /// The key is unsupported only because it looks like a mistake.
    pub(super) is_ignored_by_kafka: bool,
}

impl ImportedKey {
    pub(super) fn new(key: &str, status: ImportStatus, note: String) -> Self {
        Self {
            key: key.to_owned(),
            status,
            note,
            is_ignored_by_kafka: false,
        }
    }
}

/// The keys that must be 1 in a cluster with one broker, or else groups and transactions do not work.
pub(super) const SINGLE_REPLICA_KEYS: [&str; 5] = [
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "transaction.state.log.min.isr",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.min.isr",
];

/// The prefixes of the keys of well-known distributions and plugins.
const VENDOR_PREFIXES: [&str; 5] = [
    "confluent.",
    "cruise.control.",
    "strimzi.",
    "kafka.rest.",
    "ldap.",
];

/// Keys of other distributions that decide where replicas are, or who has access.
const VENDOR_PROTECTIONS: [&str; 3] = [
    "confluent.log.placement.constraints",
    "confluent.offsets.topic.placement.constraints",
    "confluent.authorizer.access.rule.providers",
];

const AUTHORIZER: &str = "authorizer.class.name";
const CUSTOM_CLASS: &str = "custom Java classes are not supported";

/// The keys, and prefixes of keys, that Kafka 4.0 and earlier versions removed.
const REMOVED: [&str; 21] = [
    "zookeeper.",
    "password.encoder.",
    "log.message.format.version",
    "log.message.downconversion.enable",
    "log.message.timestamp.difference.max.ms",
    "inter.broker.protocol.version",
    "broker.id.generation.enable",
    "reserved.broker.max.id",
    "control.plane.listener.name",
    "controlled.shutdown.max.retries",
    "controlled.shutdown.retry.backoff.ms",
    "leader.imbalance.per.broker.percentage",
    "offsets.commit.required.acks",
    "auto.include.jmx.reporter",
    "metrics.jmx.blacklist",
    "metrics.jmx.whitelist",
    "advertised.host.name",
    "advertised.port",
    "host.name",
    "port",
    "quota.producer.default",
];

pub(super) fn classify(key: &str, text: &str) -> ImportedKey {
    let (status, note) = status(key, text.trim());
    let is_unknown = find_node_key(key).is_none() && !key.starts_with(PROVIDER_PREFIX);
    let is_protection = VENDOR_PROTECTIONS.contains(&key) || key.starts_with("delegation.token.");
    ImportedKey {
        is_ignored_by_kafka: status == ImportStatus::Unsupported && is_unknown && !is_protection,
        ..ImportedKey::new(key, status, note)
    }
}

/// Rejects an input of which most keys would be dropped. The result would be a broker with default settings.
pub(super) fn check_is_understood(input: &Properties) -> Result<(), ConfigError> {
    let is_of_vendor = |key: &str| VENDOR_PREFIXES.iter().any(|prefix| key.starts_with(prefix));
    let (unknown, understood): (Vec<_>, Vec<_>) = input
        .iter()
        .filter(|(key, _)| !is_of_vendor(key))
        .partition(|(key, text)| status(key, text.trim()).0 == ImportStatus::VendorSpecific);
    let is_of_client = input.get("bootstrap.servers").is_some() && input.get("listeners").is_none();
    if understood.is_empty() || understood.len() < unknown.len() || is_of_client {
        let allowed = format!(
            "Kafka knows {} of these {} settings, so they do not configure a broker or controller; pass a \
             server.properties, or the KAFKA_* variables with --env-file",
            understood.len(),
            understood.len() + unknown.len()
        );
        return Err(ConfigError::new(
            "the input",
            None,
            ConfigErrorKind::Syntax,
            allowed,
        ));
    }
    Ok(())
}

fn status(name: &str, text: &str) -> (ImportStatus, String) {
    if let Some(reason) = unsupported_value(name, text) {
        return (ImportStatus::Unsupported, reason.to_owned());
    }
    if name.starts_with(PROVIDER_PREFIX) || name == "process.roles" {
        return (ImportStatus::Served, String::new());
    }
    let mut node = NodeConfig::with_defaults(Role::Broker, NodeId(0));
    let has_placeholder = split_at_placeholder(text).is_some();
    match node.set(name, text.to_owned(), ValueOrigin::File) {
        Ok(()) if node.warnings().iter().any(|warning| warning.hint.is_none()) => {
            (ImportStatus::WithoutEffect, String::new())
        }
        Ok(()) => (ImportStatus::Served, String::new()),
        Err(error) if error.kind == ConfigErrorKind::UnknownKey => unknown_status(name),
        Err(error) if has_placeholder && error.kind != ConfigErrorKind::Unsupported => {
            (ImportStatus::Served, String::new())
        }
        Err(error) => (ImportStatus::Unsupported, error.allowed),
    }
}

fn unsupported_value(name: &str, text: &str) -> Option<&'static str> {
    let key = find_node_key(name).map_or(name, |key| key.name);
    let is_custom = match key {
        _ if text.is_empty() => false,
        AUTHORIZER => text != STANDARD_AUTHORIZER,
        _ if key.starts_with(PROVIDER_PREFIX) => {
            key.ends_with(".class") && ProviderKind::from_class(text).is_none()
        }
        _ => is_custom_class(key, text),
    };
    is_custom.then_some(CUSTOM_CLASS)
}

fn unknown_status(name: &str) -> (ImportStatus, String) {
    let is_removed = |removed: &&str| name == *removed || removed.ends_with('.') && name.starts_with(removed);
    if REMOVED.iter().any(is_removed) {
        return (ImportStatus::Removed, String::new());
    }
    if VENDOR_PROTECTIONS.contains(&name) {
        return (
            ImportStatus::Unsupported,
            "Millrace would not enforce this setting".to_owned(),
        );
    }
    match catalogue().nearest(Scope::Node, name) {
        Some(similar) => (
            ImportStatus::Unsupported,
            format!("Kafka ignores this key; did you mean {similar}?"),
        ),
        None if name.starts_with("listener.name.") && name.contains(".ssl.") => (
            ImportStatus::Unsupported,
            "Kafka ignores this key; check its spelling".to_owned(),
        ),
        None => (ImportStatus::VendorSpecific, String::new()),
    }
}

/// The authorizers of ZooKeeper clusters evaluate ACLs in the same way as their successor.
pub(super) fn replace_zookeeper_authorizer(properties: &mut Properties, notes: &mut Vec<String>) {
    const PREDECESSORS: [&str; 2] = [
        "kafka.security.authorizer.AclAuthorizer",
        "kafka.security.auth.SimpleAclAuthorizer",
    ];
    if let Some(class) = properties
        .get(AUTHORIZER)
        .filter(|class| PREDECESSORS.contains(class))
    {
        notes.push(format!(
            "{AUTHORIZER} is now {STANDARD_AUTHORIZER}, the successor of {class}"
        ));
        properties.insert(AUTHORIZER, STANDARD_AUTHORIZER, ValueOrigin::File);
    }
}

/// Kafka 4.0 removed the former name of the key.
pub(super) fn rename_token_secret(properties: &mut Properties, notes: &mut Vec<String>) {
    const FORMER: &str = "delegation.token.master.key";
    if let Some(secret) = properties.0.remove(FORMER) {
        properties.0.entry(TOKEN_SECRET_KEY.to_owned()).or_insert(secret);
        notes.push(format!("{FORMER} is now {TOKEN_SECRET_KEY}"));
    }
}

/// Kafka's store is configured in the keys of a plugin, which cannot be translated.
pub(super) fn require_store_url(properties: &Properties, keys: &mut [ImportedKey]) {
    let is_enabled = properties
        .get(SYSTEM_ENABLE.name)
        .is_some_and(|text| text.trim().eq_ignore_ascii_case("true"));
    let key = keys.iter_mut().find(|key| key.key == SYSTEM_ENABLE.name);
    if let Some(key) = key
        && is_enabled
        && properties.get(URL.name).is_none()
    {
        key.status = ImportStatus::Unsupported;
        key.note = format!(
            "storage plugins and their objects are not supported; set {URL} to an empty bucket or prefix"
        );
    }
}
