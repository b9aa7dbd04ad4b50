//! Writes, reads and deletes the file of one object.
//!
//! A writer fills a temporary file beside the object and holds a lock on it. The kernel releases the lock of a killed
//! writer, so a listing can recognise an abandoned file without a clock. Removing a live writer's file by mistake is
//! safe: that writer's rename fails.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt};
use std::path::{Path, PathBuf};

use bytes::Bytes;

/// Ends the name of every temporary file.
pub(super) const TEMPORARY_SUFFIX: &str = ".millrace-upload";

/// A write starts again if a concurrent cleanup removes its still empty folder or its still unlocked file.
const WRITE_ATTEMPTS_MAX: usize = 100;

/// What a write does if the object exists.
#[derive(Clone, Copy)]
pub(super) enum WriteMode {
    Replace,
    Create,
}

/// Creates a missing root for its owner only, because the metadata copies in the store contain credentials.
pub(super) fn create_root(root: &Path) -> io::Result<()> {
    let missing_count = root.ancestors().take_while(|folder| !folder.exists()).count();
    DirBuilder::new().recursive(true).mode(0o700).create(root)?;
    root.canonicalize()?
        .ancestors()
        .skip(1)
        .take(missing_count)
        .try_for_each(sync_folder)
}

pub(super) fn write(root: &Path, key: &str, parts: &[Bytes], mode: WriteMode) -> io::Result<()> {
    for _ in 0..WRITE_ATTEMPTS_MAX {
        match publish(root, key, parts, mode) {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            result => result?,
        }
        // Another writer may have created a parent folder and not synced it yet, so all of them are synced.
        let mut folders = parents(root, key).rev().chain([root.to_owned()]);
        return folders.try_for_each(|folder| ignore(ErrorKind::NotFound, sync_folder(&folder)));
    }
    Err(io::Error::other("the object's folder keeps disappearing"))
}

pub(super) fn read(path: &Path, range: Range<u64>) -> io::Result<Bytes> {
    let file = File::open(path)?;
    let size = range.end.min(file.metadata()?.len()).saturating_sub(range.start);
    let mut content = vec![0; size as usize];
    file.read_exact_at(&mut content, range.start)?;
    Ok(content.into())
}

/// Deletes without a sync. An object that returns after a power failure is an orphan, which the next sweep deletes.
pub(super) fn delete(root: &Path, key: &str) -> io::Result<()> {
    ignore(ErrorKind::NotFound, fs::remove_file(root.join(key)))?;
    remove_empty_parents(root, key);
    Ok(())
}

pub(super) fn remove_empty_parents(root: &Path, key: &str) {
    // The first folder that is not empty ends the loop with an error.
    let _ = parents(root, key).rev().try_for_each(fs::remove_dir);
}

/// Removes a temporary file that has no writer. After a failure, the next listing tries again.
pub(super) fn remove_if_abandoned(path: &Path) {
    if File::open(path).is_ok_and(|file| file.try_lock_shared().is_ok()) {
        let _ = fs::remove_file(path);
    }
}

fn publish(root: &Path, key: &str, parts: &[Bytes], mode: WriteMode) -> io::Result<()> {
    let random = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
    let temporary = root.join(format!("{key}#{random:016x}{TEMPORARY_SUFFIX}"));
    // `create_dir_all` would also recreate a root that has vanished.
    parents(root, key).try_for_each(|folder| ignore(ErrorKind::AlreadyExists, fs::create_dir(folder)))?;
    let mut file = File::create_new(&temporary)?;
    // On a file system without locks, listings cannot lock the file either, and keep it.
    let _ = file.lock();
    let written = parts.iter().try_for_each(|part| file.write_all(part));
    let published = written.and_then(|()| file.sync_all()).and_then(|()| match mode {
        WriteMode::Replace => fs::rename(&temporary, root.join(key)),
        WriteMode::Create => fs::hard_link(&temporary, root.join(key)),
    });
    let _ = fs::remove_file(&temporary);
    published
}

/// Returns the folders between the root and the key, outermost first.
fn parents(root: &Path, key: &str) -> impl DoubleEndedIterator<Item = PathBuf> {
    key.match_indices('/').map(|(end, _)| root.join(&key[..end]))
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

fn ignore(kind: ErrorKind, result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == kind { Ok(()) } else { Err(error) })
}
