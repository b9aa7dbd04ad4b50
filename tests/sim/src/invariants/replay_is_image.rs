//! Replaying the committed log, or a snapshot of the image, yields the controllers' image.

use metadata::image::Image;
use metadata::snapshot::snapshot_records;

use super::Invariant;
use crate::observation::Observation;

/// Checks the final state.
#[derive(Default)]
pub struct ReplayIsImage;

impl Invariant for ReplayIsImage {
    fn name(&self) -> &'static str {
        "replay of the log is the image"
    }

    fn source(&self) -> &'static str {
        "R5.50"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Converged { image, replayed, .. } = observation else {
            return Ok(());
        };
        if image != replayed {
            return Err(format!("at {} and {}", image.next_offset, replayed.next_offset));
        }
        match Image::from_snapshot(image.snapshot_header(), snapshot_records(image)) {
            Ok(dumped) if dumped == **image => Ok(()),
            Ok(_) => Err("its dump is another image".to_owned()),
            Err(error) => Err(format!("its dump cannot be replayed: {error}")),
        }
    }
}
