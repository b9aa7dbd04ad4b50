//! Policies: the limits for topics that take the place of Kafka's policy classes. `config::policy_checker` applies them.

use std::collections::BTreeMap;
use std::fmt;

use crate::principal::Principal;

/// The limits for some topics, or for the requests of some principals.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias("CreateTopicPolicy", "AlterConfigPolicy"))]
pub struct Policy {
    /// Empty for all topics.
    pub topic_prefixes: Vec<String>,
    /// Empty for all principals.
    pub principals: Vec<Principal>,
    /// A regular expression that the whole name of a new topic must match.
    pub names: Option<String>,
    pub partitions: Bounds,
    pub replication_factor: Bounds,
    /// The maximum for all topics of the policy together.
    pub total_partitions: Option<i64>,
    pub configs: BTreeMap<String, ConfigLimit>,
}

/// An inclusive range. The default allows every number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bounds {
    pub min: Option<i64>,
    pub max: Option<i64>,
}

/// The allowed values of a topic config.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigLimit {
    Range(Bounds),
    /// For a list, these are the allowed items.
    OneOf(Vec<String>),
}

impl Bounds {
    /// Returns true if the number is in the range.
    pub fn contains(self, number: i64) -> bool {
        self.min.is_none_or(|min| number >= min) && self.max.is_none_or(|max| number <= max)
    }

    /// Describes the range for an error message.
    pub fn describe(self) -> String {
        match (self.min, self.max) {
            (Some(min), Some(max)) if min == max => min.to_string(),
            (Some(min), Some(max)) => format!("between {min} and {max}"),
            (Some(min), None) => format!("at least {min}"),
            (None, Some(max)) => format!("at most {max}"),
            (None, None) => "any number".to_owned(),
        }
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [min, max] =
            [self.min, self.max].map(|end| end.map(|number| number.to_string()).unwrap_or_default());
        if min == max {
            f.write_str(&min)
        } else {
            write!(f, "{min}..{max}")
        }
    }
}

impl fmt::Display for ConfigLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(bounds) => bounds.fmt(f),
            Self::OneOf(values) => f.write_str(&values.join(",")),
        }
    }
}

impl Policy {
    /// Returns false if no name shows that a topic belongs to the policy's principals.
    pub fn has_topics(&self) -> bool {
        self.principals.is_empty() || !self.topic_prefixes.is_empty() || self.names.is_some()
    }

    /// Returns the settings that are set, as an operator writes them.
    pub fn settings(&self) -> Vec<(&str, String)> {
        let principals = Vec::from_iter(self.principals.iter().map(Principal::to_string));
        let mut settings = vec![
            ("topic-prefix", self.topic_prefixes.join(",")),
            ("principal", principals.join(";")),
            ("names", self.names.clone().unwrap_or_default()),
            ("partitions", self.partitions.to_string()),
            ("replication-factor", self.replication_factor.to_string()),
            (
                "total-partitions",
                self.total_partitions
                    .map(|max| max.to_string())
                    .unwrap_or_default(),
            ),
        ];
        settings.retain(|(_, value)| !value.is_empty());
        settings.extend(
            self.configs
                .iter()
                .map(|(key, limit)| (key.as_str(), limit.to_string())),
        );
        settings
    }
}

impl fmt::Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let settings = self
            .settings()
            .into_iter()
            .map(|(key, value)| format!("{key}={value}"));
        f.write_str(&Vec::from_iter(settings).join(" "))
    }
}
