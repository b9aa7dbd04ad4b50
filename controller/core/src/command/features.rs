//! Commands that change feature levels.

use std::collections::BTreeSet;

use ids::ControllerId;
use metadata::feature_update::ControllerFeatures;

/// A request to finalise feature levels, all or none (R4.80).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateFeatures {
    /// If a feature appears more than once, the last update wins (R4.85).
    pub updates: Vec<FeatureUpdate>,
    /// Validate the request without applying it (R4.86).
    pub validate_only: bool,
    /// The levels that the controllers support. They are not in the metadata, so the submitter of the command collects
    /// them.
    pub controllers: ControllerFeatures,
    /// The controllers that have not responded to the submitter.
    pub unresponsive: BTreeSet<ControllerId>,
}

/// The requested level of one feature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureUpdate {
    pub name: String,
    /// Level 0 disables the feature.
    pub level: i16,
    /// `None` if the request has an upgrade type that Kafka does not define.
    pub kind: Option<UpgradeType>,
}

/// The direction of a feature update, as the requester declares it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeType {
    Upgrade,
    /// A downgrade that must not lose metadata.
    SafeDowngrade,
    /// A downgrade that discards metadata that the lower level cannot represent.
    UnsafeDowngrade,
}
