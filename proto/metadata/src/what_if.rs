//! Previews a feature upgrade by applying and reverting it on a copy of the image.

use crate::delta::Delta;
use crate::feature::{METADATA_VERSION, RequiredLevel, format_changes, format_level};
use crate::feature_update::{
    Blocker, ControllerFeatures, blockers, downgrade_losses, feature_update_records,
};
use crate::history::{Path, changes};
use crate::image::Image;

/// The effects of upgrading one feature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpgradePreview {
    pub feature: String,
    /// The current level.
    pub from: i16,
    /// The target level.
    pub to: i16,
    /// The nodes that block the upgrade.
    pub blockers: Vec<Blocker>,
    /// The reasons why even an immediate downgrade would fail.
    pub downgrade_blockers: Vec<String>,
    /// The changes that would remain after a downgrade.
    pub irreversible_changes: Vec<String>,
    /// The kinds of metadata that the upgrade enables. Once written, they block a downgrade.
    pub enables: Vec<&'static str>,
}

impl UpgradePreview {
    /// Simulates an upgrade to a supported level, followed by a downgrade.
    #[must_use]
    pub fn new(image: &Image, controllers: &ControllerFeatures, feature: &str, to: i16) -> Self {
        let from = image.feature_level(feature);
        let upgraded = with_level(image, feature, to);
        let lost = downgrade_losses(&upgraded, feature, from).into_iter();
        let mut downgrade_blockers: Vec<String> =
            lost.map(|loss| format!("the metadata contains {loss}")).collect();
        if feature == METADATA_VERSION {
            let changed = |level| format!("the metadata format changes at {}", format_level(feature, level));
            downgrade_blockers.extend(format_changes(from, to).map(changed));
        }
        let downgraded = with_level(&upgraded, feature, from);
        let left = changes(
            image,
            &downgraded,
            &Delta::between(image, &downgraded),
            &Path::default(),
        );
        let is_enabled = |requirement: &&RequiredLevel| {
            requirement.feature == feature && from < requirement.level && requirement.level <= to
        };
        Self {
            feature: feature.to_owned(),
            from,
            to,
            blockers: blockers(image, controllers, feature, to),
            downgrade_blockers,
            irreversible_changes: left.iter().map(ToString::to_string).collect(),
            enables: RequiredLevel::ALL
                .iter()
                .filter(is_enabled)
                .map(|requirement| requirement.description)
                .collect(),
        }
    }
}

fn with_level(image: &Image, feature: &str, level: i16) -> Image {
    let mut after = image.clone();
    // The active controller's static `min.insync.replicas` is unknown here, so Kafka's default is used.
    let records = feature_update_records(image, feature, level, 1);
    after
        .replay_all(&records)
        .expect("a level that this release supports must replay without error");
    after
}
