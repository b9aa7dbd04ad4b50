//! Commands that change configurations.

use std::collections::BTreeSet;

use ids::ControllerId;
use metadata::record::ConfigResource;

/// A request to change configurations. Each resource succeeds or fails as a whole, independently of the others, and all
/// changes go into one batch (R4.11).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterConfigs {
    pub resources: Vec<ConfigAlteration>,
    /// Validate the request without applying it.
    pub validate_only: bool,
    /// The members of the quorum, whose IDs name broker resources too. They are not in the metadata.
    pub controllers: BTreeSet<ControllerId>,
}

/// The configuration change for one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigAlteration {
    pub resource: ConfigResource,
    pub change: ConfigChange,
}

/// A change to the overrides of one resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConfigChange {
    /// Replaces all overrides (R4.15).
    Replace(Vec<(String, String)>),
    /// Changes only the listed keys. No key appears twice.
    Incremental(Vec<(String, ConfigOperation)>),
}

/// An operation on one configuration key (R4.10).
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(alias = "AlterConfigOp")]
pub enum ConfigOperation {
    Set(String),
    /// Removes the override.
    Delete,
    /// Adds the items of this list that are not yet present.
    Append(String),
    /// Removes the items of this list that are present.
    Subtract(String),
}
