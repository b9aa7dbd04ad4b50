//! An in-memory store that distinguishes written from durable data, to simulate power loss.
//!
//! For tests and simulation only; never used by a running controller.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::log_backend::{LoadedLog, LogBackend, LogContents, MetaKey, PURGED, WriteBatch, check_contiguous};
use crate::quorum::types::decode_log_id;

/// A simulated storage medium that outlives the backends opened on it.
#[derive(Clone, Debug, Default)]
pub struct MemMedium {
    state: Arc<Mutex<MediumState>>,
    before_sync: BeforeSync,
}

/// A hook that runs just before each sync, with no lock held.
#[derive(Clone, Default)]
struct BeforeSync(Arc<Mutex<Option<SyncHook>>>);

type SyncHook = Box<dyn FnMut() + Send>;

impl std::fmt::Debug for BeforeSync {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("BeforeSync")
    }
}

#[derive(Debug, Default)]
struct MediumState {
    written: LogContents,
    durable: LogContents,
}

impl MemMedium {
    /// Returns a separate medium with only the synced data, as after a power loss.
    #[must_use]
    pub fn durable_copy(&self) -> MemMedium {
        let durable = self.state.lock().durable.clone();
        let state = MediumState {
            written: durable.clone(),
            durable,
        };
        MemMedium {
            state: Arc::new(Mutex::new(state)),
            before_sync: BeforeSync::default(),
        }
    }

    /// Simulates a power loss, which discards unsynced data.
    pub fn lose_power(&self) {
        let mut state = self.state.lock();
        state.written = state.durable.clone();
    }

    /// Returns the written contents, synced or not.
    #[must_use]
    pub fn written(&self) -> LoadedLog {
        self.state.lock().written.to_loaded()
    }

    /// Returns the synced value of a key.
    #[must_use]
    pub fn durable_meta(&self, key: MetaKey) -> Option<Bytes> {
        self.state.lock().durable.meta(key).cloned()
    }

    /// Returns true if the entry at `index` is durably purged, or is synced and satisfies `entry`.
    #[must_use]
    pub fn is_durable(&self, index: u64, entry: impl FnOnce(&Bytes) -> bool) -> bool {
        let state = self.state.lock();
        let purged = state.durable.meta(PURGED).map(decode_log_id);
        let is_purged = purged.is_some_and(|id| id.is_ok_and(|id| index <= id.index));
        is_purged || state.durable.entry(index).is_some_and(entry)
    }

    /// Calls `watcher` on the writer's thread just before every sync.
    pub fn set_sync_hook(&self, watcher: impl FnMut() + Send + 'static) {
        *self.before_sync.0.lock() = Some(Box::new(watcher));
    }

    /// Opens a backend on this medium.
    pub fn open(&self) -> MemBackend {
        MemBackend { medium: self.clone() }
    }
}

/// A [`LogBackend`] on a [`MemMedium`].
#[derive(Debug)]
pub struct MemBackend {
    medium: MemMedium,
}

impl LogBackend for MemBackend {
    fn load(&mut self) -> io::Result<LoadedLog> {
        // Make loaded data durable, as the real store does, because a member acknowledges it without rewriting it.
        let mut state = self.medium.state.lock();
        state.durable = state.written.clone();
        let loaded = state.written.to_loaded();
        check_contiguous(&loaded.entries)?;
        Ok(loaded)
    }

    fn apply(&mut self, batch: &WriteBatch) -> io::Result<()> {
        self.medium.state.lock().written.apply(batch);
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        if let Some(watcher) = self.medium.before_sync.0.lock().as_mut() {
            watcher();
        }
        let mut state = self.medium.state.lock();
        state.durable = state.written.clone();
        Ok(())
    }
}
