//! An upgrade, tried on an image and taken back again.

use crate::delta::Delta;
use crate::feature::{METADATA_VERSION, Need, format_changes, shown};
use crate::finalising::{Blocker, Controllers, blockers, losses, records};
use crate::history::{Path, changes};
use crate::image::Image;

/// What raising one feature would do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WhatIf {
    /// The feature.
    pub feature: String,
    /// Its level now.
    pub from: i16,
    /// The one that is wanted.
    pub to: i16,
    /// Who is against it.
    pub blockers: Vec<Blocker>,
    /// Why the level could not be lowered again, even at once.
    pub barred_by: Vec<String>,
    /// What would stay different after it was.
    pub left_changed: Vec<String>,
    /// What may be written from then on, and bars the way back once it is.
    pub allows: Vec<&'static str>,
}

impl WhatIf {
    /// Raises a feature to a level that this release runs, and lowers it again.
    #[must_use]
    pub fn of(image: &Image, controllers: &Controllers, feature: &str, to: i16) -> Self {
        let from = image.feature_level(feature);
        let raised = at_level(image, feature, to);
        let lost = losses(&raised, feature, from).into_iter();
        let mut barred_by: Vec<String> = lost.map(|loss| format!("the metadata holds {loss}")).collect();
        if feature == METADATA_VERSION {
            let changed = |level| format!("the format of metadata changes with {}", shown(feature, level));
            barred_by.extend(format_changes(from, to).map(changed));
        }
        let back = at_level(&raised, feature, from);
        let left = changes(image, &back, &Delta::between(image, &back), &Path::default());
        let comes = |need: &&Need| need.feature == feature && from < need.level && need.level <= to;
        Self {
            feature: feature.to_owned(),
            from,
            to,
            blockers: blockers(image, controllers, feature, to),
            barred_by,
            left_changed: left.iter().map(ToString::to_string).collect(),
            allows: Need::ALL.iter().filter(comes).map(|need| need.what).collect(),
        }
    }
}

fn at_level(image: &Image, feature: &str, level: i16) -> Image {
    let mut after = image.clone();
    // What the file of the active controller says is not known here: Kafka's default stands for it.
    let records = records(image, feature, level, 1);
    after
        .replay_all(&records)
        .expect("a level that this release runs replays");
    after
}
