//! No record is written below its level.

use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::record::Record;

use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// Whether a cluster has these levels.
///
/// # Errors
/// The first that it has not.
pub fn expect(image: &Image, needs: &[RequiredLevel]) -> Result<(), Refusal> {
    match needs.iter().find(|need| !need.is_met(image)) {
        None => Ok(()),
        Some(need) => Err(Refusal::LevelTooLow {
            need: *need,
            level: image.feature_level(need.feature),
        }),
    }
}

/// Whether every node that a cluster admits can read these records.
///
/// # Errors
/// As [`expect`].
pub fn admit(image: &Image, records: &[Record]) -> Result<(), Refusal> {
    if mutants::is_selected(Mutant::WrittenBelowItsLevel) {
        return Ok(());
    }
    records
        .iter()
        .try_for_each(|record| expect(image, RequiredLevel::for_record(record)))
}
