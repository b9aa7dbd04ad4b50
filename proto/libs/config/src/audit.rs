//! The settings of the audit log.

use std::path::PathBuf;
use std::time::Duration;

use crate::error::ConfigError;
use crate::node::NodeConfig;

const FILE: &str = "audit.log.file";
const TOPIC_ENABLE: &str = "audit.log.topic.enable";

/// The place to which audit events go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AuditDestination {
    File(PathBuf),
    Topic,
}

/// The settings of an audit log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditSettings {
    pub destination: AuditDestination,
    /// The time after which a principal's access to a resource is recorded again.
    pub access_interval: Duration,
    pub queue_bytes: usize,
}

impl AuditSettings {
    /// Returns the settings for a destination, with a node's limits.
    pub fn new(destination: AuditDestination, config: &NodeConfig) -> Self {
        Self {
            destination,
            access_interval: config.millis("audit.log.access.interval.ms"),
            queue_bytes: usize::try_from(config.integer("audit.log.queue.bytes")).unwrap_or(usize::MAX),
        }
    }

    /// Returns `None` if the audit log is off.
    pub(crate) fn parse(config: &NodeConfig, errors: &mut Vec<ConfigError>) -> Option<Self> {
        let to_topic = config.boolean(TOPIC_ENABLE);
        let Some(path) = config.text(FILE) else {
            return to_topic.then(|| Self::new(AuditDestination::Topic, config));
        };
        if to_topic {
            errors.push(ConfigError::conflict(
                FILE,
                &path,
                format!("a node has one audit log; remove this key or {TOPIC_ENABLE}"),
            ));
        }
        Some(Self::new(AuditDestination::File(path.into()), config))
    }
}
