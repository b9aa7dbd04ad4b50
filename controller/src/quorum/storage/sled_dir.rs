//! The folder of a store on sled: opened, renewed, and what sled says about it.
//!
//! A new store is made beside the old one and takes its place by two renames, between which a crash may come:
//!
//! ```text
//!  raft  raft.next          the new one is being written
//!  raft.last  raft.next     both are whole and say the same
//!  raft.last  raft          the old one is on its way out
//! ```
//!
//! Must not know what is in the store.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use host::{Disk, EntryKind};

use super::corruption::classify_io_error;
use crate::quorum::types::corrupt_data;

/// Segments are this large, so that no value goes to a file of its own.
pub const SEGMENT_BYTES: usize = 4 * 1024 * 1024;
const CACHE_BYTES: u64 = 16 * 1024 * 1024;
const LOCK_TRIES: u32 = 200;
const LOCK_BACKOFF: Duration = Duration::from_millis(10);

/// Where the next store is written.
pub fn next_dir(dir: &Path) -> PathBuf {
    dir.with_extension("next")
}

fn previous_dir(dir: &Path) -> PathBuf {
    dir.with_extension("last")
}

/// Ends what a crash interrupted: afterwards there is one store or none.
///
/// # Errors
/// The disk's.
pub fn recover_swap(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    for whole in [next_dir(dir), previous_dir(dir)] {
        if disk.exists(&whole)? && !disk.exists(dir)? && disk.exists(&previous_dir(dir))? {
            disk.rename(&whole, dir)?;
            sync_parent(disk, dir)?;
        }
    }
    for left_over in [next_dir(dir), previous_dir(dir)] {
        if disk.exists(&left_over)? {
            disk.remove_dir_all(&left_over)?;
        }
    }
    Ok(())
}

/// Puts the next store in the place of the present one.
///
/// # Errors
/// The disk's; the present one is then where it was.
pub fn swap(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    if disk.exists(&previous_dir(dir))? {
        disk.remove_dir_all(&previous_dir(dir))?;
    }
    disk.rename(dir, &previous_dir(dir))?;
    if let Err(fault) = sync_parent(disk, dir).and_then(|()| disk.rename(&next_dir(dir), dir)) {
        if disk.rename(&previous_dir(dir), dir).is_err() {
            // The present one goes on under the name that it has, and the next start must not take the other for it.
            disk.remove_dir_all(&next_dir(dir))?;
        }
        return Err(fault);
    }
    sync_parent(disk, dir)
}

/// Makes the name of the store durable.
///
/// # Errors
/// The disk's.
pub fn sync_parent(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    dir.parent().map_or(Ok(()), |parent| disk.sync_dir(parent))
}

/// Removes the notes that sled makes at a start and did not finish, on a full disk or killed: it would take one for the
/// newest that it has, and the store for damaged.
fn remove_unfinished(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    if !disk.exists(dir)? {
        return Ok(());
    }
    for entry in disk.list(dir).map_err(classify_io_error)? {
        if entry.name.ends_with(".generating") && entry.kind == EntryKind::File {
            disk.remove_file(&dir.join(entry.name))?;
        }
    }
    Ok(())
}

/// Opens the tree, in a folder that sled creates if it is missing. A handle of this process that was just dropped keeps
/// sled's lock until sled's own threads have ended, so a held lock is waited for; that no other process is here, the lock
/// of the directory has made sure.
///
/// # Errors
/// `InvalidData` if the store is damaged; the disk's otherwise.
pub fn open(disk: &dyn Disk, dir: &Path) -> io::Result<(sled::Db, sled::Tree)> {
    remove_unfinished(disk, dir)?;
    let config = sled::Config::new()
        .path(dir)
        .segment_size(SEGMENT_BYTES)
        .cache_capacity(CACHE_BYTES)
        .flush_every_ms(None)
        .mode(sled::Mode::HighThroughput);
    let mut tries = 1;
    loop {
        let result = call_sled(|| {
            let db = config.open()?;
            let tree = db.open_tree("raft")?;
            Ok((db, tree))
        });
        match result {
            Err(fault) if tries < LOCK_TRIES && fault.kind() == io::ErrorKind::WouldBlock => {
                tries += 1;
                std::thread::sleep(LOCK_BACKOFF);
            }
            done => return done,
        }
    }
}

/// Closes a store that nobody needs any more. Sled panics when its last sync fails.
pub fn close<T>(open: T) {
    if catch_unwind(AssertUnwindSafe(move || drop(open))).is_err() {
        tracing::debug!("the replaced store did not close cleanly");
    }
}

/// Runs a call into sled; its errors and panics become IO errors, of the kind `InvalidData` if they speak of damage.
pub fn call_sled<T>(call: impl FnOnce() -> sled::Result<T>) -> io::Result<T> {
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(result) => result.map_err(|error| match error {
            // One that came up on a thread of sled's is handed on as its description.
            sled::Error::Io(fault) => classify_io_error(parse_os_error(&fault.to_string()).unwrap_or(fault)),
            // Sled answers with a bug of its own when one of its threads has died.
            sled::Error::ReportableBug(_) => io::Error::other(error),
            // The others say that a file is not what was written: always with the same settings, by this release.
            _ => corrupt_data(&error.to_string()),
        }),
        Err(panic) => {
            let text = panic
                .downcast_ref::<String>()
                .map(String::as_str)
                .or_else(|| panic.downcast_ref::<&str>().copied())
                .unwrap_or("panic without a message");
            Err(classify_panic(text))
        }
    }
}

/// What sled panics with is damage that it did not foresee, or an answer of the machine that it took for granted.
fn classify_panic(panic: &str) -> io::Error {
    match parse_os_error(panic) {
        Some(fault) => classify_io_error(fault),
        None if panic.contains("failed to allocate") => io::ErrorKind::OutOfMemory.into(),
        None => corrupt_data(&format!("the store is damaged and unreadable: {panic}")),
    }
}

/// The operating system's answer that a text describes.
fn parse_os_error(text: &str) -> Option<io::Error> {
    let (_, rest) = text.split_once("Os { code: ")?;
    let code = rest.split(',').next()?.parse().ok()?;
    Some(io::Error::from_raw_os_error(code))
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::{OpenMode, OsDisk};

    fn folder(path: &Path, marker: &str) {
        OsDisk.create_dir_all(path).unwrap();
        OsDisk.open(&path.join(marker), OpenMode::CreateNew).unwrap();
    }

    #[test]
    fn crash_at_any_point_of_a_rebuild_leaves_one_intact_store() {
        let dir = tempfile::tempdir().unwrap();
        let raft = dir.path().join("raft");
        // What stands under each of the three names, and which of them counts.
        for (present, following, previous, counts) in [
            (true, true, false, "present"),
            (false, true, true, "following"),
            (true, false, true, "present"),
            (false, false, true, "previous"),
        ] {
            let names = [
                (present, raft.clone(), "present"),
                (following, next_dir(&raft), "following"),
                (previous, previous_dir(&raft), "previous"),
            ];
            for (_, path, marker) in names.iter().filter(|(there, ..)| *there) {
                folder(path, marker);
            }

            recover_swap(&OsDisk, &raft).unwrap();

            assert!(OsDisk.exists(&raft.join(counts)).unwrap(), "{counts} counts");
            assert_eq!(OsDisk.list(dir.path()).unwrap().len(), 1);
            OsDisk.remove_dir_all(&raft).unwrap();
        }
    }

    #[test]
    fn sled_panic_from_resource_exhaustion_is_not_corruption() {
        let full =
            "called `Result::unwrap()` on an `Err` value: Os { code: 28, kind: StorageFull, message: \"x\" }";

        assert_eq!(classify_panic(full).kind(), io::ErrorKind::StorageFull);
        assert_eq!(
            classify_panic("index out of bounds").kind(),
            io::ErrorKind::InvalidData
        );
    }
}
