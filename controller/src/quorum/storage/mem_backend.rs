//! A store in memory that tells written from durable, so that a power loss can be played.
//!
//! For tests and simulation; never behind a running controller.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::log_backend::{LoadedLog, LogBackend, LogContents, MetaKey, PURGED, WriteBatch, check_contiguous};
use crate::quorum::types::decode_log_id;

/// The medium: outlives the backends opened on it.
#[derive(Clone, Debug, Default)]
pub struct MemMedium {
    state: Arc<Mutex<MediumState>>,
    before_sync: BeforeSync,
}

/// Called with nothing locked, just before what was written becomes durable.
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
    /// What is left when the power fails now: what was synced, on a medium of its own.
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

    /// The power fails: what was not synced is gone.
    pub fn lose_power(&self) {
        let mut state = self.state.lock();
        state.written = state.durable.clone();
    }

    /// What a reader finds now.
    #[must_use]
    pub fn written(&self) -> LoadedLog {
        self.state.lock().written.to_loaded()
    }

    /// One small value that a power loss would leave.
    #[must_use]
    pub fn durable_meta(&self, key: MetaKey) -> Option<Bytes> {
        self.state.lock().durable.meta(key).cloned()
    }

    /// Whether a power loss would leave the entry of this index with these bytes, or a mark that it was purged.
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

    /// Opens the store on it.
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
        // As the real store does: a member acknowledges what it finds, without writing it again.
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
