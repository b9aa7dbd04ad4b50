//! The feature levels that a node runs.

use metadata::feature::{self, SupportedFeatures};

use crate::v1;

/// Those of this release.
#[must_use]
pub fn supported_features() -> Vec<v1::FeatureRange> {
    feature_ranges(feature::supported_features())
}

/// Those of any release.
#[must_use]
pub fn feature_ranges(ranges: SupportedFeatures) -> Vec<v1::FeatureRange> {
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
pub fn controller_features(reported: &[v1::FeatureRange]) -> SupportedFeatures {
    match reported.is_empty() {
        true => feature::first_release_features(),
        false => reported
            .iter()
            .filter_map(|range| range.clone().try_into().ok())
            .collect(),
    }
}
