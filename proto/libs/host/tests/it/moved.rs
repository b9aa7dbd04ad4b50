//! Directories that operators have moved behind symbolic links, and directory locks held by Java processes.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::symlink;
use std::path::Path;

use host::{Disk, OsDisk};
use rustix::fs::{FlockOperation, fcntl_lock, flock};

fn file(path: &Path) {
    fs::write(path, b"records").unwrap();
}

fn names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).unwrap();
    let mut names: Vec<_> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

/// Removing only the link would leave the records on the other disk forever.
#[test]
fn removing_a_symlinked_directory_removes_only_its_target() {
    let (here, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let moved = other.path().join("moved");
    fs::create_dir(&moved).unwrap();
    file(&moved.join("a.log"));
    file(&other.path().join("a neighbour"));
    symlink(other.path().join("a neighbour"), moved.join("leads out")).unwrap();
    // A relative link that leads through a second link.
    symlink(&moved, here.path().join("on the way")).unwrap();
    symlink("on the way", here.path().join("t-0")).unwrap();

    OsDisk.remove_dir_all(&here.path().join("t-0")).unwrap();

    assert_eq!(names(here.path()), ["on the way"]);
    assert_eq!(names(other.path()), ["a neighbour"]);
}

#[test]
fn symlink_target_with_subdirectories_keeps_them() {
    let (here, disk) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    file(&disk.path().join("a.log"));
    fs::create_dir(disk.path().join("lost+found")).unwrap();
    file(&disk.path().join("lost+found/b"));
    let link = here.path().join("t-0");
    symlink(disk.path(), &link).unwrap();

    OsDisk.remove_dir_all(&link).unwrap();

    assert_eq!(names(here.path()), Vec::<String>::new());
    assert_eq!(names(disk.path()), ["lost+found"]);
    assert_eq!(names(&disk.path().join("lost+found")), ["b"]);
}

#[test]
fn link_to_nothing_a_file_or_an_ancestor_is_only_unlinked() {
    let here = tempfile::tempdir().unwrap();
    file(&here.path().join("a file"));
    for target in ["nothing", "a file", ".", ".."] {
        let link = here.path().join("t-0");
        symlink(target, &link).unwrap();
        OsDisk.remove_dir_all(&link).unwrap();
        assert_eq!(names(here.path()), ["a file"], "{target}");
    }
}

/// Java takes `fcntl` record locks, and earlier Millrace releases took `flock` locks.
#[test]
fn lock_conflicts_with_both_flock_and_fcntl_locks() {
    let here = tempfile::tempdir().unwrap();
    let path = here.path().join(".lock");
    drop(OsDisk.lock(&path).unwrap());
    let opened = || fs::File::options().read(true).write(true).open(&path).unwrap();
    let now = FlockOperation::NonBlockingLockExclusive;

    let others = opened();
    flock(&others, now).unwrap();
    assert_eq!(OsDisk.lock(&path).unwrap_err().kind(), ErrorKind::WouldBlock);
    drop(others);
    let others = opened();
    fcntl_lock(&others, now).unwrap();
    assert_eq!(OsDisk.lock(&path).unwrap_err().kind(), ErrorKind::WouldBlock);
    drop(others);

    let ours = OsDisk.lock(&path).unwrap();
    // Closing another descriptor of the file in this process must not release the lock.
    drop(opened());
    assert!(fcntl_lock(opened(), now).is_err());
    assert!(flock(opened(), now).is_err());
    assert_eq!(OsDisk.lock(&path).unwrap_err().kind(), ErrorKind::WouldBlock);
    drop(ours);
    OsDisk.lock(&path).unwrap();
}
