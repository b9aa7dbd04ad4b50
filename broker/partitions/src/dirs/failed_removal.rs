//! A removal that waits for its retry.

use ids::Moment;

use super::directory::DirIndex;

/// A directory or a file that cannot be removed.
#[derive(Clone, Debug)]
pub struct FailedRemoval {
    pub(super) dir: DirIndex,
    pub(super) kind: RemovalKind,
    pub since: Moment,
    pub cause: String,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum RemovalKind {
    Directory,
    File,
}
