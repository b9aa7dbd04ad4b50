//! Validates changes to the broker defaults of tiered topics. As in Kafka, the broker that receives the request does
//! this, because the result depends on its static configuration.

use std::collections::BTreeMap;

use config::{ConfigError, ConfigLayers, validate_tiering_defaults};
use metadata::record::ConfigResource;

use crate::context::AdminContext;

/// Checks the defaults that this broker would have after a change to its own overrides or to the cluster-wide ones.
pub(super) fn validate_change(
    ctx: &impl AdminContext,
    resource: &ConfigResource,
    changed: &BTreeMap<String, String>,
) -> Result<(), ConfigError> {
    let configs = &ctx.image().configs;
    let node = ctx.node();
    let before = ConfigLayers {
        topic: &(),
        node_dynamic: &configs.get(&ConfigResource::Broker(node.id)),
        cluster: &configs.get(&ConfigResource::ClusterDefault),
        node: node.config,
    };
    let mut after = before;
    match resource {
        ConfigResource::ClusterDefault => after.cluster = changed,
        _ => after.node_dynamic = changed,
    }
    validate_tiering_defaults(&before, &after)
}
