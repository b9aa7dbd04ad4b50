//! What is wrong with a configuration, as one line an operator can act on.

use std::fmt;

/// Why a key or its value is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConfigErrorKind {
    /// No such key, neither of Kafka nor of Millrace.
    UnknownKey,
    /// The text is not of the key's type.
    WrongType,
    /// The text is of the type, but not among the values allowed.
    OutOfRange,
    /// The key promises something that is dangerous to miss and that Millrace does not give yet.
    Unsupported,
    /// A key that this node needs is not given.
    Missing,
    /// Good by itself, but at odds with another key.
    Conflict,
    /// The file itself cannot be read as properties.
    Syntax,
}

/// One thing that is wrong with a configuration. Its display is one line: key, value, what is allowed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
#[doc(alias = "ConfigException")]
pub struct ConfigError {
    /// The key as it was given.
    pub key: String,
    /// The value as it was given; secrets and missing values are absent.
    pub value: Option<String>,
    /// Which kind of error this is.
    pub kind: ConfigErrorKind,
    /// What would be right, as the end of a sentence.
    pub allowed: String,
}

impl ConfigError {
    pub(super) fn new(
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

    pub(super) fn conflict(key: &str, value: &str, allowed: impl Into<String>) -> Self {
        Self::new(key, Some(value), ConfigErrorKind::Conflict, allowed)
    }

    pub(super) fn missing(key: &str, allowed: impl Into<String>) -> Self {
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

/// A key that does nothing here, or hardly what is meant. Its display names it in one line.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConfigWarning {
    /// The key as it was given.
    pub key: String,
    /// What is odd about its value; nothing where the key has no effect.
    pub hint: Option<&'static str>,
}

impl ConfigWarning {
    pub(super) fn ignored(key: &str) -> Self {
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
