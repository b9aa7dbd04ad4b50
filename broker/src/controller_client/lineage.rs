//! Tracks the metadata history that this broker's logs belong to. A controller that lost its disk may bootstrap a new
//! cluster with the old cluster ID. It knows none of the topics, so a broker that followed it would rename all its logs
//! as strays. The broker therefore reports its lineage, and a controller that does not know that lineage rejects it.
//!
//! The lineage is stored in every log directory next to `meta.properties`. Directories from earlier releases have none,
//! and are never rejected.
//!
//! This module must not compare lineages. The controller compares lineages.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use host::{Disk, replace_file};
use ids::properties::{parse_properties, render_property};
use metadata::snapshot::SnapshotHeader;
use millrace_proto::v1::Followed;
use parking_lot::Mutex;
use tracing::debug;

/// The name of the file in each log directory.
pub const FILE: &str = "metadata.lineage";
const FILE_BYTES_MAX: u64 = 4096;
/// The file is rewritten after this many offsets even if no topic changed.
const WRITE_INTERVAL_OFFSETS: i64 = 1_000;
/// Changes within this delay are written together.
const WRITE_DELAY: Duration = Duration::from_secs(1);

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

#[derive(Default)]
struct State {
    followed: Followed,
    written: Followed,
}

impl LineageFile {
    /// Reads the lineage from the log directories.
    pub fn read(disk: Arc<dyn Disk>, dirs: &[PathBuf]) -> Arc<LineageFile> {
        let stored = dirs.iter().filter_map(|dir| read(disk.as_ref(), &dir.join(FILE)));
        // A directory may have been offline for a while, so take the newest.
        let followed = stored.max_by_key(|followed| followed.end).unwrap_or_default();
        let state = State {
            written: followed.clone(),
            followed,
        };
        Arc::new(LineageFile {
            disk,
            dirs: dirs.to_owned(),
            state: Mutex::new(state),
            write_lock: Mutex::default(),
            is_writing: AtomicBool::new(false),
        })
    }

    /// Returns the lineage, or `None` if it is unknown.
    pub fn followed(&self) -> Option<Followed> {
        let followed = self.state.lock().followed.clone();
        (followed != Followed::default()).then_some(followed)
    }

    /// Records the bootstrap ID of a controller that accepted this broker. The ID is durable on return, before any data
    /// of that history is.
    pub async fn set_bootstrap_id(self: &Arc<Self>, bootstrap_id: Option<String>) {
        {
            let mut state = self.state.lock();
            // A controller that does not know the ID adds no information.
            let is_less_specific =
                bootstrap_id.as_deref().is_none_or(str::is_empty) && state.followed.founding.is_some();
            if bootstrap_id.is_none() || is_less_specific || state.followed.founding == bootstrap_id {
                return;
            }
            let changed = state.followed.founding.is_some();
            state.followed.founding = bootstrap_id;
            if changed {
                (state.followed.end, state.followed.last_term) = (0, 0);
            }
        }
        self.write_async().await;
    }

    /// Records that the metadata up to `to` was published.
    pub fn advance(self: &Arc<Self>, to: SnapshotHeader, topics_changed: bool) {
        {
            let mut state = self.state.lock();
            state.followed.end = to.next_offset.0;
            state.followed.last_term = to.last_term.0;
            if !topics_changed && state.followed.end < state.written.end + WRITE_INTERVAL_OFFSETS {
                return;
            }
        }
        if !self.is_writing.swap(true, Ordering::AcqRel) {
            let lineage = Arc::clone(self);
            tokio::spawn(async move {
                tokio::time::sleep(WRITE_DELAY).await;
                lineage.is_writing.store(false, Ordering::Release);
                lineage.write_async().await;
            });
        }
    }

    async fn write_async(self: &Arc<Self>) {
        let lineage = Arc::clone(self);
        // The panic hook reports a panic in the task.
        let _ = tokio::task::spawn_blocking(move || lineage.write()).await;
    }

    fn write(&self) {
        let _guard = self.write_lock.lock();
        let followed = self.state.lock().followed.clone();
        let text = render(&followed);
        for dir in &self.dirs {
            // A failed or full directory misses the update, but another may have it.
            if let Err(fault) = replace_file(self.disk.as_ref(), &dir.join(FILE), text.as_bytes()) {
                debug!(dir = %dir.display(), %fault, "cannot write metadata.lineage in this log directory");
            }
        }
        self.state.lock().written = followed;
    }
}

fn render(followed: &Followed) -> String {
    let bootstrap_id = followed.founding.as_ref();
    let pairs = [
        ("founding.id", bootstrap_id.cloned()),
        ("next.offset", Some(followed.end.to_string())),
        ("last.term", Some(followed.last_term.to_string())),
        ("version", Some("1".to_owned())),
    ];
    let lines = pairs
        .into_iter()
        .filter_map(|(key, value)| Some(render_property(key, &value?) + "\n"));
    lines.collect()
}

/// Reads one lineage file. Returns `None` if it is missing or corrupt.
fn read(disk: &dyn Disk, path: &Path) -> Option<Followed> {
    let bytes = disk.read_file(path, FILE_BYTES_MAX).ok()?;
    let pairs = parse_properties(std::str::from_utf8(&bytes).ok()?).ok()?;
    let value = |key: &str| {
        let found = pairs.iter().find(|(name, _)| name == key);
        found.map(|(_, value)| value.clone())
    };
    // The version is the last line, so the file is truncated if it is missing.
    value("version").filter(|version| version == "1")?;
    Some(Followed {
        founding: value("founding.id"),
        end: value("next.offset")?.parse().ok()?,
        last_term: value("last.term")?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use host::{OsDisk, replace_file};
    use ids::{MetadataOffset, Term};

    use super::*;

    fn lineage_file(dirs: &[PathBuf]) -> Arc<LineageFile> {
        LineageFile::read(Arc::new(OsDisk), dirs)
    }

    fn up_to(next_offset: i64) -> SnapshotHeader {
        SnapshotHeader {
            next_offset: MetadataOffset(next_offset),
            last_term: Term(3),
        }
    }

    #[tokio::test]
    async fn lineage_survives_a_restart_when_one_directory_loses_it() {
        let disks = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let dirs = disks.each_ref().map(|disk| disk.path().to_owned());
        let first = lineage_file(&dirs);
        assert_eq!(first.followed(), None);
        first.set_bootstrap_id(Some("here".into())).await;
        first.advance(up_to(42), false);
        first.write();

        replace_file(&OsDisk, &dirs[0].join(FILE), b"founding.id=he").unwrap();

        let expected = Followed {
            founding: Some("here".into()),
            end: 42,
            last_term: 3,
        };
        assert_eq!(lineage_file(&dirs).followed(), Some(expected));
    }

    #[tokio::test]
    async fn new_bootstrap_id_resets_the_offset() {
        let disk = tempfile::tempdir().unwrap();
        let lineage = lineage_file(&[disk.path().to_owned()]);
        lineage.set_bootstrap_id(Some("here".into())).await;
        lineage.advance(up_to(42), false);
        lineage.set_bootstrap_id(Some("there".into())).await;
        assert_eq!(lineage.followed().unwrap().end, 0);
    }
}
