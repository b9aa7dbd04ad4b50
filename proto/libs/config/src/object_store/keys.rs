//! The keys of the object store, and the checks that all kinds of store share.

use crate::error::{ConfigError, ConfigErrorKind};
use crate::keys::OBJECT_STORE_CREDENTIALS as CREDENTIALS;
use crate::node::NodeConfig;
use crate::typed_key::TextKey;

/// Parses a URL. An error shows it only if it cannot contain a secret.
pub(super) fn parse_url<T>(
    config: &NodeConfig,
    key: TextKey,
    parse: fn(&str) -> Result<T, &'static str>,
    errors: &mut Vec<ConfigError>,
) -> Option<T> {
    let text = config.get(key)?;
    // Userinfo and queries may contain secrets.
    let shown = Some(text.as_str()).filter(|text| !text.contains(['@', '?']));
    let report = |allowed| {
        errors.push(ConfigError::new(
            key.name,
            shown,
            ConfigErrorKind::OutOfRange,
            allowed,
        ))
    };
    parse(&text).map_err(report).ok()
}

/// Returns the meaning of a key whose value is one of several names, or `None` if it is unset or invalid.
pub(super) fn choice<T: Copy>(
    config: &NodeConfig,
    key: TextKey,
    choices: &[(&str, T)],
    errors: &mut Vec<ConfigError>,
) -> Option<T> {
    let text = config.get(key)?;
    let found = choices.iter().find(|(name, _)| name.eq_ignore_ascii_case(&text));
    if found.is_none() {
        let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
        let allowed = format!("must be one of {}", names.join(", "));
        errors.push(key.out_of_range(&text, allowed));
    }
    found.map(|(_, meaning)| *meaning)
}

/// Returns the source of the credentials: `read_static`, or one of the `roles`, which need none of the `static_keys`.
pub(super) fn credentials<T: Clone>(
    config: &NodeConfig,
    static_keys: &[TextKey],
    read_static: fn(&NodeConfig, &mut Vec<ConfigError>) -> T,
    roles: &[(&str, T)],
    errors: &mut Vec<ConfigError>,
) -> Option<T> {
    let mode = config.get(CREDENTIALS).unwrap_or_default().to_ascii_lowercase();
    if mode == "static" {
        return Some(read_static(config, errors));
    }
    let Some((_, role)) = roles.iter().find(|(name, _)| *name == mode) else {
        let kind = if mode.is_empty() {
            ConfigErrorKind::Missing
        } else {
            ConfigErrorKind::OutOfRange
        };
        let names: Vec<&str> = roles.iter().map(|(name, _)| *name).collect();
        let next_step = format!(
            "for this kind of store, set it to static (with {}) or to {}",
            static_keys[0],
            names.join(" or ")
        );
        // The key's name invites a secret as its value, so the error omits the value.
        errors.push(ConfigError::new(CREDENTIALS.name, None, kind, next_step));
        return None;
    };
    let next_step = format!("{CREDENTIALS} is {mode}; remove this key, or set {CREDENTIALS}=static");
    reject_keys(config, static_keys, &next_step, errors);
    Some(role.clone())
}

/// Returns the value of a key that static credentials need.
pub(super) fn required(config: &NodeConfig, key: TextKey, errors: &mut Vec<ConfigError>) -> String {
    config.get(key).unwrap_or_else(|| {
        let next_step = format!("set it, because {CREDENTIALS} is static");
        errors.push(key.missing(next_step));
        String::new()
    })
}

/// Rejects values that cannot be sent in an HTTP header.
pub(super) fn require_header_text(config: &NodeConfig, keys: &[TextKey], errors: &mut Vec<ConfigError>) {
    for &key in keys {
        let text = config.get(key).unwrap_or_default();
        if text.contains(|character: char| !character.is_ascii_graphic()) {
            let allowed = "must be ASCII text without spaces or line breaks";
            errors.push(ConfigError::new(
                key.name,
                None,
                ConfigErrorKind::OutOfRange,
                allowed,
            ));
        }
    }
}

/// Reports those of the keys that are set.
pub(super) fn reject_keys(
    config: &NodeConfig,
    keys: &[TextKey],
    next_step: &str,
    errors: &mut Vec<ConfigError>,
) {
    let provided = keys.iter().filter(|key| config.get(**key).is_some());
    errors.extend(provided.map(|key| ConfigError::new(key.name, None, ConfigErrorKind::Conflict, next_step)));
}
