//! All nodes that have applied the metadata up to the same offset have the same image.

use std::collections::BTreeMap;
use std::sync::Arc;

use ids::MetadataOffset;
use metadata::image::Image;

use super::Invariant;
use crate::observation::Observation;

/// The image at each offset of each history, as seen first. The ID of its last term identifies a history.
#[derive(Default)]
pub struct ImagesEqual(BTreeMap<(MetadataOffset, i64), Arc<Image>>);

impl Invariant for ImagesEqual {
    fn name(&self) -> &'static str {
        "images equal at equal offsets"
    }

    fn source(&self) -> &'static str {
        "R5.50"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let (who, image) = match observation {
            Observation::Committed { controller, image } => (format!("controller {controller}"), image),
            Observation::Published { by, image } => (format!("{by:?}"), image),
            _ => return Ok(()),
        };
        let existing = self
            .0
            .entry((
                image.next_offset,
                image.terms.starts().last().map_or(0, |start| start.id),
            ))
            .or_insert_with(|| Arc::clone(image));
        if Arc::ptr_eq(existing, image) || existing == image {
            return Ok(());
        }
        Err(format!(
            "{who} has another image than others at {}",
            image.next_offset
        ))
    }
}
