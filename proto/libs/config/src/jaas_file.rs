//! The JAAS file of a node. As in Kafka, a listener uses the section `LISTENER.KafkaServer` or else `KafkaServer`, for
//! each mechanism that has no `sasl.jaas.config`.

use crate::error::{ConfigError, ConfigErrorKind};
use crate::jaas::parse_sections;
use crate::keys::{SASL_ENABLED_MECHANISMS, SASL_JAAS_CONFIG};
use crate::listener_keys::LISTENER_PREFIX;
use crate::properties::Properties;
use crate::sasl::SaslMechanism;
use crate::sasl_scope::login_module;

/// The key that names the file. Kafka reads it as a Java system property.
pub(crate) const JAAS_FILE: &str = "java.security.auth.login.config";
const SECTION: &str = "KafkaServer";

/// Returns the `sasl.jaas.config` keys and values that the file adds to `properties`.
pub(crate) fn jaas_file_keys(
    text: &str,
    properties: &Properties,
) -> Result<Vec<(String, String)>, ConfigError> {
    let invalid = |reason: String| ConfigError::new(JAAS_FILE, None, ConfigErrorKind::Syntax, reason);
    let sections = parse_sections(text).map_err(invalid)?;
    let missing = missing_jaas_keys(properties);
    if missing
        .iter()
        .any(|(_, mechanism)| *mechanism != SaslMechanism::Gssapi)
        && !sections.keys().any(|name| name.ends_with(SECTION))
    {
        return Err(invalid(format!("the file has no {SECTION} section")));
    }
    let mut keys = Vec::new();
    for (prefix, mechanism) in missing {
        let own_section = format!("{}{SECTION}", &prefix[LISTENER_PREFIX.len()..]);
        let modules = sections.get(&own_section).or_else(|| sections.get(SECTION));
        let module = modules
            .into_iter()
            .flatten()
            .find(|jaas| jaas.module == login_module(mechanism));
        keys.extend(module.map(|jaas| (jaas_key(&prefix, mechanism), jaas.render())));
    }
    Ok(keys)
}

/// Returns the key prefix of each SASL listener, once for each mechanism in use that has no `sasl.jaas.config`.
pub(crate) fn missing_jaas_keys(properties: &Properties) -> Vec<(String, SaslMechanism)> {
    let mut missing = Vec::new();
    for listener in properties.listener_names() {
        if !properties.listener_protocol(&listener).starts_with("SASL_") {
            continue;
        }
        let prefix = format!("{LISTENER_PREFIX}{}.", listener.to_ascii_lowercase());
        let own_key = format!("{prefix}{SASL_ENABLED_MECHANISMS}");
        let enabled = properties
            .get(&own_key)
            .map_or(SASL_ENABLED_MECHANISMS.name, |_| &own_key);
        let mut controller_listeners = properties.list("controller.listener.names");
        let is_controller_listener = controller_listeners.any(|name| name.eq_ignore_ascii_case(&listener));
        let mut names: Vec<&str> = properties.list(enabled).collect();
        let default = SaslMechanism::Gssapi.name();
        if names.is_empty() {
            names.push(default);
        }
        if is_controller_listener {
            names.push(
                properties
                    .get("sasl.mechanism.controller.protocol")
                    .unwrap_or(default),
            );
        }
        for mechanism in names.into_iter().filter_map(SaslMechanism::from_name) {
            let entry = (prefix.clone(), mechanism);
            if properties.get(&jaas_key(&prefix, mechanism)).is_none() && !missing.contains(&entry) {
                missing.push(entry);
            }
        }
    }
    missing
}

pub(crate) fn jaas_key(listener_prefix: &str, mechanism: SaslMechanism) -> String {
    format!(
        "{listener_prefix}{}.{SASL_JAAS_CONFIG}",
        mechanism.name().to_ascii_lowercase()
    )
}
