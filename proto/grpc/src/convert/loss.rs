//! Unacknowledged losses.

use metadata::image::Image;

use crate::v1;

/// Returns the losses of an image, with their names.
pub fn losses(image: &Image) -> impl Iterator<Item = v1::Loss> + '_ {
    image.losses.iter().map(|(scope, loss)| v1::Loss {
        name: image.loss_name(*scope),
        wall_time_ms: loss.wall_time_ms,
        cause: loss.cause.clone(),
        events: loss.events,
        records: loss.records,
    })
}
