//! What a log shares with its readers besides the snapshot.

use std::fmt;
use std::sync::{Mutex, OnceLock};

#[derive(Default)]
pub(super) struct Shared {
    /// Held while the names of files differ from those that readers know.
    pub rename_lock: Mutex<()>,
    pub on_damage: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Shared")
    }
}
