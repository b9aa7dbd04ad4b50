//! Suggests the intended key for a misspelled one.

use cli_io::error::CliError;
use config::{Scope, catalogue};

use super::target::ConfigTarget;

/// Returns the catalogue scope of the target's keys.
pub(super) const fn scope(target: &ConfigTarget) -> Scope {
    match target {
        ConfigTarget::Topic(_) => Scope::Topic,
        ConfigTarget::Broker(_) | ConfigTarget::AllBrokers => Scope::Node,
        ConfigTarget::Group(_) => Scope::Group,
        ConfigTarget::ClientMetrics(_) => Scope::ClientMetrics,
    }
}

/// Returns `; did you mean KEY?` if `key` is unknown and a similar key exists.
pub(super) fn suggestion(target: &ConfigTarget, key: &str) -> Option<String> {
    let scope = scope(target);
    if catalogue().find(scope, key).is_some() {
        return None;
    }
    let suggestion = catalogue().nearest(scope, key)?;
    Some(format!("; did you mean {suggestion}?"))
}

/// Appends a suggestion to a rejection if one of `keys` is unknown.
///
/// # Errors
/// Returns the rejection.
pub fn with_suggestion<'a>(
    rejected: Result<(), CliError>,
    target: &ConfigTarget,
    mut keys: impl Iterator<Item = &'a String>,
) -> Result<(), CliError> {
    match rejected {
        Err(CliError::Failed(reason)) => {
            let hint = keys.find_map(|key| suggestion(target, key)).unwrap_or_default();
            Err(CliError::Failed(reason + &hint))
        }
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unknown_keys_get_a_suggestion() {
        let topic = ConfigTarget::Topic("orders".to_owned());
        let expected = "; did you mean retention.ms?";
        assert_eq!(suggestion(&topic, "retention.mss").as_deref(), Some(expected));
        assert_eq!(suggestion(&topic, "retention.ms"), None);
        assert_eq!(suggestion(&topic, "nothing.like.it.at.all"), None);
        let hint = suggestion(&ConfigTarget::AllBrokers, "log.retention.mss");
        assert_eq!(hint.as_deref(), Some("; did you mean log.retention.ms?"));
    }
}
