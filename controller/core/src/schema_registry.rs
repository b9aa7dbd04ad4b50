//! Protects the topic of the schema registry, and checks the topic configs that concern the registry.

use std::collections::BTreeMap;

use config::topic_keys;
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::schema_registry::{
    PROTECTED, SCHEMAS_TOPIC, SWITCHES, TOPIC_KEYS, is_protected, protection_message,
};
use metadata::tiering::is_enabled;

use crate::features::gate;
use crate::refusal::Refusal;

/// Checks that a topic may be deleted.
///
/// # Errors
/// It is the registry's.
pub fn check_not_protected(image: &Image, topic: &str) -> Result<(), Refusal> {
    if is_protected(image, topic) {
        return Err(Refusal::PolicyViolation(protection_message()));
    }
    Ok(())
}

/// Checks the overrides that a topic is about to get. Until their feature level is finalised, the registry's keys are dropped if
/// they have no effect, because an older release would reject every change to a topic that has them.
///
/// # Errors
/// The feature level is too low, or retention could delete schemas.
pub fn check_overrides(
    image: &Image,
    topic: &str,
    overrides: &mut BTreeMap<String, String>,
) -> Result<(), Refusal> {
    if let Err(refusal) = gate::require_levels(image, &[RequiredLevel::FOR_SCHEMAS]) {
        if let Some(key) = SWITCHES.iter().find(|key| is_enabled(overrides, key)) {
            return Err(Refusal::InvalidConfig(format!("{key}: {refusal}")));
        }
        overrides.retain(|key, _| !TOPIC_KEYS.contains(&key.as_str()));
    }
    let is_compacted = overrides
        .get(topic_keys::CLEANUP_POLICY.name)
        .is_some_and(|policy| policy.trim() == "compact");
    if is_enabled(overrides, PROTECTED)
        && !(topic == SCHEMAS_TOPIC && (is_compacted || is_protected(image, topic)))
    {
        return Err(Refusal::InvalidConfig(format!(
            "{PROTECTED} is only for the topic {SCHEMAS_TOPIC}, with cleanup.policy=compact"
        )));
    }
    // This includes a client that replaces all overrides, and so drops the protection together with the policy.
    if is_compacted {
        Ok(())
    } else {
        check_not_protected(image, topic)
    }
}
