//! Removal of a directory that was moved to another disk and replaced by a symbolic link, so that the space on that
//! disk is freed.
//!
//! This module must not touch anything outside the link's target, or follow a link inside the target.

use std::fs;
use std::io;
use std::path::Path;

/// Removes the files in the target directory of `link`, then the link, then the directory if it is empty.
/// Subdirectories are kept because they may belong to others, for example if the target is the root of a disk.
///
/// The link is removed only after the removal of the files is durable, so an interrupted removal can be repeated.
pub(crate) fn remove(link: &Path) -> io::Result<()> {
    let target = match fs::canonicalize(link) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return fs::remove_file(link),
        found => found?,
    };
    if !is_separate_dir(link, &target)? {
        return fs::remove_file(link);
    }
    for entry in fs::read_dir(&target)? {
        let entry = entry?;
        if !entry.file_type()?.is_dir() {
            remove_if_exists(&entry.path())?;
        }
    }
    fs::File::open(&target)?.sync_all()?;
    fs::remove_file(link)?;
    // This fails, harmlessly, if the directory is not empty, is a mount point, or has a read-only parent.
    let _: io::Result<()> = fs::remove_dir(&target);
    Ok(())
}

/// Returns false if the target is a file, or a directory that contains the link.
fn is_separate_dir(link: &Path, target: &Path) -> io::Result<bool> {
    let link_dir = match link.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => fs::canonicalize(parent)?,
        _ => fs::canonicalize(".")?,
    };
    Ok(target.is_dir() && !link_dir.starts_with(target))
}

fn remove_if_exists(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
        done => done,
    }
}
