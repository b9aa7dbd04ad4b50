//! Who changed each value last.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::path::Path;
use super::step::{Origin, Step};

/// The last change of each value at a path and below, also of those that are gone.
#[derive(Clone, Debug)]
pub struct Blame {
    under: Path,
    /// The value, and where it comes from if that is known.
    pub last: BTreeMap<Path, (Option<String>, Option<Arc<Origin>>)>,
}

impl Blame {
    /// Before any step.
    #[must_use]
    pub fn of(under: Path) -> Self {
        let last = BTreeMap::new();
        Self { under, last }
    }

    /// Takes in the next step.
    pub fn note(&mut self, step: &Step) {
        for change in step.changes(&self.under) {
            self.last.insert(change.path, (change.after, step.origin.clone()));
        }
    }
}
