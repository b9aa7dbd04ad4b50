//! Previews a feature upgrade by applying and reverting it on a copy of the image.

use metadata::delta::Delta;
use metadata::feature::{METADATA_VERSION, MIN_ISR_CONFIG, RequiredLevel, format_changes, format_level};
use metadata::feature_update::{
    Blocker, ControllerFeatures, blockers, downgrade_losses, enables_elr, feature_update_records,
};
use metadata::image::Image;
use metadata::min_isr;

use crate::history::{Path, changes};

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
    /// The cluster-wide `min.insync.replicas` that the upgrade writes, if any.
    pub min_isr_written: Option<u32>,
}

impl UpgradePreview {
    /// Simulates an upgrade to a supported level, followed by a downgrade. `controller_min_isr` is the active
    /// controller's static `min.insync.replicas`, which an older release does not report.
    #[must_use]
    pub fn new(
        image: &Image,
        controllers: &ControllerFeatures,
        controller_min_isr: Option<u32>,
        feature: &str,
        to: i16,
    ) -> Self {
        let from = image.feature_level(feature);
        let fallback = controller_min_isr.unwrap_or(1);
        let min_isr_written = if enables_elr(feature, to) {
            min_isr::value_for_elr(image, fallback)
        } else {
            None
        };
        let mut blockers = blockers(image, controllers, feature, to);
        if min_isr_written.is_some() && controller_min_isr.is_none() {
            blockers.push(older_controller());
        }
        let with_level = |image: &Image, level| with_level(image, feature, level, fallback);
        let upgraded = with_level(image, to);
        let lost = downgrade_losses(&upgraded, feature, from).into_iter();
        let mut downgrade_blockers: Vec<String> =
            lost.map(|loss| format!("the metadata contains {loss}")).collect();
        if feature == METADATA_VERSION {
            let changed = |level| format!("the metadata format changes at {}", format_level(feature, level));
            downgrade_blockers.extend(format_changes(from, to).map(changed));
        }
        let downgraded = with_level(&upgraded, from);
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
            blockers,
            min_isr_written,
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

fn older_controller() -> Blocker {
    Blocker {
        node: "the active controller".to_owned(),
        reason: format!(
            "runs an older release, which could lower {MIN_ISR_CONFIG}: restart it with this release"
        ),
    }
}

fn with_level(image: &Image, feature: &str, level: i16, controller_min_isr: u32) -> Image {
    let mut after = image.clone();
    let records = feature_update_records(image, feature, level, controller_min_isr);
    after
        .replay_all(&records)
        .expect("a level that this release supports must replay without error");
    after
}
