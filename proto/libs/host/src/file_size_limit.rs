//! The limit on the size of the files that this process writes (`ulimit -f`).

use rustix::process::{Resource, getrlimit};

/// Returns the limit in bytes, if there is one.
#[must_use]
pub fn file_size_limit() -> Option<u64> {
    getrlimit(Resource::Fsize).current
}
