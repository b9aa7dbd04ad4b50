//! The part of a node's report that is the same for brokers and controllers: its clock, certificates and settings.
//!
//! Everyone who may describe the cluster can read the report, so it must not contain a secret.

use std::sync::Arc;

use config::{ConfigLayers, Key, NodeConfig, NodeRoles, Role, Scope, catalogue, topic_value};
use grpc::v1;
use host::WallMs;
use ids::BrokerId;
use metadata::image::Image;
use metadata::record::ConfigResource;
use tls::Tls;

/// A trust store with more certificates is a bundle of public CAs, some of which have always expired.
const STORE_CERTIFICATES_MAX: usize = 20;

/// The topic keys whose defaults should not depend on which node leads.
const TOPIC_KEYS: [&str; 11] = [
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "flush.messages",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.insync.replicas",
    "retention.bytes",
    "retention.ms",
];

/// The other keys with which the behaviour of the cluster would depend on which node responds.
const NODE_KEYS: [&str; 22] = [
    "allow.everyone.if.no.acl.found",
    "authorizer.class.name",
    "auto.create.topics.enable",
    "auto.leader.rebalance.enable",
    "balancer.mode",
    "broker.session.timeout.ms",
    "default.replication.factor",
    "delete.topic.enable",
    "group.coordinator.rebalance.protocols",
    "log.diskless.enable",
    "num.partitions",
    "offsets.retention.minutes",
    "offsets.topic.num.partitions",
    "offsets.topic.replication.factor",
    "replica.lag.time.max.ms",
    "share.coordinator.state.topic.replication.factor",
    "super.users",
    "transaction.max.timeout.ms",
    "transaction.state.log.min.isr",
    "transaction.state.log.num.partitions",
    "transaction.state.log.replication.factor",
    "unclean.leader.election.enable",
];

/// Returns the report of a node with this configuration.
pub fn node_report(config: &NodeConfig, image: &Image, tls: &[Arc<Tls>], now: WallMs) -> v1::NodeReport {
    v1::NodeReport {
        wall_time_ms: now.0,
        certificates: tls.iter().flat_map(|tls| certificates(tls)).collect(),
        reload_errors: tls.iter().filter_map(|tls| tls.reload_error()).collect(),
        settings: settings(config, image),
        supervisor: host::env_var("MILLRACE_SUPERVISOR").unwrap_or_default(),
        ..Default::default()
    }
}

fn certificates(tls: &Tls) -> Vec<v1::NodeCertificate> {
    let all = tls.certificates();
    let stores = all.chunk_by(|one, other| one.key == other.key);
    stores
        .filter(|store| store.len() <= STORE_CERTIFICATES_MAX)
        .flatten()
        .map(|certificate| v1::NodeCertificate {
            key: certificate.key.clone(),
            subject: certificate.subject.clone(),
            not_before_ms: certificate.not_before,
            not_after_ms: certificate.not_after,
        })
        .collect()
}

/// Returns the values in force, in a form that is equal if their effect is.
fn settings(config: &NodeConfig, image: &Image) -> Vec<v1::NodeSetting> {
    let own = ConfigResource::Broker(BrokerId(config.node_id().0));
    let layers = ConfigLayers {
        topic: &(),
        node_dynamic: &image.configs.get(&own),
        cluster: &image.configs.get(&ConfigResource::ClusterDefault),
        node: config,
    };
    let topic_defaults = TOPIC_KEYS.iter().filter_map(|name| {
        let key = catalogue().find(Scope::Topic, name)?;
        let node_key = catalogue().find(Scope::Node, key.synonyms.first()?.0)?;
        Some((node_key, topic_value(key, &layers).text().unwrap_or_default()))
    });
    let others = NODE_KEYS.iter().filter_map(|name| {
        let key = catalogue().find(Scope::Node, name)?;
        Some((key, node_value(key, &layers)))
    });
    let other_role = match config.role() {
        Role::Broker => NodeRoles::Controllers,
        Role::Controller => NodeRoles::Brokers,
    };
    topic_defaults
        .chain(others)
        .filter(|(key, _)| key.roles != Some(other_role) && !key.sensitive)
        .map(|(key, value)| v1::NodeSetting {
            key: key.name.to_owned(),
            value,
        })
        .collect()
}

fn node_value(key: &Key, layers: &ConfigLayers<'_>) -> String {
    let given = (layers.node_dynamic.raw_value(key.name))
        .or_else(|| layers.cluster.raw_value(key.name))
        .or_else(|| layers.node.raw_value(key.name));
    let value = given.and_then(|text| key.parse(text).ok());
    let text = value
        .unwrap_or_else(|| key.default_value())
        .text()
        .unwrap_or_default();
    // The order of a list has no effect.
    let separator = if key.name == "super.users" { ";" } else { "," };
    let mut items = Vec::from_iter(
        text.split(separator)
            .map(str::trim)
            .filter(|item| !item.is_empty()),
    );
    items.sort_unstable();
    let joined = items.join(separator);
    // Reading the principals needs the permission to describe configs. A checksum is enough to compare them.
    if key.name == "super.users" && !joined.is_empty() {
        return format!("checksum {:08x}", crc32c::crc32c(joined.as_bytes()));
    }
    joined
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reported(keys: &str) -> Vec<v1::NodeSetting> {
        let text = format!(
            "process.roles=broker\nnode.id=1\nlog.dirs=/data\nlisteners=PLAINTEXT://host:9092\n\
             controller.quorum.bootstrap.servers=host:9093\n{keys}"
        );
        settings(
            &NodeConfig::resolve(Some(&text), &[], &[]).unwrap(),
            &Image::default(),
        )
    }

    #[test]
    fn every_reported_key_exists_and_is_no_secret() {
        let topic_keys = TOPIC_KEYS.map(|name| catalogue().find(Scope::Topic, name));
        let node_keys = NODE_KEYS.map(|name| catalogue().find(Scope::Node, name));
        assert!(
            topic_keys
                .iter()
                .chain(&node_keys)
                .all(|key| !key.unwrap().sensitive)
        );
    }

    #[test]
    fn super_users_can_be_compared_but_not_read() {
        let with_ann = reported("super.users=User:ann");
        assert_ne!(with_ann, reported("super.users=User:bob"));
        assert!(with_ann.iter().all(|setting| !setting.value.contains("ann")));
    }

    #[test]
    fn settings_with_the_same_effect_are_reported_as_equal() {
        assert_eq!(
            reported("log.retention.hours=1\nsuper.users=User:a;User:b\nnum.partitions=1"),
            reported("log.retention.ms=3600000\nsuper.users=User:b; User:a;")
        );
        assert_ne!(reported("log.retention.hours=1"), reported(""));
    }
}
