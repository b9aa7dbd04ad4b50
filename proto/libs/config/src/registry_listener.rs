//! The parser for `schema.registry.listener`.

use crate::error::ConfigError;
use crate::keys::SCHEMA_REGISTRY_LISTENER;
use crate::listeners::{BrokerListener, ListenerAddress, parse_endpoint};
use crate::node::NodeConfig;

/// Parses the address of the schema registry. It is named after a client listener and has that listener's security, so the
/// registry is never easier to reach than the topics are.
pub(crate) fn registry_listener(
    config: &NodeConfig,
    listeners: &[BrokerListener],
    errors: &mut Vec<ConfigError>,
) -> Option<ListenerAddress> {
    let provided = config.get(SCHEMA_REGISTRY_LISTENER)?;
    let names: Vec<&str> = listeners
        .iter()
        .map(|listener| listener.bind.name.as_str())
        .collect();
    let parsed = parse_endpoint(&provided).filter(|address| names.contains(&address.name.as_str()));
    if parsed.is_none() {
        let allowed = format!(
            "must be NAME://host:port, where NAME is the listener whose security applies: {}",
            names.join(" or ")
        );
        errors.push(SCHEMA_REGISTRY_LISTENER.wrong_type(&provided, allowed));
    }
    parsed
}
