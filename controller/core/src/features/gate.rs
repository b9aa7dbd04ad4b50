//! Prevents writing a record that the finalised feature levels do not allow.

use std::collections::BTreeMap;

use metadata::balancer::PREFERRED_LEADER_RACK;
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::record::Record;

use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// Checks that the cluster has these feature levels.
///
/// # Errors
/// The first level that is not met.
pub fn require_levels(image: &Image, required_levels: &[RequiredLevel]) -> Result<(), Refusal> {
    match required_levels.iter().find(|required| !required.is_met(image)) {
        None => Ok(()),
        Some(required) => Err(Refusal::LevelTooLow {
            need: *required,
            level: image.feature_level(required.feature),
        }),
    }
}

/// Checks that every node that the cluster admits can read these records.
///
/// # Errors
/// As [`require_levels`].
pub fn check_records(image: &Image, records: &[Record]) -> Result<(), Refusal> {
    if mutants::is_selected(Mutant::WrittenBelowItsLevel) {
        return Ok(());
    }
    for (index, record) in records.iter().enumerate() {
        // The recovery from a rollback finalises the level that it needs in the same decision.
        let is_finalised_earlier = |required: &RequiredLevel| {
            records[..index]
                .iter()
                .any(|earlier| required.is_finalised_by(earlier))
        };
        for required in RequiredLevel::for_record(record) {
            if !required.is_met(image) && !is_finalised_earlier(required) {
                require_levels(image, &[*required])?;
            }
        }
    }
    Ok(())
}

/// Checks a topic's preferred leader rack, which an older release would not know. An empty value is dropped.
///
/// # Errors
/// The feature level is too low.
pub fn check_leader_rack(image: &Image, overrides: &mut BTreeMap<String, String>) -> Result<(), Refusal> {
    if let Err(refusal) = require_levels(image, &[RequiredLevel::FOR_BALANCER])
        && overrides
            .remove(PREFERRED_LEADER_RACK)
            .is_some_and(|rack| !rack.trim().is_empty())
    {
        return Err(Refusal::InvalidConfig(format!(
            "{PREFERRED_LEADER_RACK}: {refusal}"
        )));
    }
    Ok(())
}
