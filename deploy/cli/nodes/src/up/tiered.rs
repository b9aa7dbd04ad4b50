//! The settings and example commands of `up --tiered` and `up --diskless`, whose object store is a folder in the cluster directory.

use std::path::Path;

use cli_io::terminal::shell_path;
use config::{StoreLocation, env_var_name, is_env_var_set};

/// The store's folder in the cluster directory.
pub const STORE_DIR: &str = "object-store";

const ENABLE_KEY: &str = "remote.log.storage.system.enable";
const URL_KEY: &str = "object.store.url";
const EXAMPLE_TOPIC: &str = "archive";

/// Returns the broker settings. With Kafka's default intervals, the example would show nothing for minutes.
pub fn broker_properties(store: &Path) -> Vec<(&'static str, String)> {
    vec![
        (ENABLE_KEY, "true".to_owned()),
        (URL_KEY, StoreLocation::Directory(store.to_owned()).to_string()),
        ("remote.log.manager.task.interval.ms", "1000".to_owned()),
        ("log.retention.check.interval.ms", "1000".to_owned()),
    ]
}

/// Returns a command that shows where diskless topics are stored.
pub fn diskless_lines(store: &Path) -> Vec<String> {
    vec![
        String::new(),
        "All topics are diskless. Their records are in the object store:".to_owned(),
        format!("  find {} -type f", shell_path(store)),
    ]
}

/// Rejects overrides of the store. They are not remembered, so a later start would look for the records in the wrong place.
pub fn conflicts(overrides: &[(String, String)], environment: &[(String, String)]) -> Vec<String> {
    let is_set = |key: &&str| {
        let variable = env_var_name(key);
        overrides.iter().any(|(set, _)| set == key)
            || environment
                .iter()
                .any(|(name, value)| *name == variable && is_env_var_set(name, value))
    };
    let line = |key| {
        format!(
            "{key} cannot be set for a --tiered or --diskless cluster; for another store, use a new --dir without these options"
        )
    };
    [ENABLE_KEY, URL_KEY]
        .into_iter()
        .filter(is_set)
        .map(line)
        .collect()
}

/// Returns commands that move records to the store and read them back.
pub fn example_lines(store: &Path, program: &str, connection_args: &str) -> Vec<String> {
    let topic = format!("{EXAMPLE_TOPIC}{connection_args}");
    vec![
        String::new(),
        "Tiered storage is enabled. This topic moves its records to the object store within seconds:"
            .to_owned(),
        format!(
            "  {program} topic create {topic} --if-not-exists --config remote.storage.enable=true --config local.retention.ms=1000"
        ),
        format!(
            "  seq 1000 | {program} produce {topic}; sleep 10; find {} -type f",
            shell_path(store)
        ),
        format!("  {program} consume {topic} --from-beginning --exit-at-end | wc -l"),
    ]
}
