//! The feature levels that a node runs.

use metadata::feature::{self, SupportedFeatures};

use crate::v1;

/// Those of this release.
#[must_use]
pub fn served_levels() -> Vec<v1::FeatureRange> {
    levels(feature::supported_features())
}

/// Those of any release.
#[must_use]
pub fn levels(ranges: SupportedFeatures) -> Vec<v1::FeatureRange> {
    ranges
        .into_iter()
        .map(|(name, levels)| v1::FeatureRange {
            name,
            min: levels.min.into(),
            max: levels.max.into(),
        })
        .collect()
}

/// Those that a controller says it runs. One that says nothing is of a release that did not.
#[must_use]
pub fn levels_of_controller(said: &[v1::FeatureRange]) -> SupportedFeatures {
    match said.is_empty() {
        true => feature::first_release_features(),
        false => said
            .iter()
            .filter_map(|range| range.clone().try_into().ok())
            .collect(),
    }
}
