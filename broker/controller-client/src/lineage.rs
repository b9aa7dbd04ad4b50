//! Tracks the metadata history that this broker's logs belong to. Controllers that were rolled back do not know the newer
//! topics, so a broker that followed them would rename those logs as strays. The broker therefore reports its lineage,
//! and a controller that does not know that lineage rejects it.
//!
//! Directories from the first release have no lineage, and are never rejected. This module must not compare lineages.
//! The controller compares lineages.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use grpc::v1;
use host::{Disk, replace_file};
use metadata::image::Image;
use metadata::rollback::{BrokerLineage, Lineage};
use parking_lot::Mutex;
use tracing::debug;

use super::lineage_format;

/// The files are rewritten after this many offsets even if only no-op records were published.
const WRITE_INTERVAL_OFFSETS: i64 = 1_000;
/// Changes within this delay are written together.
const WRITE_DELAY: Duration = Duration::from_secs(1);
/// The number of terms to report. The controller looks among them for the point at which two histories fork.
const REPORTED_TERMS: usize = 32;

/// The broker's metadata lineage, in memory and on disk.
pub struct LineageFile {
    disk: Arc<dyn Disk>,
    dirs: Vec<PathBuf>,
    state: Mutex<State>,
    /// Serializes writes.
    write_lock: Mutex<()>,
    /// True while a write is in flight or scheduled.
    is_writing: AtomicBool,
}

impl std::fmt::Debug for LineageFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("LineageFile").field(&self.followed()).finish()
    }
}

struct State {
    founding_id: Option<String>,
    current: BrokerLineage,
    /// The newest image, until its counters are added to `current`. That visits every partition, so it waits for a write.
    uncounted: Option<Arc<Image>>,
    written: Lineage,
}

impl LineageFile {
    /// Reads the lineage from the log directories.
    pub fn read(disk: Arc<dyn Disk>, dirs: &[PathBuf]) -> Arc<LineageFile> {
        let stored: Vec<_> = dirs
            .iter()
            .filter_map(|dir| lineage_format::read(disk.as_ref(), dir))
            .collect();
        // A directory may have been offline for a while, so take the newest.
        let newest = stored.iter().max_by_key(|file| {
            (
                file.seen_offset,
                file.followed.as_ref().map(|followed| followed.end),
            )
        });
        let newest = newest.cloned().unwrap_or_default();
        let current = BrokerLineage {
            is_discarded: !stored.is_empty() && stored.iter().all(|file| file.is_discarded),
            ..newest.decode_for("")
        };
        let state = State {
            founding_id: newest.followed.and_then(|followed| followed.founding),
            written: current.lineage.clone(),
            current,
            uncounted: None,
        };
        Arc::new(LineageFile {
            disk,
            dirs: dirs.to_owned(),
            state: Mutex::new(state),
            write_lock: Mutex::default(),
            is_writing: AtomicBool::new(false),
        })
    }

    /// Returns the lineage. Its counters may be a second old.
    pub fn current(&self) -> v1::Lineage {
        let state = self.state.lock();
        v1::Lineage::new(state.founding_id.clone(), &state.current)
    }

    /// Returns the position in the history, or `None` if it is unknown or an operator has discarded it.
    pub fn followed(&self) -> Option<v1::Followed> {
        let current = self.current();
        current
            .followed
            .filter(|followed| !current.is_discarded && *followed != v1::Followed::default())
    }

    /// Records the founding ID of a controller that accepted this broker. The ID is durable on return, before any data
    /// of that history is.
    pub async fn set_founding_id(self: &Arc<Self>, founding_id: Option<String>) {
        {
            let mut state = self.state.lock();
            // A controller that does not know the ID adds no information.
            let is_less_specific =
                founding_id.as_deref().is_none_or(str::is_empty) && state.founding_id.is_some();
            if founding_id.is_none() || is_less_specific || state.founding_id == founding_id {
                return;
            }
            if std::mem::replace(&mut state.founding_id, founding_id).is_some() {
                state.current.lineage = Lineage::default();
            }
        }
        self.write_async().await;
    }

    /// Replaces the lost history with the one that this broker has rejoined, and keeps the counters.
    pub async fn rejoin(self: &Arc<Self>, joined: v1::Lineage) {
        {
            let mut state = self.state.lock();
            let lineage = joined.decode_for("").lineage;
            state.current.lineage = Lineage {
                terms: lineage.terms.newest(REPORTED_TERMS),
                ..lineage
            };
            state.founding_id = joined.followed.and_then(|followed| followed.founding);
            state.current.is_discarded = false;
        }
        self.write_async().await;
    }

    /// Records that an image was published.
    pub fn advance(self: &Arc<Self>, before: &Image, after: &Arc<Image>) {
        {
            let mut state = self.state.lock();
            state.current.lineage = Lineage {
                terms: after.terms.newest(REPORTED_TERMS),
                ..after.lineage()
            };
            state.current.is_discarded = false;
            state.uncounted = Some(Arc::clone(after));
            let is_same = before.topics.ptr_eq(&after.topics)
                && before.brokers.ptr_eq(&after.brokers)
                && before.configs.ptr_eq(&after.configs)
                && before.next_producer_id == after.next_producer_id
                && before.last_term == after.last_term;
            if is_same && after.next_offset.0 < state.written.next_offset.0 + WRITE_INTERVAL_OFFSETS {
                return;
            }
        }
        if !self.is_writing.swap(true, Ordering::AcqRel) {
            let lineage = Arc::clone(self);
            task::detach(async move {
                task::sleep(WRITE_DELAY).await;
                lineage.is_writing.store(false, Ordering::Release);
                lineage.write_async().await;
            });
        }
    }

    /// Makes everything that was published durable.
    pub async fn flush(self: &Arc<Self>) {
        // A write in progress has already taken the image.
        if self.state.lock().uncounted.is_some() || self.write_lock.is_locked() {
            self.write_async().await;
        }
    }

    async fn write_async(self: &Arc<Self>) {
        let lineage = Arc::clone(self);
        task::run_blocking(move || lineage.write()).await;
    }

    fn write(&self) {
        let _guard = self.write_lock.lock();
        let uncounted = self.state.lock().uncounted.take();
        let counters = uncounted.map(|image| image.counters()).unwrap_or_default();
        {
            let mut state = self.state.lock();
            state.current.seen = state.current.seen.max(counters);
            state.written = state.current.lineage.clone();
        }
        let files = lineage_format::render(&self.current());
        for dir in &self.dirs {
            // A failed or full directory misses the update, but another may have it.
            for (name, text) in &files {
                if let Err(fault) = replace_file(self.disk.as_ref(), &dir.join(name), text.as_bytes()) {
                    debug!(dir = %dir.display(), %fault, "cannot write {name} in this log directory");
                    break;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use host::OsDisk;
    use ids::{MetadataOffset, ProducerId};

    use super::*;

    fn lineage_file(dirs: &[PathBuf]) -> Arc<LineageFile> {
        LineageFile::read(Arc::new(OsDisk), dirs)
    }

    /// Creates a lineage file that has followed the quorum `here` up to offset 42 and producer ID 5000.
    async fn followed_to_42(dirs: &[PathBuf]) -> Arc<LineageFile> {
        let lineage = lineage_file(dirs);
        lineage.set_founding_id(Some("here".into())).await;
        let mut image = Image::default();
        image.next_offset = MetadataOffset(42);
        image.next_producer_id = ProducerId(5_000);
        lineage.advance(&Image::default(), &Arc::new(image));
        lineage.flush().await;
        lineage
    }

    #[tokio::test]
    async fn lineage_is_discarded_only_once_every_directory_has_lost_its_file() {
        let disks = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let dirs = disks.each_ref().map(|disk| disk.path().to_owned());
        assert_eq!(lineage_file(&dirs).followed(), None);
        let expected = followed_to_42(&dirs).await.followed();

        std::fs::remove_file(dirs[0].join(lineage_format::LINEAGE_FILE)).unwrap();
        assert_eq!(expected.as_ref().map(|followed| followed.end), Some(42));
        assert_eq!(lineage_file(&dirs).followed(), expected);

        std::fs::remove_file(dirs[1].join(lineage_format::LINEAGE_FILE)).unwrap();
        let discarded = lineage_file(&dirs);
        assert_eq!(
            (discarded.followed(), discarded.current().seen_producer_id),
            (None, 5_000)
        );
    }

    /// Regression: a broker had no lineage between its rejoin and its first image, and missed a second rollback.
    #[tokio::test]
    async fn rejoin_stores_the_joined_history_and_keeps_the_counters() {
        let disk = tempfile::tempdir().unwrap();
        let dirs = [disk.path().to_owned()];
        let joined = v1::Followed {
            founding: Some("there".into()),
            end: 7,
            last_term: 3,
        };

        followed_to_42(&dirs).await.rejoin(joined.clone().into()).await;

        let stored = lineage_file(&dirs);
        assert_eq!(
            (stored.followed(), stored.current().seen_producer_id),
            (Some(joined), 5_000)
        );
    }

    #[tokio::test]
    async fn new_founding_id_resets_the_offset_and_keeps_the_counters() {
        let disk = tempfile::tempdir().unwrap();
        let lineage = followed_to_42(&[disk.path().to_owned()]).await;
        lineage.set_founding_id(Some("there".into())).await;
        assert_eq!(
            (lineage.followed().unwrap().end, lineage.current().seen_offset),
            (0, 42)
        );
    }
}
