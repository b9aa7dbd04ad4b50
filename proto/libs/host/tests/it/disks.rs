//! The `Disk` contract, tested on the real and the simulated disk, and the fault injection of the simulated disk.

use std::io::{ErrorKind, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use host::{Disk, EntryKind, File, OpenMode, OsDisk, SimDisk, SyncFault, WallMs, replace_file};

fn for_each_disk(check: impl Fn(&dyn Disk, PathBuf)) {
    let real = tempfile::tempdir().unwrap();
    check(&OsDisk, real.path().to_owned());
    let simulated = SimDisk::new();
    simulated.create_dir_all(Path::new("/d")).unwrap();
    check(&simulated, PathBuf::from("/d"));
}

#[test]
fn positional_writes_are_read_back() {
    for_each_disk(|disk, dir| {
        let file = disk.open(&dir.join("a"), OpenMode::CreateNew).unwrap();
        file.write_at(b"hello", 2).unwrap();
        file.write_vectored_at(&[IoSlice::new(b"wor"), IoSlice::new(b"ld")], 7)
            .unwrap();
        assert_eq!(file.append(b"!").unwrap(), 12);

        let mut bytes = [9; 13];
        file.read_exact_at(&mut bytes, 0).unwrap();
        assert_eq!(&bytes, b"\0\0helloworld!");
        assert_eq!(file.read_at(&mut bytes, 13).unwrap(), 0);
        assert_eq!(
            file.read_exact_at(&mut bytes, 1).unwrap_err().kind(),
            ErrorKind::UnexpectedEof
        );
        file.set_len(3).unwrap();
        assert_eq!(file.len().unwrap(), 3);
    });
}

#[test]
fn open_modes_respect_existing_files() {
    for_each_disk(|disk, dir| {
        let path = dir.join("a");
        assert_eq!(
            disk.open(&path, OpenMode::Read).unwrap_err().kind(),
            ErrorKind::NotFound
        );
        assert_eq!(
            disk.open(&path, OpenMode::Write).unwrap_err().kind(),
            ErrorKind::NotFound
        );
        disk.open(&path, OpenMode::CreateNew)
            .unwrap()
            .write_at(b"x", 0)
            .unwrap();
        assert_eq!(
            disk.open(&path, OpenMode::CreateNew).unwrap_err().kind(),
            ErrorKind::AlreadyExists
        );
        assert_eq!(
            disk.open(&path, OpenMode::CreateOrWrite).unwrap().len().unwrap(),
            1
        );
        assert!(
            disk.open(&path, OpenMode::Read)
                .unwrap()
                .write_at(b"y", 0)
                .is_err()
        );
    });
}

#[test]
fn list_returns_direct_entries_sorted() {
    for_each_disk(|disk, dir| {
        disk.create_dir_all(&dir.join("b/c")).unwrap();
        disk.open(&dir.join("a"), OpenMode::CreateNew)
            .unwrap()
            .write_at(b"xyz", 0)
            .unwrap();
        disk.open(&dir.join("b/inner"), OpenMode::CreateNew).unwrap();

        let names: Vec<_> = disk
            .list(&dir)
            .unwrap()
            .into_iter()
            .map(|e| (e.name, e.kind, e.size_bytes))
            .collect();
        assert_eq!(
            names,
            [
                ("a".into(), EntryKind::File, 3),
                ("b".into(), EntryKind::Directory, 0)
            ]
        );
    });
}

#[test]
fn directory_rename_and_removal_include_its_files() {
    for_each_disk(|disk, dir| {
        disk.create_dir_all(&dir.join("old")).unwrap();
        let open = disk.open(&dir.join("old/f"), OpenMode::CreateNew).unwrap();
        open.write_at(b"1", 0).unwrap();
        disk.rename(&dir.join("old"), &dir.join("new")).unwrap();
        assert_eq!(disk.read_file(&dir.join("new/f"), 10).unwrap(), b"1");

        disk.remove_dir_all(&dir.join("new")).unwrap();
        assert!(!disk.exists(&dir.join("new/f")).unwrap());
        let mut byte = [0];
        open.read_exact_at(&mut byte, 0).unwrap();
        assert_eq!(&byte, b"1");
    });
}

#[test]
fn a_lock_excludes_until_it_is_dropped() {
    for_each_disk(|disk, dir| {
        let path = dir.join(".lock");
        let held = disk.lock(&path).unwrap();
        assert_eq!(disk.lock(&path).unwrap_err().kind(), ErrorKind::WouldBlock);
        drop(held);
        disk.lock(&path).unwrap();
    });
}

#[test]
fn replace_file_writes_new_contents_and_leaves_no_temp_file() {
    for_each_disk(|disk, dir| {
        let path = dir.join("checkpoint");
        replace_file(disk, &path, b"first, and longer").unwrap();
        replace_file(disk, &path, b"second").unwrap();

        assert_eq!(disk.read_file(&path, 100).unwrap(), b"second");
        assert_eq!(disk.list(&dir).unwrap().len(), 1);
        assert_eq!(
            disk.read_file(&path, 5).unwrap_err().kind(),
            ErrorKind::InvalidData
        );
    });
}

#[test]
fn crash_keeps_synced_data_and_a_prefix_of_unsynced_writes() {
    let mut lengths = std::collections::BTreeSet::new();
    for seed in 0..64 {
        let disk = SimDisk::new();
        disk.create_dir_all(Path::new("/d")).unwrap();
        let file = disk.open(Path::new("/d/f"), OpenMode::CreateNew).unwrap();
        file.write_at(b"synced", 0).unwrap();
        file.sync_data().unwrap();
        disk.sync_dir(Path::new("/")).unwrap_err();
        disk.sync_dir(Path::new("/d")).unwrap();
        file.write_at(b"-one", 6).unwrap();
        file.write_at(b"-two", 10).unwrap();
        disk.crash(seed);

        assert!(file.len().is_err(), "a handle does not survive the machine");
        let bytes = disk.read_file(Path::new("/d/f"), 100).unwrap();
        assert!(
            b"synced-one-two".starts_with(&bytes[..]) && bytes.len() >= 6,
            "{bytes:?}"
        );
        lengths.insert(bytes.len());
    }
    assert!(
        lengths.contains(&6) && lengths.contains(&14) && lengths.len() > 4,
        "{lengths:?}"
    );
}

#[test]
fn a_replacement_survives_any_crash_as_old_or_new() {
    for seed in 0..32 {
        let disk = SimDisk::new();
        disk.create_dir_all(Path::new("/d")).unwrap();
        replace_file(&disk, Path::new("/d/c"), b"old").unwrap();
        let torn = disk.open(Path::new("/d/c.tmp"), OpenMode::CreateNew).unwrap();
        torn.write_at(b"new", 0).unwrap();
        disk.rename(Path::new("/d/c.tmp"), Path::new("/d/other")).unwrap();
        disk.crash(seed);

        assert_eq!(disk.read_file(Path::new("/d/c"), 10).unwrap(), b"old");
    }
}

#[test]
fn a_new_name_is_lost_unless_its_directory_was_synced() {
    let kept = (0..32).filter(|seed| {
        let disk = SimDisk::new();
        disk.create_dir_all(Path::new("/d")).unwrap();
        disk.sync_dir(Path::new("/d")).unwrap();
        let file = disk.open(Path::new("/d/f"), OpenMode::CreateNew).unwrap();
        file.sync_data().unwrap();
        disk.crash(*seed);
        disk.exists(Path::new("/d/f")).unwrap()
    });
    let kept = kept.count();
    assert!(0 < kept && kept < 32, "{kept} of 32 kept");
}

#[test]
fn full_disk_writes_a_prefix_and_recovers_when_space_is_freed() {
    let disk = SimDisk::new();
    disk.create_dir_all(Path::new("/d")).unwrap();
    let file = disk.open(Path::new("/d/f"), OpenMode::CreateNew).unwrap();
    disk.set_capacity(Some(4));

    assert_eq!(
        file.write_at(b"123456", 0).unwrap_err().kind(),
        ErrorKind::StorageFull
    );
    assert_eq!(file.len().unwrap(), 4);
    assert_eq!(disk.free_bytes(Path::new("/d")).unwrap(), 0);
    file.write_at(b"abcd", 0).unwrap();
    disk.set_capacity(None);
    file.write_at(b"123456", 0).unwrap();
}

/// Creates a file whose directory entry is durable.
fn file(disk: &SimDisk) -> Arc<dyn File> {
    disk.create_dir_all(Path::new("/d")).unwrap();
    let file = disk.open(Path::new("/d/f"), OpenMode::CreateNew).unwrap();
    disk.sync_dir(Path::new("/d")).unwrap();
    file
}

fn read(disk: &SimDisk) -> Vec<u8> {
    disk.read_file(Path::new("/d/f"), 100_000).unwrap()
}

#[test]
fn a_failed_or_lying_sync_saves_nothing() {
    for fault in [SyncFault::Fails, SyncFault::Lies] {
        let lost = (0..16).filter(|seed| {
            let disk = SimDisk::new();
            let file = file(&disk);
            file.write_at(b"x", 0).unwrap();
            disk.fail_next_sync(fault);
            assert_eq!(file.sync_data().is_err(), fault == SyncFault::Fails);
            disk.crash(*seed);
            read(&disk) != b"x"
        });
        assert!(lost.count() > 0, "{fault:?}");
    }
}

#[test]
fn data_of_a_failed_sync_stays_readable_but_is_never_persisted() {
    for seed in 0..16 {
        let disk = SimDisk::new();
        let written = file(&disk);
        written.write_at(b"old", 0).unwrap();
        written.sync_data().unwrap();
        written.write_at(b"new, and longer", 0).unwrap();
        disk.fail_next_sync(SyncFault::Fails);
        written.sync_data().unwrap_err();
        written.sync_data().unwrap();
        drop(written);

        let again = disk.open(Path::new("/d/f"), OpenMode::Write).unwrap();
        assert_eq!(read(&disk), b"new, and longer");
        again.sync_data().unwrap();
        disk.crash(seed);
        assert_eq!(read(&disk), b"old\0\0\0\0\0\0\0\0\0\0\0\0");
    }
}

#[test]
fn rewrite_after_a_failed_sync_persists_only_its_own_page() {
    let disk = SimDisk::new();
    let file = file(&disk);
    file.write_at(&[1; 3 * 4096], 0).unwrap();
    disk.fail_next_sync(SyncFault::Fails);
    file.sync_data().unwrap_err();

    file.write_at(&[2], 4096 + 7).unwrap();
    file.sync_data().unwrap();
    disk.crash(0);
    let bytes = read(&disk);
    let mut page = [1; 4096];
    page[7] = 2;
    assert_eq!(bytes.len(), 3 * 4096);
    assert_eq!(bytes[..4096], [0; 4096]);
    assert_eq!(bytes[4096..2 * 4096], page);
    assert_eq!(bytes[2 * 4096..], [0; 4096]);
}

#[test]
fn writeback_error_is_reported_once_per_handle() {
    let disk = SimDisk::new();
    let (first, path) = (file(&disk), Path::new("/d/f"));
    let second = disk.open(path, OpenMode::Write).unwrap();
    first.write_at(b"gone", 0).unwrap();
    disk.fail_writeback();
    let opened_later = disk.open(path, OpenMode::Write).unwrap();

    for handle in [&first, &second, &opened_later] {
        handle.sync_data().unwrap_err();
        handle.sync_data().unwrap();
    }
    disk.open(path, OpenMode::Write).unwrap().sync_data().unwrap();
    disk.crash(0);
    assert_eq!(read(&disk), [0; 4]);
}

#[test]
fn unreported_writeback_error_is_reported_to_the_next_opener() {
    let disk = SimDisk::new();
    let written = file(&disk);
    written.write_at(b"gone", 0).unwrap();
    disk.fail_writeback();
    drop(written);

    let open = || disk.open(Path::new("/d/f"), OpenMode::Write).unwrap();
    let (next, other) = (open(), open());
    next.sync_data().unwrap_err();
    other.sync_data().unwrap_err();
    open().sync_data().unwrap();
}

#[test]
fn data_of_a_failed_writeback_is_lost_on_cache_eviction() {
    let disk = SimDisk::new();
    let file = file(&disk);
    file.write_at(b"there", 0).unwrap();
    disk.drop_caches();
    assert_eq!(read(&disk), b"there", "it is still to be written out");
    disk.fail_writeback();
    assert_eq!(read(&disk), b"there");
    disk.drop_caches();
    assert_eq!(read(&disk), [0; 5]);
}

#[test]
fn blocks_truncated_before_a_failed_sync_do_not_reappear() {
    let disk = SimDisk::new();
    let file = file(&disk);
    file.write_at(&[1; 2 * 4096], 0).unwrap();
    file.sync_data().unwrap();
    file.set_len(10).unwrap();
    file.write_at(&[2; 2 * 4096 - 10], 10).unwrap();
    disk.fail_next_sync(SyncFault::Fails);
    file.sync_data().unwrap_err();
    file.sync_data().unwrap();
    disk.crash(0);
    let bytes = read(&disk);
    assert_eq!(bytes[..4096], [1; 4096], "the page was never written out");
    assert_eq!(bytes[4096..], [0; 4096], "these blocks are new");
}

#[test]
fn removed_file_uses_space_until_its_last_handle_closes() {
    let disk = SimDisk::new();
    let (first, path) = (file(&disk), Path::new("/d/f"));
    first.write_at(b"1234", 0).unwrap();
    disk.set_capacity(Some(4));
    disk.remove_file(path).unwrap();
    let second = disk.open(path, OpenMode::CreateNew).unwrap();
    assert_eq!(
        second.write_at(b"5", 0).unwrap_err().kind(),
        ErrorKind::StorageFull
    );
    drop(first);
    second.write_at(b"5678", 0).unwrap();
    assert_eq!(disk.used_bytes(), 4);
}

#[test]
fn inode_exhaustion_blocks_creation_but_allows_replacement() {
    let disk = SimDisk::new();
    drop(file(&disk));
    let [there, new] = ["/d/f", "/d/g"].map(Path::new);
    let full = |done: std::io::Result<()>| assert_eq!(done.unwrap_err().kind(), ErrorKind::StorageFull);
    disk.open(Path::new("/d/h"), OpenMode::CreateNew).unwrap();
    disk.set_inodes_exhausted(true);
    full(disk.open(new, OpenMode::CreateOrWrite).map(drop));
    full(disk.create_dir_all(Path::new("/d/e")));
    full(disk.rename(there, new));
    disk.open(there, OpenMode::CreateOrWrite).unwrap();
    disk.create_dir_all(Path::new("/d")).unwrap();
    disk.rename(Path::new("/d/h"), there).unwrap();
    disk.remove_file(there).unwrap();
    disk.set_inodes_exhausted(false);
    disk.open(new, OpenMode::CreateNew).unwrap();
}

#[test]
fn broken_device_fails_every_call_and_loses_no_data() {
    let disk = SimDisk::new();
    let file = file(&disk);
    file.write_at(b"there", 0).unwrap();
    disk.set_broken(true);
    file.read_at(&mut [0], 0).unwrap_err();
    file.write_at(b"x", 0).unwrap_err();
    file.sync_data().unwrap_err();
    disk.list(Path::new("/d")).unwrap_err();
    disk.open(Path::new("/d/f"), OpenMode::Read).unwrap_err();
    disk.set_broken(false);
    assert_eq!(read(&disk), b"there");
}

#[test]
fn a_flipped_bit_is_seen_before_and_after_a_crash() {
    let disk = SimDisk::new();
    disk.create_dir_all(Path::new("/d")).unwrap();
    disk.set_wall(WallMs(77));
    let file = disk.open(Path::new("/d/f"), OpenMode::CreateNew).unwrap();
    file.write_at(&[0, 0], 0).unwrap();
    file.sync_all().unwrap();
    disk.sync_dir(Path::new("/d")).unwrap();
    disk.flip_bit(Path::new("/d/f"), 1, 3).unwrap();

    assert_eq!(file.modified().unwrap(), WallMs(77));
    assert_eq!(disk.read_file(Path::new("/d/f"), 2).unwrap(), [0, 8]);
    disk.crash(0);
    assert_eq!(disk.read_file(Path::new("/d/f"), 2).unwrap(), [0, 8]);
    assert_eq!(
        disk.flip_bit(Path::new("/d/f"), 2, 0).unwrap_err().kind(),
        ErrorKind::UnexpectedEof
    );
}

#[test]
fn bit_flipped_before_sync_stays_flipped_after_a_crash() {
    for seed in 0..20 {
        let disk = SimDisk::new();
        disk.create_dir_all(Path::new("/d")).unwrap();
        let file = disk.open(Path::new("/d/f"), OpenMode::CreateNew).unwrap();
        disk.sync_dir(Path::new("/d")).unwrap();
        file.write_at(&[0, 0, 0], 0).unwrap();
        disk.flip_bit(Path::new("/d/f"), 1, 0).unwrap();

        disk.crash(seed);

        let kept = disk.read_file(Path::new("/d/f"), 10).unwrap();
        assert_eq!(kept, [0, 1, 0][..kept.len()], "seed {seed}");
    }
}

#[test]
fn corrupt_next_write_affects_one_write_to_a_matching_file() {
    let disk = SimDisk::new();
    disk.create_dir_all(Path::new("/d")).unwrap();
    let [log, index] = ["/d/f.log", "/d/f.index"].map(|name| {
        let file = disk.open(Path::new(name), OpenMode::CreateNew);
        file.unwrap()
    });
    disk.corrupt_next_write(".log", 3);
    index.write_at(&[7, 7], 0).unwrap();
    log.write_at(&[7, 7], 0).unwrap();
    log.write_at(&[7, 7], 2).unwrap();

    assert_eq!(disk.read_file(Path::new("/d/f.index"), 10).unwrap(), [7, 7]);
    assert_eq!(disk.read_file(Path::new("/d/f.log"), 10).unwrap(), [7, 15, 7, 7]);
}

#[test]
fn every_open_handle_reports_a_sync_without_space_once_and_the_data_is_not_durable() {
    let disk = SimDisk::new();
    let handles = [
        file(&disk),
        disk.open(Path::new("/d/f"), OpenMode::Write).unwrap(),
    ];
    handles[0].write_at(b"record", 0).unwrap();
    disk.fail_next_sync(SyncFault::NoSpace);
    for handle in &handles {
        assert_eq!(
            handle.sync_data().unwrap_err().kind(),
            std::io::ErrorKind::StorageFull
        );
        handle.sync_data().unwrap();
    }
    assert!(!disk.has_durable(b"record"));
    handles[0].write_at(b"record", 0).unwrap();
    handles[0].sync_data().unwrap();
    assert!(disk.has_durable(b"record"));
}
