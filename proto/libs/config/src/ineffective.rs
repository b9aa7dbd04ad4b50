//! Finds the keys in a node's static configuration that are valid but have no effect on that node.

use std::collections::BTreeSet;

use ids::BrokerId;
use metadata::feature::MIN_ISR_CONFIG;
use metadata::image::Image;
use metadata::min_isr;
use metadata::record::ConfigResource;

use crate::catalogue::{Key, KeyState, NodeRoles, Scope, catalogue};
use crate::describe::{ConfigLayer, ConfigSource, Synonym, describe_broker};
use crate::node::{NodeConfig, Role};
use crate::object_store::unused_store_warning;
use crate::typed_key::keys;
use crate::unused_security::security_warnings;

/// Returns everything that a node warns about when it reads its configuration.
pub fn startup_warnings(node: &NodeConfig) -> Vec<String> {
    let of_keys = node.warnings().iter().map(ToString::to_string);
    of_keys
        .chain(other_role_warnings(node))
        .chain(security_warnings(node))
        .chain(unused_store_warning(node))
        .collect()
}

/// Returns one warning for each key that only the other role uses.
fn other_role_warnings(node: &NodeConfig) -> Vec<String> {
    let (own, other) = match node.role() {
        Role::Broker => ("broker", "controllers"),
        Role::Controller => ("controller", "brokers"),
    };
    let keys = node
        .provided()
        .filter_map(|(name, _)| catalogue().find(Scope::Node, name));
    keys.filter(|key| key.state == KeyState::Supported && !is_used_by(key, node.role()))
        .map(|key| format!("{} has no effect on a {own}: only {other} use this key", key.name))
        .collect()
}

/// Reports the static keys that the metadata overrides, once per override.
#[derive(Debug, Default)]
pub struct OverriddenKeys {
    reported: BTreeSet<String>,
}

impl OverriddenKeys {
    /// Returns the warnings that apply in `image` and did not apply at the previous call.
    pub fn new_warnings(&mut self, node: &NodeConfig, image: &Image) -> Vec<String> {
        let mut current = overridden_keys(node, image);
        current.extend(min_isr_unused_by_brokers(node, image));
        current.extend(acls_without_authorizer(node, image));
        let new = current.difference(&self.reported).cloned().collect();
        self.reported = current;
        new
    }
}

fn is_used_by(key: &Key, role: Role) -> bool {
    matches!(
        (key.roles, role),
        (Some(NodeRoles::Both), _)
            | (Some(NodeRoles::Brokers), Role::Broker)
            | (Some(NodeRoles::Controllers), Role::Controller)
    )
}

fn overridden_keys(node: &NodeConfig, image: &Image) -> BTreeSet<String> {
    let own = image
        .configs
        .get(&ConfigResource::Broker(BrokerId(node.node_id().0)));
    let cluster = image.configs.get(&ConfigResource::ClusterDefault);
    // Describing every key is slow, and most clusters override only a key that the file does not set.
    let is_in_file = |name: &str| node.raw_value(name).is_some();
    let may_override = |(name, _): &(&str, &str)| {
        let key = catalogue().find(Scope::Node, name);
        key.is_some_and(|key| is_in_file(key.name) || key.synonyms.iter().any(|(name, _)| is_in_file(name)))
    };
    if !own.pairs().iter().chain(&cluster.pairs()).any(may_override) {
        return BTreeSet::new();
    }
    let mut warnings = BTreeSet::new();
    for described in describe_broker(node, &own, &cluster) {
        let Some((winner, others)) = described.synonyms.split_first() else {
            continue;
        };
        let in_file = others.iter().filter(|other| other.source == ConfigSource::Static);
        warnings.extend(in_file.filter_map(|loser| override_warning(node, winner, loser)));
    }
    warnings
}

fn override_warning(node: &NodeConfig, winner: &Synonym, loser: &Synonym) -> Option<String> {
    let (scope, target) = match winner.source {
        ConfigSource::Broker => ("per-broker", format!("broker:{}", node.node_id())),
        ConfigSource::Cluster => ("cluster-wide", "brokers".to_owned()),
        _ => return None,
    };
    let key = catalogue().find(Scope::Node, &loser.name)?;
    // A sensitive key has no value here, and is not reported.
    let dynamic = winner.value.as_deref()?;
    let given = loser.value.as_deref()?;
    let is_same = winner.name == loser.name && key.parse(dynamic).ok() == key.parse(given).ok();
    (is_used_by(key, node.role()) && !is_same).then(|| {
        format!(
            "{}={} in this node's configuration has no effect: the {scope} value {}={dynamic} overrides it; \
             change that with `millrace config set {target} {}=VALUE`",
            loser.name,
            given.trim(),
            winner.name,
            winner.name
        )
    })
}

/// Brokers enforce `min.insync.replicas`. A controller's value reaches them only through the cluster-wide value.
fn min_isr_unused_by_brokers(node: &NodeConfig, image: &Image) -> Option<String> {
    let given = node.min_isr();
    let is_lower = |(_, value): (BrokerId, Option<u32>)| value.is_some_and(|value| value < given);
    let is_unused = node.role() == Role::Controller
        && min_isr::cluster_wide(image).is_none()
        && min_isr::by_broker(image).any(is_lower);
    is_unused.then(|| {
        format!(
            "{MIN_ISR_CONFIG}={given} in this node's configuration has no effect on writes: brokers apply their \
             own, lower value; run `millrace config set brokers {MIN_ISR_CONFIG}={given}`"
        )
    })
}

fn acls_without_authorizer(node: &NodeConfig, image: &Image) -> Option<String> {
    let effect = match node.role() {
        Role::Broker => "this broker allows every request",
        Role::Controller => "this controller applies them only for brokers that have an authorizer",
    };
    let is_missing = node.get(keys::AUTHORIZER_CLASS_NAME).is_none() && !image.security.acls.is_empty();
    is_missing.then(|| {
        format!("the cluster has ACLs, but authorizer.class.name is not set on this node: {effect}; set the key on every node")
    })
}

#[cfg(test)]
mod tests {
    use metadata::record::Record;

    use super::*;

    fn node(role: &str, keys: &str) -> NodeConfig {
        let text = format!("process.roles={role}\nnode.id=4\n{keys}");
        NodeConfig::resolve(Some(&text), &[], &[]).unwrap()
    }

    fn image(overrides: &[(ConfigResource, &str, &str)]) -> Image {
        let record = |(resource, key, value): &(ConfigResource, &str, &str)| Record::ConfigChanged {
            resource: resource.clone(),
            key: (*key).to_owned(),
            value: Some((*value).to_owned()),
        };
        let mut image = Image::default();
        image
            .replay_all(&overrides.iter().map(record).collect::<Vec<_>>())
            .unwrap();
        image
    }

    #[test]
    fn a_key_of_the_other_role_is_reported() {
        let keys = "unclean.leader.election.enable=true\nlog.retention.hours=1\nnum.partitions=2";

        assert_eq!(
            other_role_warnings(&node("broker", keys)),
            ["unclean.leader.election.enable has no effect on a broker: only controllers use this key"]
        );
        assert_eq!(
            other_role_warnings(&node("controller", keys)),
            ["log.retention.hours has no effect on a controller: only brokers use this key"]
        );
    }

    #[test]
    fn acls_are_reported_on_a_node_without_an_authorizer() {
        use metadata::security::{Acl, Operation, PatternType, Permission, ResourceType};
        let mut image = Image::default();
        image.security.acls.insert(Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Literal,
            name: "orders".to_owned(),
            principal: "User:ann".to_owned(),
            host: "*".to_owned(),
            operation: Operation::Read,
            permission: Permission::Allow,
        });
        let warnings = |keys| OverriddenKeys::default().new_warnings(&node("broker", keys), &image);

        assert!(warnings("")[0].contains("this broker allows every request"));
        assert!(warnings("authorizer.class.name=any").is_empty());
    }

    #[test]
    fn an_overridden_key_is_reported_once() {
        let node = node("broker", "min.insync.replicas=3");
        let image = image(&[(ConfigResource::ClusterDefault, MIN_ISR_CONFIG, "2")]);
        let mut keys = OverriddenKeys::default();

        let warnings = keys.new_warnings(&node, &image);

        assert_eq!(warnings.len(), 1);
        assert!(warnings[0].starts_with("min.insync.replicas=3 in this node's configuration has no effect"));
        assert!(warnings[0].contains("cluster-wide value min.insync.replicas=2"));
        assert!(keys.new_warnings(&node, &image).is_empty());
    }

    #[test]
    fn a_key_that_is_overridden_through_a_synonym_is_reported() {
        let node = node("broker", "log.retention.hours=48");
        let image = image(&[(ConfigResource::Broker(BrokerId(4)), "log.retention.ms", "1000")]);

        let warnings = OverriddenKeys::default().new_warnings(&node, &image);

        assert_eq!(warnings.len(), 1);
        assert!(warnings[0].starts_with("log.retention.hours=48 "));
        assert!(warnings[0].ends_with("`millrace config set broker:4 log.retention.ms=VALUE`"));
    }

    #[test]
    fn an_equal_value_or_an_override_for_another_broker_is_not_reported() {
        let node = node("broker", "min.insync.replicas=2 \nmessage.max.bytes=5000");
        let image = image(&[
            (ConfigResource::ClusterDefault, MIN_ISR_CONFIG, "2"),
            (ConfigResource::Broker(BrokerId(5)), "message.max.bytes", "9000"),
        ]);

        assert!(OverriddenKeys::default().new_warnings(&node, &image).is_empty());
    }
}
