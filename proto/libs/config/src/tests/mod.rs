//! Tests of the configuration layer, by subject.

mod client;
mod defaults;
mod describe;
mod dynamic;
mod import;
mod initial_credentials;
mod jaas_file;
mod listeners;
mod object_store;
mod properties;
mod providers;
mod recorded;
mod resolve;
mod roles;
mod sasl;
mod secrets;
mod tiering;
mod tls;
mod topics;
mod typo_hints;
mod unused_security;

use std::path::Path;

use super::{ConfigError, ConfigSources, NodeConfig};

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

/// Loads a minimal broker configuration followed by `lines`. `outside` has the variables and, under names that start
/// with a slash, the files. Errors are joined into one text.
fn load_broker(lines: &str, outside: &[(&str, &str)]) -> Result<NodeConfig, String> {
    let file =
        format!("process.roles=broker\nnode.id=7\ncontroller.quorum.voters=1@127.0.0.1:19091\n{lines}");
    let read_file = |path: &Path| {
        let found = outside.iter().find(|(name, _)| Path::new(name) == path);
        found
            .map(|(_, text)| (*text).to_owned())
            .ok_or_else(|| "no such file".to_owned())
    };
    let sources = ConfigSources {
        env: &pairs(outside),
        read_file: &read_file,
    };
    let joined = |errors: Vec<ConfigError>| errors.iter().map(|error| format!("{error}\n")).collect();
    NodeConfig::load(Some(&file), &[], sources).map_err(joined)
}
