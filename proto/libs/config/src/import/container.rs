//! The defaults and checks that apply when the nodes run in a container, in place of Kafka.

use super::bitnami;
use super::images::Variables;
use super::listeners::{ADVERTISED, DEFAULT_LISTENERS, LISTENERS, PROTOCOLS};
use super::quorum::{self, ROLES};
use super::status::{ImportStatus, ImportedKey, SINGLE_REPLICA_KEYS};
use crate::error::ConfigError;
use crate::keys::CONTROLLER_QUORUM_VOTERS as VOTERS;
use crate::properties::{Properties, ValueOrigin};

const CREDENTIALS: &str = "initial.scram.credentials";
const ZOOKEEPER: &str = "zookeeper.connect";

/// What an import needs to know about its container.
pub struct Container<'a> {
    /// The log directory if none is configured.
    pub data_dir: &'a str,
    /// Returns true if a file or directory exists.
    pub exists: &'a dyn Fn(&str) -> bool,
    /// The arguments of `kafka-storage format --add-scram`.
    pub scram_credentials: &'a [String],
}

impl Container<'_> {
    /// Adds the defaults from which other keys are derived.
    pub(super) fn insert_defaults(&self, kafka: &mut Properties, variables: &Variables<'_>) {
        if kafka.get("log.dir").is_none() {
            kafka.insert_default("log.dirs", self.data_dir);
        }
        let address_keys = [
            LISTENERS,
            ADVERTISED,
            "host.name",
            "port",
            "advertised.host.name",
            "advertised.port",
        ];
        if address_keys.iter().all(|key| kafka.get(key).is_none()) {
            kafka.insert_default(LISTENERS, DEFAULT_LISTENERS);
            // Bitnami's image advertises the container's host name.
            if !bitnami::is_image_of(variables) {
                kafka.insert_default(ADVERTISED, "PLAINTEXT://localhost:9092");
            }
        }
        // Only confluent-local has a default for this listener.
        let has_host_listener = kafka
            .list(ADVERTISED)
            .any(|entry| entry.starts_with("PLAINTEXT_HOST://"));
        if has_host_listener && kafka.get(PROTOCOLS).is_none() {
            kafka.insert_default(
                PROTOCOLS,
                "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
            );
            kafka.insert_default("group.initial.rebalance.delay.ms", "0");
            insert_single_node_defaults(kafka);
        }
    }

    /// Adds the defaults that depend on the quorum and on the image's users.
    pub(super) fn insert_node_defaults(&self, kafka: &mut Properties) {
        // Compose stops all containers at once, and kills them after ten seconds.
        kafka.insert_default("restart.lease.wait.ms", "1000");
        let is_only_broker = quorum::has_role(kafka, "controller") || kafka.get(ROLES).is_none();
        if is_only_broker && quorum::is_local(kafka) && kafka.list(VOTERS.name).count() <= 1 {
            insert_single_node_defaults(kafka);
            // A new controller waits for two election timeouts for a quorum that it may belong to. This one has no peers.
            if kafka.get("controller.quorum.election.timeout.ms").is_none() {
                kafka.insert_default("controller.quorum.fetch.timeout.ms", "200");
            }
        }
        let added = self.scram_credentials.iter().map(String::as_str);
        let credentials: Vec<&str> = kafka.get(CREDENTIALS).into_iter().chain(added).collect();
        if !credentials.is_empty() {
            kafka.insert(CREDENTIALS, credentials.join(";"), ValueOrigin::File);
        }
    }
}

fn insert_single_node_defaults(kafka: &mut Properties) {
    for key in SINGLE_REPLICA_KEYS {
        kafka.insert_default(key, "1");
    }
}

/// Brokers that found each other through ZooKeeper would each become a cluster of their own.
///
/// # Errors
/// The broker's ID or a replication factor shows that there are other brokers.
pub(super) fn check_zookeeper_broker(kafka: &Properties, notes: &mut Vec<String>) -> Result<(), ConfigError> {
    if kafka.get(ZOOKEEPER).is_none() || kafka.get(ROLES).is_some() {
        return Ok(());
    }
    let is_above_one = |key: &&str| kafka.get(key).and_then(|text| text.parse::<i64>().ok()) > Some(1);
    let mut keys = SINGLE_REPLICA_KEYS.into_iter().chain([
        "default.replication.factor",
        "min.insync.replicas",
        "broker.id",
    ]);
    if let Some(key) = keys.find(is_above_one) {
        let allowed = format!(
            "this value suggests several brokers, but Millrace does not use ZooKeeper to connect them. For a cluster, set \
             KAFKA_PROCESS_ROLES and KAFKA_CONTROLLER_QUORUM_VOTERS as for KRaft. For a single node, set {key} to 1"
        );
        return Err(ConfigError::conflict(
            key,
            kafka.get(key).unwrap_or_default(),
            allowed,
        ));
    }
    notes.push(
        "ZooKeeper is not used: this broker is a cluster of its own, which other brokers do not join"
            .to_owned(),
    );
    Ok(())
}

/// Turns the unsupported keys that protect nothing in Kafka into notes.
pub(super) fn drop_harmless_keys(keys: &mut [ImportedKey], notes: &mut Vec<String>) {
    for key in keys.iter_mut().filter(|key| key.is_ignored_by_kafka) {
        key.status = ImportStatus::WithoutEffect;
        notes.push(format!("{} is left out: {}", key.key, key.note));
    }
}
