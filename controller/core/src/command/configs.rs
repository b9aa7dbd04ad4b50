//! What can be asked about configurations.

use metadata::record::ConfigResource;

/// Configurations to be changed: each resource for itself, all or nothing of it, all in one batch (R4.11).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterConfigs {
    /// What is to change.
    pub resources: Vec<ConfigAlteration>,
    /// Check everything, write nothing.
    pub validate_only: bool,
}

/// What is to change about one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigAlteration {
    /// Whose configuration.
    pub resource: ConfigResource,
    pub change: ConfigChange,
}

/// A wish for the overrides of one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// These and no others from now on (R4.15).
    Replace(Vec<(String, String)>),
    /// The others stay; no key comes twice.
    Incremental(Vec<(String, ConfigOperation)>),
}

/// What happens to the value of one key (R4.10).
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "AlterConfigOp")]
pub enum ConfigOperation {
    /// It becomes this.
    Set(String),
    /// It is not overridden any more.
    Delete,
    /// The entries of this list are added, those that are not there yet.
    Append(String),
    /// The entries of this list are taken out, those that are there.
    Subtract(String),
}
