//! Finds what `config check` would reject in the imported files, as far as that needs no other file.

use crate::broker::BrokerSettings;
use crate::controller::ControllerSettings;
use crate::error::ConfigError;
use crate::jaas_file::JAAS_FILE;
use crate::node::{NodeConfig, Role};
use crate::properties::Properties;
use crate::providers::split_at_placeholder;

/// Returns the conflicts between keys. The status of each key reports the mistakes in its own value.
pub(super) fn problems(nodes: &[(Role, Properties)]) -> Vec<String> {
    let mut problems = Vec::new();
    for (_, node) in nodes {
        for error in conflicts(node)
            .iter()
            .filter(|error| !depends_on_a_file(node, error))
        {
            let problem = error.to_string();
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
    }
    problems
}

fn conflicts(node: &Properties) -> Vec<ConfigError> {
    let mut properties = node.clone();
    properties.0.retain(|key, _| !key.starts_with("config.providers"));
    let Ok(config) = NodeConfig::from_properties(properties, Vec::new(), Vec::new()) else {
        return Vec::new();
    };
    let errors = match config.role() {
        Role::Broker => BrokerSettings::from_config(&config).err(),
        Role::Controller => ControllerSettings::from_config(&config).err(),
    };
    errors.unwrap_or_default()
}

/// A placeholder outside a secret, such as in a listener, can cause an error in any other key.
fn depends_on_a_file(node: &Properties, error: &ConfigError) -> bool {
    let mut placeholders = node
        .iter()
        .filter(|(_, text)| split_at_placeholder(text).is_some());
    let has_placeholder = placeholders.any(|(key, _)| key == error.key || !key.contains("ssl."));
    has_placeholder || node.get(JAAS_FILE).is_some() && error.key.contains("sasl.")
}
