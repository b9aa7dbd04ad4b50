//! Mutants of the shell: deliberate bugs that prove that the tests catch them. Compiled only with the cargo feature
//! `mutants`, and inactive until one is selected.
//!
//! Never part of a release, and never a way to configure intended behaviour.

use std::sync::atomic::{AtomicUsize, Ordering};

/// `tests/power_loss.rs` catches the first two, and `tests/turmoil` catches all.
const NAMES: [&str; 5] = [
    "commit_before_sync",
    "vote_not_synced",
    "snapshot_without_next_offset",
    "two_changes_at_once",
    "old_incarnation_votes",
];

/// The index in [`NAMES`] plus one; 0 means none.
static SELECTED: AtomicUsize = AtomicUsize::new(0);

/// Enables a mutant for the lifetime of the process. Returns false if no controller crate has a mutant of that name.
#[must_use]
pub fn select(name: &str) -> bool {
    let Some(at) = NAMES.iter().position(|known| *known == name) else {
        return controller_core::mutants::select(name);
    };
    SELECTED.store(at + 1, Ordering::Relaxed);
    true
}

fn is_selected(name: &str) -> bool {
    let selected = SELECTED.load(Ordering::Relaxed);
    selected.checked_sub(1).is_some_and(|at| NAMES[at] == name)
}

/// The store acknowledges entries before they are durable.
pub(crate) fn commit_before_sync() -> bool {
    is_selected("commit_before_sync")
}

/// A vote is granted before it is durable.
pub(crate) fn vote_not_synced() -> bool {
    is_selected("vote_not_synced")
}

/// A snapshot omits the next offset of its image.
pub(crate) fn snapshot_without_next_offset() -> bool {
    is_selected("snapshot_without_next_offset")
}

/// All waiting learners become voters in one change.
pub(crate) fn two_changes_at_once() -> bool {
    is_selected("two_changes_at_once")
}

/// A controller accepts messages for any directory of its ID.
pub(crate) fn old_incarnation_votes() -> bool {
    is_selected("old_incarnation_votes")
}
