//! What can be asked about feature levels.

use metadata::feature_update::ControllerFeatures;

/// Levels to be finalised: all of them, or none (R4.80).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateFeatures {
    /// Of several for one feature the last counts (R4.85).
    pub updates: Vec<FeatureUpdate>,
    /// Check everything, write nothing (R4.86).
    pub validate_only: bool,
    /// What the controllers run. They stand in no record, so whoever hands the command in has asked them.
    pub controllers: ControllerFeatures,
}

/// The wish for one feature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureUpdate {
    pub name: String,
    /// 0 is off.
    pub level: i16,
    /// `None` is a number that Kafka has not given out.
    pub kind: Option<UpgradeType>,
}

/// Which way whoever asks believes that it goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpgradeType {
    /// Up.
    Upgrade,
    /// Down, if nothing is lost.
    SafeDowngrade,
    /// Down, giving up what the lower level cannot say.
    UnsafeDowngrade,
}
