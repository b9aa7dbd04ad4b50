//! Compares descriptions with those that Apache Kafka 4.4.0 returned for the same settings and overrides.

use std::collections::BTreeMap;

use super::{broker, pairs};
use crate::{
    ConfigDescription, ConfigLayers, Synonym, describe_broker, describe_cluster_default, describe_topic,
};

const RECORDED: &str = include_str!("described.tsv");

/// The configuration file of the recorded node, without `log.flush.interval.ms`, which Millrace rejects there.
const FILE: [(&str, &str); 20] = [
    ("node.id", "1"),
    ("controller.quorum.voters", "2@127.0.0.1:23092"),
    ("controller.listener.names", "CONTROLLER"),
    ("log.dirs", "/data"),
    (
        "listener.security.protocol.map",
        "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    ),
    ("offsets.topic.replication.factor", "1"),
    ("transaction.state.log.replication.factor", "1"),
    ("transaction.state.log.min.isr", "1"),
    ("share.coordinator.state.topic.replication.factor", "1"),
    ("share.coordinator.state.topic.min.isr", "1"),
    ("log.retention.hours", "2"),
    ("log.retention.minutes", "90"),
    ("log.roll.ms", "7200000"),
    ("log.roll.jitter.hours", "1"),
    ("min.insync.replicas", "2"),
    ("log.cleanup.policy", "compact,delete"),
    ("compression.type", "gzip"),
    ("log.cleaner.min.cleanable.ratio", "0.00010"),
    ("auto.create.topics.enable", "FALSE"),
    ("advertised.listeners", "PLAINTEXT://127.0.0.1:23093"),
];

/// Overrides of the topic, of the broker and of all brokers. Kafka itself added `min.insync.replicas`.
const TOPIC: [(&str, &str); 3] = [
    ("retention.bytes", " +7 "),
    ("preallocate", "TRUE"),
    ("min.cleanable.dirty.ratio", "0.25"),
];
const BROKER: [(&str, &str); 3] = [
    ("log.roll.ms", "5000000"),
    ("message.max.bytes", "3000000"),
    ("follower.replication.throttled.rate", "5"),
];
const CLUSTER: [(&str, &str); 5] = [
    ("log.retention.ms", "100000"),
    ("log.flush.interval.ms", "50000"),
    ("message.max.bytes", "2000000"),
    ("min.insync.replicas", "2"),
    ("nonsense", "1"),
];

fn recorded(resource: &str) -> BTreeMap<&'static str, String> {
    let rows = RECORDED
        .lines()
        .filter_map(|line| line.strip_prefix(resource)?.strip_prefix('\t'));
    rows.filter_map(|row| row.split_once('\t'))
        .map(|(key, rest)| (key, rest.to_owned()))
        .collect()
}

/// Formats a description as in the recording.
fn row(entry: &ConfigDescription) -> String {
    let text = |value: &Option<String>| value.clone().unwrap_or_else(|| "-".to_owned());
    let yes = |flag| if flag { "y" } else { "n" };
    let format_synonym = |one: &Synonym| format!("{}={}@{}", one.name, text(&one.value), one.source.code());
    let synonyms: Vec<String> = entry.synonyms.iter().map(format_synonym).collect();
    let value_type = entry.value_type.map_or(0, |value_type| value_type.code());
    let (value, source) = (text(&entry.value), entry.source.code());
    let (read_only, sensitive) = (yes(entry.read_only), yes(entry.sensitive));
    format!(
        "{value}\t{source}\t{value_type}\t{read_only}\t{sensitive}\t{}",
        synonyms.join(";")
    )
}

/// Lists the keys whose description differs from the recording or exists on one side only.
fn differences(resource: &str, described: &[ConfigDescription], left_out: &[&str]) -> Vec<String> {
    let recorded = recorded(resource);
    let described: BTreeMap<&str, String> = described
        .iter()
        .map(|entry| (entry.name.as_str(), row(entry)))
        .collect();
    let keys: Vec<&str> = recorded.keys().chain(described.keys()).copied().collect();
    let mut found: Vec<String> = keys
        .into_iter()
        .filter(|key| !left_out.contains(key))
        .filter(|key| recorded.get(key) != described.get(key))
        .map(|key| {
            format!(
                "{key}: recorded {:?}, described {:?}",
                recorded.get(key),
                described.get(key)
            )
        })
        .collect();
    found.sort();
    found.dedup();
    found
}

/// The broker keys that the recording lacks, or has with other values.
const UNRECORDED_BROKER_KEYS: &[&str] = &[
    "log.flush.interval.ms",
    "process.roles",
    "listeners",
    "controller.quorum.voters",
    "log.retention.hours",
    "log.retention.minutes",
    "broker.session.disconnect.grace.ms",
    "broker.session.silence.ms",
    "broker.session.witnesses.enable",
    "cluster.id",
    "controller.listener.additional.protocol",
    "controller.listener.trusted.network",
    "coordinator.load.skip.offsets",
    "diskless.balance.delay.ms",
    "diskless.cache.bytes",
    "diskless.flush.interval.ms",
    "diskless.merge.interval.ms",
    "diskless.wal.interval.ms",
    "initial.feature.levels",
    "initial.scram.credentials",
    "log.dirs.ephemeral",
    "log.diskless.enable",
    "metrics.listener",
    "object.store.access.key.id",
    "object.store.azure.account",
    "object.store.azure.account.key",
    "object.store.azure.sas.token",
    "object.store.cache.bytes",
    "object.store.credentials",
    "object.store.delete.delay.ms",
    "object.store.endpoint",
    "object.store.gcs.service.account.key",
    "object.store.region",
    "object.store.s3.addressing",
    "object.store.s3.checksum",
    "object.store.s3.encryption",
    "object.store.s3.kms.key.id",
    "object.store.secret.access.key",
    "object.store.session.token",
    "object.store.sweep.interval.ms",
    "object.store.url",
    "restart.lease.isr.margin",
    "restart.lease.timeout.ms",
    "restart.lease.wait.ms",
    "log.lazy.creation.threshold",
    "logging.format",
    "audit.log.access.interval.ms",
    "audit.log.file",
    "audit.log.queue.bytes",
    "audit.log.topic.enable",
    "balancer.disk.limit.percent",
    "balancer.imbalance.min.bytes",
    "balancer.imbalance.min.bytes.per.second",
    "balancer.imbalance.percent",
    "balancer.interval.ms",
    "balancer.max.concurrent.moves",
    "balancer.max.missing.brokers.percent",
    "balancer.mode",
    "balancer.repair.delay.ms",
    "balancer.throttle.bytes.per.second",
    "schema.registry.listener",
    "log.dir.reserved.bytes",
    "log.scrub.interval.ms",
    "log.scrub.io.max.bytes.per.second",
    "log.truncated.retention.bytes",
    "log.truncated.retention.ms",
    "telemetry.max.series",
    "unclean.leader.election.wait.ms",
    // Millrace has its own defaults for these.
    "controller.quorum.election.timeout.ms",
    "controller.quorum.fetch.timeout.ms",
    "queued.max.request.bytes",
];

#[test]
fn topic_broker_and_cluster_descriptions_match_the_recording() {
    let node = broker(&FILE).unwrap();
    let [topic, overrides, all] =
        [&TOPIC[..], &BROKER, &CLUSTER].map(|provided| pairs(provided).into_iter().collect());
    let (topic, overrides, all): (
        BTreeMap<String, String>,
        BTreeMap<String, String>,
        BTreeMap<String, String>,
    ) = (topic, overrides, all);

    let topic_config = describe_topic(&ConfigLayers {
        topic: &topic,
        node_dynamic: &overrides,
        cluster: &all,
        node: &node,
    });
    assert_eq!(
        differences("topic", &topic_config, &["flush.ms"]),
        Vec::<String>::new()
    );

    assert_eq!(
        differences("cluster", &describe_cluster_default(&all), &[]),
        Vec::<String>::new()
    );

    let broker_config = describe_broker(&node, &overrides, &all);
    assert_eq!(
        differences("broker", &broker_config, UNRECORDED_BROKER_KEYS),
        Vec::<String>::new()
    );
}
