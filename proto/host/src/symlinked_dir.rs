//! A directory that was moved to another disk, with a symbolic link in its place: removing it frees that disk.
//!
//! Must not: touch anything that the link does not lead to, or follow a link that lies there.

use std::fs;
use std::io;
use std::path::Path;

/// Removes the files in the directory that `link` leads to, the link, and then that directory, unless it still holds
/// something: a directory in there may be anybody's, such as where the link leads to the root of a disk.
///
/// The link goes last of what names the files, and when their removal is durable: whoever is interrupted finds it again.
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
    // It stays where it is not empty, and where a disk is mounted or its parent is not ours to change.
    let _: io::Result<()> = fs::remove_dir(&target);
    Ok(())
}

/// False where the link leads to a file, or to a directory that the link itself lies in.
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
