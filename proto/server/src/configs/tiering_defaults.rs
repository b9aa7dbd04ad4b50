//! Validates changes to the broker defaults of tiered topics. As in Kafka, the broker that receives the request does
//! this, because the result depends on its static configuration.

use std::collections::BTreeMap;

use metadata::config::{ConfigError, ConfigLayers, validate_tiering_defaults};
use metadata::record::ConfigResource;

use super::resources::{AlterConfigOp, ConfigChange};
use crate::context::AdminContext;

type Overrides = BTreeMap<String, String>;

/// Checks the defaults that this broker would have after a change to its own overrides or to the cluster-wide ones.
pub(super) fn validate_change(
    ctx: &impl AdminContext,
    resource: &ConfigResource,
    change: &ConfigChange,
) -> Result<(), ConfigError> {
    let (configs, node) = (&ctx.image().configs, ctx.node());
    let before = ConfigLayers {
        topic: &(),
        node_dynamic: &configs.get(&ConfigResource::Broker(node.id)),
        cluster: &configs.get(&ConfigResource::ClusterDefault),
        node: node.config,
    };
    let changed = apply(configs.get(resource).map(AsRef::as_ref), change);
    let mut after = before;
    match resource {
        ConfigResource::ClusterDefault => after.cluster = &changed,
        _ => after.node_dynamic = &changed,
    }
    validate_tiering_defaults(&before, &after)
}

fn apply(current: Option<&Overrides>, change: &ConfigChange) -> Overrides {
    let operations = match change {
        ConfigChange::Replace(pairs) => return pairs.iter().cloned().collect(),
        ConfigChange::Incremental(operations) => operations,
    };
    let mut overrides = current.cloned().unwrap_or_default();
    for (key, operation) in operations {
        match operation {
            AlterConfigOp::Set(value) => drop(overrides.insert(key.clone(), value.clone())),
            AlterConfigOp::Delete => drop(overrides.remove(key)),
            // None of the validated keys is a list.
            AlterConfigOp::Append(_) | AlterConfigOp::Subtract(_) => {}
        }
    }
    overrides
}
