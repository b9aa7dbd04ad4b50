//! Who changed each value last.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::path::Path;
use super::step::{Origin, Step};

/// The last change of each value at a path and below, also of those that are gone.
#[derive(Clone, Debug)]
pub struct Blame {
    prefix: Path,
    /// The value, and where it comes from if that is known.
    pub last: BTreeMap<Path, (Option<String>, Option<Arc<Origin>>)>,
}

impl Blame {
    /// Before any step.
    #[must_use]
    pub fn new(prefix: Path) -> Self {
        let last = BTreeMap::new();
        Self { prefix, last }
    }

    /// Takes in the next step.
    pub fn record_step(&mut self, step: &Step) {
        for change in step.changes(&self.prefix) {
            self.last.insert(change.path, (change.after, step.origin.clone()));
        }
    }
}
