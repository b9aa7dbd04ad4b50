//! The damage that readers have noticed in a log, and how its owner learns of it.

use std::ops::Range;
use std::sync::{Arc, MutexGuard};

use ids::Offset;

use super::Log;
use super::view::{LogSnapshot, ReadView};
use crate::errors::LogFault;
use crate::segment::{Harm, Segment};

/// A segment that needs a repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DamagedSegment {
    /// From its base offset to that of the next segment.
    pub offsets: Range<Offset>,
    pub harm: Harm,
    pub reason: String,
}

impl Log {
    /// Sets the function that any thread calls after it has noticed new damage.
    pub fn on_damage(&self, notify: impl Fn() + Send + Sync + 'static) {
        self.shared.on_damage.get_or_init(|| Box::new(notify));
    }

    /// Stores which segments are damaged, for the next start.
    ///
    /// # Errors
    /// I/O errors.
    pub fn checkpoint_damage(&mut self) -> Result<(), LogFault> {
        if self.has_lost_directory()? {
            return Ok(());
        }
        self.checkpoint_segments()
    }

    /// A write would then fail, and take the whole log directory offline.
    pub(super) fn has_lost_directory(&self) -> Result<bool, LogFault> {
        let exists = self.host.disk.exists(&self.dir);
        Ok(!exists.map_err(LogFault::io("look for", &self.dir))?)
    }
}

impl ReadView {
    /// Returns the damaged segments, lowest first.
    pub fn damaged_segments(&self) -> Vec<DamagedSegment> {
        let snapshot = self.current.load();
        let damaged = snapshot
            .segments
            .iter()
            .enumerate()
            .filter_map(|(index, segment)| {
                let damage = segment.damage()?;
                Some(DamagedSegment {
                    offsets: segment.base..snapshot.segment_end(index),
                    harm: damage.harm,
                    reason: damage.reason,
                })
            });
        damaged.collect()
    }

    /// Returns true if a segment has damage that fails reads.
    pub fn is_damaged(&self) -> bool {
        (self.damaged_segments().iter()).any(|segment| segment.harm == Harm::FailedReads)
    }

    /// Records a fault that the owner or the cleaner has met. Returns true if it shows damage in a segment of this log.
    pub fn suspect(&self, fault: &LogFault) -> bool {
        self.suspect_in(&self.current.load(), fault)
    }

    pub(super) fn suspect_in(&self, snapshot: &LogSnapshot, fault: &LogFault) -> bool {
        if fault
            .path()
            .extension()
            .is_some_and(|extension| extension == "snapshot")
        {
            return false;
        }
        let file = fault.path().with_extension("log");
        let segment = snapshot
            .segments
            .iter()
            .find(|segment| segment.log.path() == file);
        segment.is_some_and(|segment| self.suspect_segment(segment, fault))
    }

    pub(super) fn suspect_segment(&self, segment: &Segment, fault: &LogFault) -> bool {
        if fault.is_damage() && segment.suspect(fault) {
            self.notify_damage();
        }
        fault.is_damage() && segment.damage().is_some()
    }

    pub(super) fn notify_damage(&self) {
        if let Some(notify) = self.shared.on_damage.get() {
            notify();
        }
    }

    /// Returns the current snapshot. Its files keep their names while the guard lives.
    pub(super) fn snapshot_with_names(&self) -> (Arc<LogSnapshot>, MutexGuard<'_, ()>) {
        let guard = self.shared.rename_lock.lock().expect("a rename must not panic");
        (self.current.load_full(), guard)
    }
}
