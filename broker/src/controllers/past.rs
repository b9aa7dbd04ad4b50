//! Which history of metadata this broker's logs go back to. A controller that lost its disk may found a cluster anew under
//! the old id; it knows none of the topics, and a broker that followed it would put all its logs aside. So a broker tells
//! what it followed, and is refused where that is not known.
//!
//! It is kept in every log directory beside `meta.properties`. Directories of earlier releases have none, and nothing is
//! refused then. Must not: judge.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use host::{Disk, replace_file};
use ids::properties::{parse_properties, render_property};
use metadata::dump::SnapshotHeader;
use millrace_proto::v1::Followed;
use parking_lot::Mutex;
use tracing::debug;

/// The file in each log directory.
pub const FILE: &str = "metadata.lineage";
const FILE_BYTES_MAX: u64 = 4096;
/// Without any new topic it is written again after so many offsets.
const OFFSETS: i64 = 1_000;
/// Changes of so long are written together.
const PAUSE: Duration = Duration::from_secs(1);

/// What was followed, in memory and on the disks.
pub struct Past {
    disk: Arc<dyn Disk>,
    dirs: Vec<PathBuf>,
    held: Mutex<Held>,
    /// One write at a time.
    files: Mutex<()>,
    /// Whether a write is under way or will be soon.
    is_writing: AtomicBool,
}

impl std::fmt::Debug for Past {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Past").field(&self.followed()).finish()
    }
}

#[derive(Default)]
struct Held {
    followed: Followed,
    written: Followed,
}

impl Past {
    /// What the log directories say.
    pub fn read(disk: Arc<dyn Disk>, dirs: &[PathBuf]) -> Arc<Past> {
        let said = dirs.iter().filter_map(|dir| read(disk.as_ref(), &dir.join(FILE)));
        // One of them may have been away for a while.
        let followed = said.max_by_key(|followed| followed.end).unwrap_or_default();
        let held = Held {
            written: followed.clone(),
            followed,
        };
        Arc::new(Past {
            disk,
            dirs: dirs.to_owned(),
            held: Mutex::new(held),
            files: Mutex::default(),
            is_writing: AtomicBool::new(false),
        })
    }

    /// What was followed, if anything is known of it.
    pub fn followed(&self) -> Option<Followed> {
        let followed = self.held.lock().followed.clone();
        (followed != Followed::default()).then_some(followed)
    }

    /// A controller that did not refuse says what its history goes back to. It is durable when this returns: before anything
    /// of that history is.
    pub async fn goes_back_to(self: &Arc<Self>, founding: Option<String>) {
        {
            let mut held = self.held.lock();
            // One that does not know it says nothing new.
            let says_less = founding.as_deref().is_none_or(str::is_empty) && held.followed.founding.is_some();
            if founding.is_none() || says_less || held.followed.founding == founding {
                return;
            }
            let was_another = held.followed.founding.is_some();
            held.followed.founding = founding;
            if was_another {
                (held.followed.end, held.followed.last_term) = (0, 0);
            }
        }
        self.write_in_thread().await;
    }

    /// Metadata up to there was published.
    pub fn goes_on(self: &Arc<Self>, to: SnapshotHeader, has_other_topics: bool) {
        {
            let mut held = self.held.lock();
            held.followed.end = to.next_offset.0;
            held.followed.last_term = to.last_term.0;
            if !has_other_topics && held.followed.end < held.written.end + OFFSETS {
                return;
            }
        }
        if !self.is_writing.swap(true, Ordering::AcqRel) {
            let past = Arc::clone(self);
            tokio::spawn(async move {
                tokio::time::sleep(PAUSE).await;
                past.is_writing.store(false, Ordering::Release);
                past.write_in_thread().await;
            });
        }
    }

    async fn write_in_thread(self: &Arc<Self>) {
        let past = Arc::clone(self);
        // A panic there is told by its own hook.
        let _ = tokio::task::spawn_blocking(move || past.write()).await;
    }

    fn write(&self) {
        let _one_at_a_time = self.files.lock();
        let followed = self.held.lock().followed.clone();
        let text = render(&followed);
        for dir in &self.dirs {
            // A directory that failed, or has no room, lacks it; another may have it.
            if let Err(fault) = replace_file(self.disk.as_ref(), &dir.join(FILE), text.as_bytes()) {
                debug!(dir = %dir.display(), %fault, "what was followed is not noted here");
            }
        }
        self.held.lock().written = followed;
    }
}

fn render(followed: &Followed) -> String {
    let founding = followed.founding.as_ref();
    let pairs = [
        ("founding.id", founding.cloned()),
        ("next.offset", Some(followed.end.to_string())),
        ("last.term", Some(followed.last_term.to_string())),
        ("version", Some("1".to_owned())),
    ];
    let lines = pairs
        .into_iter()
        .filter_map(|(key, value)| Some(render_property(key, &value?) + "\n"));
    lines.collect()
}

/// A file that is gone or damaged says nothing.
fn read(disk: &dyn Disk, path: &Path) -> Option<Followed> {
    let bytes = disk.read_file(path, FILE_BYTES_MAX).ok()?;
    let pairs = parse_properties(std::str::from_utf8(&bytes).ok()?).ok()?;
    let value = |key: &str| {
        let found = pairs.iter().find(|(name, _)| name == key);
        found.map(|(_, value)| value.clone())
    };
    // The last line: without it the file was cut.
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

    fn past(dirs: &[PathBuf]) -> Arc<Past> {
        Past::read(Arc::new(OsDisk), dirs)
    }

    fn up_to(next_offset: i64) -> SnapshotHeader {
        SnapshotHeader {
            next_offset: MetadataOffset(next_offset),
            last_term: Term(3),
        }
    }

    #[tokio::test]
    async fn what_was_followed_is_known_after_a_restart_though_one_directory_lost_it() {
        let disks = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let dirs = disks.each_ref().map(|disk| disk.path().to_owned());
        let first = past(&dirs);
        assert_eq!(first.followed(), None);
        first.goes_back_to(Some("here".into())).await;
        first.goes_on(up_to(42), false);
        first.write();

        replace_file(&OsDisk, &dirs[0].join(FILE), b"founding.id=he").unwrap();

        let expected = Followed {
            founding: Some("here".into()),
            end: 42,
            last_term: 3,
        };
        assert_eq!(past(&dirs).followed(), Some(expected));
    }

    #[tokio::test]
    async fn another_history_begins_at_its_beginning() {
        let disk = tempfile::tempdir().unwrap();
        let past = past(&[disk.path().to_owned()]);
        past.goes_back_to(Some("here".into())).await;
        past.goes_on(up_to(42), false);
        past.goes_back_to(Some("there".into())).await;
        assert_eq!(past.followed().unwrap().end, 0);
    }
}
