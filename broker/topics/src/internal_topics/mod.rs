//! Defines the internal topics, and keeps the settings that the cluster depends on. The leader of a topic's first partition
//! repairs its configs, and reports what it cannot repair. The controller reserves the names.

mod definition;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use audit::{Client, Event, Kind, Resource};
use broker_controller_client::forwarding;
use broker_state::Node;
use config::{ConfigLayers, Scope, catalogue, keys, topic_value};
use grpc::v1;
use ids::PartitionIndex;
use metadata::feature::RequiredLevel;
use metadata::image::{Image, Topic};
use metadata::internal_topics::InternalTopic;
use metadata::principal::Principal;
use metadata::record::ConfigResource;
use tracing::warn;

pub use self::definition::new_topic;
use self::definition::{Config, Definition, Rule};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(5);
/// The lowest values that cause no report. With less, events are gone before anyone has looked at them, or writes fail.
const MINIMUMS: [(&[InternalTopic], &str, i64); 3] = [
    (&[InternalTopic::Audit], "retention.ms", 86_400_000),
    (&[InternalTopic::Audit], "retention.bytes", 100 << 20),
    (&InternalTopic::ALL, "max.message.bytes", 1_000_000),
];
const UNCLEAN_ELECTIONS: &str = "unclean.leader.election.enable";

/// Repairs configs until the process exits. The broker's metadata must be current.
pub async fn run(node: Arc<Node>) {
    let mut refusals = BTreeMap::new();
    loop {
        let image = Arc::clone(&node.published.load().image);
        for (kind, _) in owned_topics(&node, &image) {
            let repairs = repairs(&node, &image, kind);
            if repairs.is_empty() {
                continue;
            }
            let topic = kind.name();
            let configs = describe_configs(&repairs);
            match alter(&node, topic, repairs).await {
                Some(Ok(())) => record_repair(&node, topic, &configs),
                Some(Err(why)) if refusals.get(&kind) != Some(&why) => {
                    warn!(
                        topic,
                        configs, why, "cannot restore configs that an internal topic needs"
                    );
                    refusals.insert(kind, why);
                }
                Some(Err(_)) | None => {}
            }
        }
        task::sleep(CHECK_INTERVAL).await;
    }
}

/// Returns each problem of the topics that this broker looks after, with its next step.
pub fn problems(node: &Node, image: &Image) -> Vec<String> {
    let mut problems = Vec::new();
    for (kind, topic) in owned_topics(node, image) {
        let name = kind.name();
        let repairs = repairs(node, image, kind);
        if !repairs.is_empty() {
            problems.push(format!(
                "the internal topic {name} needs {}; if this lasts, the log of broker {} says why it cannot set that",
                describe_configs(&repairs),
                node.id
            ));
        }
        problems.extend(replication_problem(node, image, kind, topic));
        problems.extend(risky_values(node, image, kind));
    }
    problems
}

/// Returns the internal topics whose first partition this broker leads, unless they belong to another writer.
fn owned_topics<'a>(node: &Node, image: &'a Image) -> Vec<(InternalTopic, &'a Topic)> {
    let has_registry = node.settings.schema_registry.is_some() && RequiredLevel::FOR_SCHEMAS.is_met(image);
    let owned = |kind: InternalTopic| {
        let topic = image.topic_by_name(kind.name())?;
        let is_leader = topic.partitions.get(&PartitionIndex(0))?.leader == Some(node.id);
        // The registry cannot use several partitions, and advises deleting such a topic, which its protection would prevent.
        let is_used = kind != InternalTopic::Schemas || (has_registry && topic.partitions.len() == 1);
        let is_mirrored = image.mirrors.owner_of(topic.id).is_some();
        (is_leader && is_used && !is_mirrored).then_some((kind, &**topic))
    };
    InternalTopic::ALL.into_iter().filter_map(owned).collect()
}

fn override_of<'a>(image: &'a Image, kind: InternalTopic, key: &str) -> Option<&'a str> {
    let overrides = image
        .configs
        .get(&ConfigResource::Topic(kind.name().to_owned()))?;
    Some(overrides.get(key)?.trim())
}

fn effective_value(node: &Node, image: &Image, kind: InternalTopic, key: &str) -> String {
    let layers = ConfigLayers {
        topic: &image.configs.get(&ConfigResource::Topic(kind.name().to_owned())),
        node_dynamic: &image.configs.get(&ConfigResource::Broker(node.id)),
        cluster: &image.configs.get(&ConfigResource::ClusterDefault),
        node: &node.config,
    };
    let key = catalogue().find(Scope::Topic, key);
    key.and_then(|key| topic_value(key, &layers).text())
        .unwrap_or_default()
}

/// Returns the configs that must be set.
fn repairs(node: &Node, image: &Image, kind: InternalTopic) -> Vec<Config> {
    let mut configs = Definition::of(&node.config, kind).configs;
    configs.retain(|(key, value, rule)| match rule {
        // An empty policy keeps everything, so `delete` would start deleting.
        Rule::Required if value == "delete" => effective_value(node, image, kind, key).contains("compact"),
        Rule::Required => override_of(image, kind, key) != Some(value),
        Rule::Default => override_of(image, kind, key).is_none(),
        Rule::Initial => false,
    });
    configs
}

fn describe_configs(configs: &[Config]) -> String {
    let pairs = configs.iter().map(|(key, value, _)| format!("{key}={value}"));
    Vec::from_iter(pairs).join(", ")
}

/// Adding replicas copies data, so that is left to the operator.
fn replication_problem(node: &Node, image: &Image, kind: InternalTopic, topic: &Topic) -> Option<String> {
    let wanted = usize::try_from(Definition::of(&node.config, kind).replicas).ok()?;
    let fewest = topic
        .partitions
        .values()
        .map(|state| state.replication_factor())
        .min()?;
    let is_possible = wanted <= image.brokers.len() && !image.is_diskless(topic.id);
    if wanted <= fewest || !is_possible {
        return None;
    }
    let key = match kind {
        InternalTopic::Transactions => keys::TRANSACTION_STATE_LOG_REPLICATION_FACTOR,
        InternalTopic::ShareState => keys::SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR,
        InternalTopic::Offsets | InternalTopic::Audit | InternalTopic::Schemas => {
            keys::OFFSETS_TOPIC_REPLICATION_FACTOR
        }
    };
    let name = kind.name();
    Some(format!(
        "the internal topic {name} has a replication factor of {fewest}, but {key} is {wanted}; run \
         `millrace topic alter {name} --replication-factor {wanted}`, or lower that key"
    ))
}

/// These values are the operator's choice, so they are only reported.
fn risky_values(node: &Node, image: &Image, kind: InternalTopic) -> Vec<String> {
    let name = kind.name();
    let mut problems = Vec::new();
    for (_, key, min) in MINIMUMS.into_iter().filter(|(topics, ..)| topics.contains(&kind)) {
        // A small message size for the whole cluster is deliberate, and Kafka's coordinators inherit it too.
        let is_inherited = key == "max.message.bytes" && override_of(image, kind, key).is_none();
        let value = effective_value(node, image, kind, key);
        if !is_inherited && value.parse().is_ok_and(|value: i64| (0..min).contains(&value)) {
            problems.push(format!(
                "the internal topic {name} has {key}={value}, so records can be lost; raise it to at least {min} with \
                 `millrace config set topic:{name} {key}=VALUE`"
            ));
        }
    }
    // Kafka leaves this to the cluster's default for the offsets.
    if kind != InternalTopic::Offsets && effective_value(node, image, kind, UNCLEAN_ELECTIONS) == "true" {
        problems.push(format!(
            "the internal topic {name} allows unclean elections, so records can be lost; run \
             `millrace config set topic:{name} {UNCLEAN_ELECTIONS}=false`"
        ));
    }
    problems
}

/// Without its audit event, the last word in that log would be the value that a client has set.
fn record_repair(node: &Node, topic: &str, configs: &str) {
    warn!(topic, configs, "restored configs that an internal topic needs");
    let principal = Principal {
        kind: "Broker".to_owned(),
        name: node.id.to_string(),
    };
    let client = Client {
        principal: &principal,
        host: Ipv4Addr::UNSPECIFIED.into(),
        client_id: "",
        service: "broker",
    };
    let resource = Resource::new("TOPIC", &topic).with_change(&format!("set {configs}"));
    node.audit
        .record(|| Event::new(Kind::Admin, client, "AlterConfigs (automatic)", vec![resource]));
}

/// Sets configs with the broker's identity. Returns `None` if no controller responds.
async fn alter(node: &Node, topic: &str, configs: Vec<Config>) -> Option<Result<(), String>> {
    let set = |(key, value, _): Config| v1::ConfigOperation {
        key: key.to_owned(),
        operation: Some(v1::config_operation::Operation::Set(value)),
    };
    let alteration = v1::ConfigAlteration {
        resource: Some(v1::ConfigResource {
            resource: Some(v1::config_resource::Resource::Topic(topic.to_owned())),
        }),
        wish: Some(v1::config_alteration::Wish::Adjust(v1::ConfigOperations {
            operations: configs.into_iter().map(set).collect(),
        })),
    };
    let command = v1::AlterConfigsRequest {
        resources: vec![alteration],
        ..Default::default()
    };
    let reply = forwarding::forward(&node.controllers, command, CONTROLLER_TIMEOUT).await;
    let result = reply.ok()?.resources.pop()?;
    Some(result.refused.map_or(Ok(()), |refusal| Err(refusal.message)))
}
