//! Conversions for supported feature levels.

use metadata::feature::{self, SupportedFeatures};

use crate::v1;

/// Returns the feature ranges of this release.
#[must_use]
pub fn supported_features() -> Vec<v1::FeatureRange> {
    feature_ranges(feature::supported_features())
}

/// Converts feature ranges to messages.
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

/// Converts the ranges that a controller reports. An empty report comes from a release that did not send one.
#[must_use]
pub fn controller_features(reported: &[v1::FeatureRange]) -> SupportedFeatures {
    if reported.is_empty() {
        feature::first_release_features()
    } else {
        reported
            .iter()
            .filter_map(|range| range.clone().try_into().ok())
            .collect()
    }
}
