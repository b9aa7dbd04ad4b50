//! Parses `KAFKA_CREATE_TOPICS`, which lists the topics that a container creates when it has started.

use super::images::Variables;
use crate::error::{ConfigError, ConfigErrorKind};

/// A topic of `KAFKA_CREATE_TOPICS`. What is not given is the cluster's default.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitialTopic {
    pub name: String,
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    pub cleanup_policy: Option<String>,
}

pub(super) fn parse(variables: &Variables<'_>) -> Result<Vec<InitialTopic>, ConfigError> {
    let text = variables.get("CREATE_TOPICS").unwrap_or_default();
    let separator = variables.get("CREATE_TOPICS_SEPARATOR").unwrap_or(",");
    let entries = text.split(separator).flat_map(str::lines).map(str::trim);
    let invalid = |entry: &str| {
        let allowed = "must be NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY] entries separated by commas";
        ConfigError::new(
            "KAFKA_CREATE_TOPICS",
            Some(entry),
            ConfigErrorKind::WrongType,
            allowed,
        )
    };
    entries
        .filter(|entry| !entry.is_empty())
        .map(|entry| parse_entry(entry).ok_or_else(|| invalid(entry)))
        .collect()
}

fn parse_entry(entry: &str) -> Option<InitialTopic> {
    let mut parts = entry.splitn(4, ':').map(str::trim);
    Some(InitialTopic {
        name: parts.next()?.to_owned(),
        partitions: parts.next().map(str::parse).transpose().ok()?,
        replication_factor: parts.next().map(str::parse).transpose().ok()?,
        cleanup_policy: parts.next().map(str::to_owned),
    })
}
