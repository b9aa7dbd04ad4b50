//! File ownership and permissions. A file with a secret is readable only by its owner, at all times.
//!
//! This module must not know what the secret is.

use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// The permission bits of the group and of other users.
const NOT_OWNER: u32 = 0o077;

/// Replaces a small file atomically like [`crate::replace_file`]. The new file has mode 0600, whatever the old one had.
///
/// # Errors
/// I/O errors. The old contents are then still in place, or the new ones are but may not be durable yet.
pub fn replace_private_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(".tmp");
    let temporary = PathBuf::from(temporary);
    // A leftover from an interrupted call may be readable by others, and would keep its mode if overwritten.
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = fs::OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&temporary)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    drop(file);
    fs::rename(&temporary, path)?;
    match path.parent() {
        Some(dir) if !dir.as_os_str().is_empty() => fs::File::open(dir)?.sync_all(),
        _ => fs::File::open(".")?.sync_all(),
    }
}

/// Makes every file and directory that this process creates from now on private to its owner, including those that
/// libraries create.
pub fn create_files_as_private() {
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(NOT_OWNER));
}

/// Implements [`crate::Disk::make_private`]. It continues after an error, and returns the first.
pub(crate) fn make_private(path: &Path) -> io::Result<()> {
    let metadata = match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        other => other?,
    };
    let mode = metadata.permissions().mode();
    let mut result = match mode & NOT_OWNER {
        0 => Ok(()),
        // The set-group-ID bit is kept, because Kubernetes gives new files a volume's `fsGroup` through it.
        _ => fs::set_permissions(path, fs::Permissions::from_mode(mode & !NOT_OWNER)),
    };
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            if !entry.file_type()?.is_symlink() {
                result = result.and(make_private(&entry.path()));
            }
        }
    }
    result
}

/// Changes the owner of a file or directory, not recursively.
///
/// # Errors
/// I/O errors.
pub fn set_owner(path: &Path, uid: u32) -> io::Result<()> {
    std::os::unix::fs::chown(path, Some(uid), None)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o7777
    }

    #[test]
    fn a_tree_becomes_private_but_the_target_of_a_link_in_it_does_not() {
        let dir = tempfile::tempdir().unwrap();
        let (tree, outside) = (dir.path().join("tree"), dir.path().join("outside"));
        let file = tree.join("file");
        fs::create_dir(&tree).unwrap();
        fs::set_permissions(&tree, fs::Permissions::from_mode(0o2775)).unwrap();
        for path in [&file, &outside] {
            fs::write(path, "secret").unwrap();
            fs::set_permissions(path, fs::Permissions::from_mode(0o664)).unwrap();
        }
        std::os::unix::fs::symlink(&outside, tree.join("link")).unwrap();

        make_private(&tree).unwrap();

        assert_eq!([mode(&tree), mode(&file), mode(&outside)], [0o2700, 0o600, 0o664]);
    }

    #[test]
    fn private_file_has_mode_0600_even_if_the_old_file_was_readable() {
        let dir = tempfile::tempdir().unwrap();
        let (path, left) = (dir.path().join("key"), dir.path().join("key.tmp"));
        for old in [&path, &left] {
            fs::write(old, "old and longer").unwrap();
            fs::set_permissions(old, fs::Permissions::from_mode(0o644)).unwrap();
        }

        replace_private_file(&path, b"new").unwrap();

        assert_eq!(fs::read(&path).unwrap(), b"new");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert!(!left.exists());
    }
}
