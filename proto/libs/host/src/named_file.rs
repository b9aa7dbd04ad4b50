//! Files that a user names on a command line. Such a path may be a directory, a pipe, a device or a symbolic link.

use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use crate::{Entropy, OsEntropy};

/// The type of the file that a path leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathKind {
    Missing,
    File,
    Directory,
    /// A pipe, a device or a socket.
    Special,
}

/// Returns the type of the file at `path`, following symbolic links.
///
/// # Errors
/// I/O errors.
pub fn path_kind(path: &Path) -> io::Result<PathKind> {
    match fs::metadata(path) {
        Ok(found) if found.is_file() => Ok(PathKind::File),
        Ok(found) if found.is_dir() => Ok(PathKind::Directory),
        Ok(_) => Ok(PathKind::Special),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(PathKind::Missing),
        Err(error) => Err(error),
    }
}

/// Opens a file or a pipe for sequential reading.
///
/// # Errors
/// I/O errors.
pub fn open_sequential(path: &Path) -> io::Result<impl Read + use<>> {
    fs::File::open(path)
}

/// Creates or replaces a file atomically and durably, with mode 0600 from its creation. Unlike
/// [`crate::replace_private_file`], it is safe for concurrent writers, follows a symbolic link to an existing file, and
/// removes its temporary file, `<path>.<random>.tmp`, after an error.
///
/// # Errors
/// I/O errors. The old contents are then still in place, or the new ones are but may not be durable yet.
pub fn publish_private_file(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let path = fs::canonicalize(path).or_else(|_| std::path::absolute(path))?;
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(format!(".{:016x}.tmp", OsEntropy.next_u64()));
    let temporary = PathBuf::from(temporary);
    let mut file = fs::OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&temporary)?;
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    if let Err(error) = written.and_then(|()| fs::rename(&temporary, &path)) {
        // The first error is the one to report.
        let _ = fs::remove_file(&temporary);
        return Err(error);
    }
    fs::File::open(path.parent().unwrap_or(Path::new("/")))?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn a_public_file_behind_a_link_is_replaced_by_a_private_one() {
        let dir = tempfile::tempdir().unwrap();
        let (target, link) = (dir.path().join("target"), dir.path().join("link"));
        fs::write(&target, "old").unwrap();
        symlink(&target, &link).unwrap();

        publish_private_file(&link, b"new").unwrap();

        assert_eq!(fs::read(&target).unwrap(), b"new");
        assert_eq!(fs::metadata(&target).unwrap().permissions().mode() & 0o777, 0o600);
        assert!(link.is_symlink());
    }

    #[test]
    fn a_failed_write_leaves_no_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("taken")).unwrap();

        publish_private_file(&dir.path().join("taken"), b"new").unwrap_err();

        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }
}
