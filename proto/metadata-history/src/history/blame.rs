//! Finds the last change to each metadata value.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::path::Path;
use super::step::{Origin, Step};

/// The last change to each value under a path, including deleted values.
#[derive(Clone, Debug)]
pub struct Blame {
    prefix: Path,
    /// Each value, with its origin if that is known.
    pub last: BTreeMap<Path, (Option<String>, Option<Arc<Origin>>)>,
}

impl Blame {
    /// Creates an empty blame for the values under `prefix`.
    #[must_use]
    pub fn new(prefix: Path) -> Self {
        let last = BTreeMap::new();
        Self { prefix, last }
    }

    /// Records the changes of the next history step.
    pub fn record_step(&mut self, step: &Step) {
        for change in step.changes(&self.prefix) {
            self.last.insert(change.path, (change.after, step.origin.clone()));
        }
    }
}
