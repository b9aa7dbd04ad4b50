//! Tests of the configuration layer, by subject.

mod client;
mod defaults;
mod describe;
mod dynamic;
mod initial_credentials;
mod listeners;
mod properties;
mod recorded;
mod resolve;
mod roles;
mod sasl;
mod tls;
mod topics;
mod typo_hints;

use super::{ConfigError, NodeConfig};

/// Resolves a minimal broker configuration, with `extra` as `--set` pairs.
fn broker(extra: &[(&str, &str)]) -> Result<NodeConfig, Vec<ConfigError>> {
    let file = "process.roles=broker\nnode.id=7\ncontroller.quorum.voters=1@127.0.0.1:19091\n";
    NodeConfig::resolve(Some(file), &[], &pairs(extra))
}

/// Resolves a minimal controller configuration, with `extra` as `--set` pairs.
fn controller(extra: &[(&str, &str)]) -> Result<NodeConfig, Vec<ConfigError>> {
    let file = "process.roles=controller\nnode.id=1\ncontroller.quorum.voters=1@127.0.0.1:19091,2@127.0.0.1:19092\n\
                controller.listener.names=CONTROLLER\nlisteners=CONTROLLER://127.0.0.1:19091\n";
    NodeConfig::resolve(Some(file), &[], &pairs(extra))
}

fn pairs(provided: &[(&str, &str)]) -> Vec<(String, String)> {
    provided
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}
