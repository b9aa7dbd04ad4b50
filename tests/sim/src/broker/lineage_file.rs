//! The stored lineage of a broker.

use std::sync::Arc;

use metadata::image::Image;
use metadata::rollback::{BrokerLineage, Lineage};
use parking_lot::Mutex;

/// A broker's lineage file, which outlives its processes. Unlike the real one, it is written at once.
#[derive(Clone, Debug, Default)]
pub struct LineageFile(Arc<Mutex<BrokerLineage>>);

impl LineageFile {
    /// Returns the stored lineage.
    #[must_use]
    pub fn get(&self) -> BrokerLineage {
        self.0.lock().clone()
    }

    /// Replaces the followed history, and keeps the counters.
    pub(super) fn rejoin(&self, joined: Lineage) {
        self.0.lock().lineage = joined;
    }

    pub(super) fn advance(&self, image: &Image) {
        let mut stored = self.0.lock();
        stored.lineage = image.lineage();
        stored.seen = stored.seen.max(image.counters());
    }
}
