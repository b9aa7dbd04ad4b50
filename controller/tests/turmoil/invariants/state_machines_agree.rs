//! Invariant: at any offset, every controller has the image that replaying the log gives, even after snapshots,
//! rejected proposals and skipped batches.

use super::replayed::Replayed;
use crate::history::{History, Observation};

pub fn check(history: &History) -> Result<(), String> {
    let replayed = Replayed::from_history(history)?;
    for observation in history.iter() {
        let Observation::Published {
            node,
            incarnation,
            next_offset,
            digest,
        } = observation
        else {
            continue;
        };
        // Before the first batch there is nothing to compare.
        if *next_offset != 0 && replayed.digests.get(next_offset) != Some(digest) {
            return Err(format!(
                "{node}/{incarnation} shows another image at offset {next_offset} than its log gives"
            ));
        }
    }
    Ok(())
}

#[test]
fn image_that_differs_from_the_replayed_log_is_rejected() {
    use super::replayed::{applied, block, digest};
    let mut image = metadata::image::Image::default();
    let entry = applied(1, block(&mut image));
    let published = |digest| Observation::Published {
        node: 1,
        incarnation: 0,
        next_offset: 1,
        digest,
    };
    assert!(check(&History::from_iter([entry.clone(), published(digest(&image))])).is_ok());
    assert!(check(&History::from_iter([entry, published(digest(&image) + 1)])).is_err());
}
