//! The stored lineage of a broker.

use std::cell::RefCell;
use std::rc::Rc;

use metadata::image::Image;
use metadata::rollback::{BrokerLineage, Lineage};

/// A broker's lineage file, which outlives its processes. Unlike the real one, it is written at once.
#[derive(Clone, Debug, Default)]
pub struct LineageFile(Rc<RefCell<BrokerLineage>>);

impl LineageFile {
    /// Returns the stored lineage.
    #[must_use]
    pub fn get(&self) -> BrokerLineage {
        self.0.borrow().clone()
    }

    /// Replaces the followed history, and keeps the counters.
    pub(super) fn rejoin(&self, joined: Lineage) {
        self.0.borrow_mut().lineage = joined;
    }

    pub(super) fn advance(&self, image: &Image) {
        let mut stored = self.0.borrow_mut();
        (stored.lineage, stored.seen) = (image.lineage(), stored.seen.max(image.counters()));
    }
}
