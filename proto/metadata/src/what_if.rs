//! An upgrade, tried on an image and taken back again.

use crate::delta::Delta;
use crate::feature::{METADATA_VERSION, RequiredLevel, format_changes, format_level};
use crate::feature_update::{
    Blocker, ControllerFeatures, blockers, downgrade_losses, feature_update_records,
};
use crate::history::{Path, changes};
use crate::image::Image;

/// What raising one feature would do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpgradePreview {
    /// The feature.
    pub feature: String,
    /// Its level now.
    pub from: i16,
    /// The one that is wanted.
    pub to: i16,
    /// Who is against it.
    pub blockers: Vec<Blocker>,
    /// Why the level could not be lowered again, even at once.
    pub downgrade_blockers: Vec<String>,
    /// What would stay different after it was.
    pub irreversible_changes: Vec<String>,
    /// What may be written from then on, and bars the way back once it is.
    pub enables: Vec<&'static str>,
}

impl UpgradePreview {
    /// Raises a feature to a level that this release runs, and lowers it again.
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
    // What the file of the active controller says is not known here: Kafka's default stands for it.
    let records = feature_update_records(image, feature, level, 1);
    after
        .replay_all(&records)
        .expect("a level that this release supports can be replayed");
    after
}
