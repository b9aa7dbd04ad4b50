//! What only a broker or controller itself knows about its machine and its configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::RangeInclusive;

use serde::Serialize;

/// The report of one broker or controller.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeView {
    /// The least and the most by which its clock can be ahead of this machine's. `None` if the request was not timed.
    pub clock_ahead_ms: Option<RangeInclusive<i64>>,
    pub certificates: Vec<NodeCertificate>,
    /// The values of the keys that should be equal on all nodes of its role.
    pub settings: BTreeMap<String, String>,
    pub log_dirs: Vec<NodeLogDir>,
    /// True for a broker that hosts only diskless partitions.
    pub is_ephemeral: bool,
    /// The time since the last backup that this controller knows of.
    pub backup_age_ms: Option<u64>,
    /// What starts it: `systemd`, `up`, `kubernetes:NAMESPACE/POD`, or nothing if that is unknown.
    pub supervisor: String,
    /// Why it does not use the present files of a key store or trust store.
    pub reload_errors: BTreeSet<String>,
}

impl NodeView {
    /// Returns the value of a reported key.
    pub fn setting(&self, key: &str) -> Option<&str> {
        self.settings.get(key).map(String::as_str)
    }
}

/// A certificate that a node presents or trusts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeCertificate {
    /// The configuration key of its store.
    pub key: String,
    pub subject: String,
    pub not_before_ms: i64,
    pub not_after_ms: i64,
}

/// A log directory as its broker knows it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeLogDir {
    pub id: String,
    pub path: String,
    pub stray_logs: u32,
    pub stray_log_bytes: u64,
}

/// The security settings that all nodes must share.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SecuritySettings {
    /// `topic`, `file` or `off`.
    pub audit_log: String,
    /// Nodes with the same `delegation.token.secret.key` have the same number. `None` without that key.
    pub token_secret_checksum: Option<u32>,
    pub uses_controller_tls: bool,
    /// True for a controller that accepts both plaintext and TLS.
    pub accepts_both_protocols: bool,
}

/// The two kinds of nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    Broker,
    Controller,
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Broker => "broker",
            Self::Controller => "controller",
        })
    }
}

/// A broker or controller that has sent its report.
#[derive(Debug, Clone, Copy)]
pub struct ReportingNode<'a> {
    pub role: Role,
    pub id: i32,
    pub report: &'a NodeView,
}

impl fmt::Display for ReportingNode<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.role, self.id)
    }
}

/// A certificate in the status output.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CertificateView {
    /// `None` if only the expiry time is known.
    pub subject: Option<String>,
    /// The parties that present or trust it, such as `broker 1` or `ssl.truststore.location here`.
    pub of: Vec<String>,
    /// The configuration keys of the nodes' stores that contain it.
    pub keys: BTreeSet<String>,
    /// The start of its validity in ms since 1970, while that is in the future.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starts_ms: Option<i64>,
    /// The expiry time in ms since 1970.
    pub ends_ms: i64,
    /// Whole days until expiry; negative once expired.
    pub days_left: i64,
}

impl CertificateView {
    /// Describes the expiry time in words.
    pub fn expiry_text(&self) -> String {
        match self.days_left {
            ..=-2 => format!("expired {} days ago", -self.days_left),
            -1 => "has expired".to_owned(),
            0 => "expires today".to_owned(),
            1 => "expires in 1 day".to_owned(),
            days => format!("expires in {days} days"),
        }
    }
}
