//! Configuration errors and warnings, each displayed as one line that an operator can act on.

use std::fmt;

/// The reason why a key or its value is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigErrorKind {
    /// Neither Kafka nor Millrace has this key.
    UnknownKey,
    /// The value does not parse as the key's type.
    WrongType,
    /// The value has the right type but is not allowed.
    OutOfRange,
    /// The key enables an unsupported feature that would be dangerous to ignore.
    Unsupported,
    /// A required key is not set.
    Missing,
    /// The value is valid on its own but conflicts with another key.
    Conflict,
    /// The text cannot be parsed.
    Syntax,
}

/// One configuration error. It displays as one line with the key, the value and what is allowed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "ConfigException")]
pub struct ConfigError {
    /// The key as it was given.
    pub key: String,
    /// The value as it was given. `None` if it is secret or missing.
    pub value: Option<String>,
    pub kind: ConfigErrorKind,
    /// The last clause of the message: what is allowed, or what to do.
    pub allowed: String,
}

impl ConfigError {
    pub(crate) fn new(
        key: &str,
        value: Option<&str>,
        kind: ConfigErrorKind,
        allowed: impl Into<String>,
    ) -> Self {
        Self {
            key: key.to_owned(),
            value: value.map(str::to_owned),
            kind,
            allowed: allowed.into(),
        }
    }

    pub(crate) fn conflict(key: &str, value: &str, allowed: impl Into<String>) -> Self {
        Self::new(key, Some(value), ConfigErrorKind::Conflict, allowed)
    }

    pub(crate) fn missing(key: &str, allowed: impl Into<String>) -> Self {
        Self::new(key, None, ConfigErrorKind::Missing, allowed)
    }
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.key.escape_debug())?;
        if let Some(value) = &self.value {
            write!(f, "={}", value.escape_debug())?;
        }
        let what = match self.kind {
            ConfigErrorKind::UnknownKey => "unknown key",
            ConfigErrorKind::WrongType => "wrong type",
            ConfigErrorKind::OutOfRange => "not allowed",
            ConfigErrorKind::Unsupported => "refused",
            ConfigErrorKind::Missing => "missing",
            ConfigErrorKind::Conflict => "conflict",
            ConfigErrorKind::Syntax => "unreadable",
        };
        write!(f, ": {what}; {}", self.allowed)
    }
}

impl std::error::Error for ConfigError {}

/// A warning about a key that has no effect or whose value is probably a mistake. It displays as one line.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConfigWarning {
    /// The key as it was given.
    pub key: String,
    /// The suspected mistake in the value. `None` if the key has no effect.
    pub hint: Option<&'static str>,
}

impl ConfigWarning {
    pub(crate) fn ignored(key: &str) -> Self {
        Self {
            key: key.to_owned(),
            hint: None,
        }
    }
}

impl fmt::Display for ConfigWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.hint {
            Some(hint) => write!(f, "{}: {hint}", self.key),
            None => write!(f, "{} is a Kafka key that has no effect in Millrace", self.key),
        }
    }
}
