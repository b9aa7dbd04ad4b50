//! The compatibility levels and the modes of subjects.

use std::collections::BTreeMap;

use schema_formats::json::Json;
use serde::{Deserialize, Serialize};

/// The settings of a scope, as its record has them. Those that this registry does not know are kept.
pub type Config = BTreeMap<String, Json>;

/// The key of the level in a [`Config`].
pub const LEVEL_KEY: &str = "compatibilityLevel";

/// The key of the metadata property whose value divides the versions of a subject into groups.
pub const GROUP_KEY: &str = "compatibilityGroup";

/// The keys that concern the metadata and the rules of versions.
pub const CONTRACT_KEYS: [&str; 5] = [
    GROUP_KEY,
    "defaultMetadata",
    "defaultRuleSet",
    "overrideMetadata",
    "overrideRuleSet",
];

/// The names of the compatibility levels.
pub const LEVELS: [&str; 7] = [
    "NONE",
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
];

/// A compatibility level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level(pub &'static str);

impl Level {
    /// The level where none is set.
    pub const DEFAULT: Level = Level("BACKWARD");

    /// Parses a name in any case.
    pub fn parse(name: &str) -> Option<Level> {
        LEVELS
            .into_iter()
            .find(|level| level.eq_ignore_ascii_case(name.trim()))
            .map(Level)
    }

    /// Returns true if a new schema must read the data of earlier ones.
    pub fn is_backward(self) -> bool {
        self.0.starts_with("BACKWARD") || self.0.starts_with("FULL")
    }

    /// Returns true if earlier schemas must read the data of a new one.
    pub fn is_forward(self) -> bool {
        self.0.starts_with("FORWARD") || self.0.starts_with("FULL")
    }

    /// Returns true if all earlier versions count, and not only the latest.
    pub fn is_transitive(self) -> bool {
        self.0.ends_with("TRANSITIVE")
    }
}

/// The changes that a scope accepts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Mode {
    #[default]
    Readwrite,
    Readonly,
    /// Read-only, whatever the modes of the subjects in the scope are.
    ReadonlyOverride,
    /// Schemas come with their IDs, and are not checked for compatibility.
    Import,
    /// Confluent's registry sets this while an exporter writes to it. Here it has the effect of [`Self::Import`].
    Forward,
}

impl Mode {
    /// Returns true if schemas come with their IDs.
    pub fn is_import(self) -> bool {
        matches!(self, Mode::Import | Mode::Forward)
    }
}
