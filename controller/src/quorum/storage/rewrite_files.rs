//! Rewrites files and syncs them. After a failed fsync the kernel marks the pages clean, so a later startup may read
//! data that never reached the disk, and acknowledge it to peers.
//!
//! The contents do not change. If there is no space for a copy, the file is rewritten in place, so that a full disk
//! does not skip this step.

use std::io;
use std::path::Path;

use host::{Disk, EntryKind, File, OpenMode};

const CHUNK_BYTES: usize = 64 * 1024;
/// The smallest unit in which a file system allocates space.
const BLOCK_BYTES: usize = 4096;

/// Ensures that the disk has the contents that reading the file returns.
///
/// # Errors
/// I/O errors.
pub fn rewrite_file(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match rewrite_via_copy(disk, path) {
        Err(fault) if fault.kind() == io::ErrorKind::StorageFull => rewrite_in_place(disk, path),
        done => done,
    }
}

/// Replaces the file with a copy. A file system may have no blocks for pages that it failed to write, and then discards
/// later writes to them.
fn rewrite_via_copy(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    let Some(dir) = path.parent() else {
        return Err(io::ErrorKind::InvalidInput.into());
    };
    // Put the copy next to the directory, because sled inspects every name inside it.
    let temp_path = dir.with_extension("again");
    let copied = disk.open(&temp_path, OpenMode::CreateOrWrite).and_then(|copy| {
        copy.set_len(0)?;
        let file = disk.open(path, OpenMode::Read)?;
        for_each_chunk(file.as_ref(), |chunk, at| {
            write_nonzero_blocks(copy.as_ref(), chunk, at)
        })?;
        copy.set_len(file.len()?)?;
        copy.sync_all()
    });
    if let Err(fault) = copied {
        // Free the space of the partial copy. A leftover file is harmless.
        let _ = disk.remove_file(&temp_path);
        return Err(fault);
    }
    disk.rename(&temp_path, path)?;
    disk.sync_dir(dir)?;
    dir.parent().map_or(Ok(()), |above| disk.sync_dir(above))
}

fn rewrite_in_place(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    let file = disk.open(path, OpenMode::Write)?;
    let put_all = || for_each_chunk(file.as_ref(), |chunk, at| write_chunk(file.as_ref(), chunk, at));
    put_all()?;
    // The kernel reports an earlier, unreported write error once, even one from before this process, so retry.
    file.sync_all().or_else(|_| {
        put_all()?;
        file.sync_all()
    })
}

fn for_each_chunk(file: &dyn File, mut take: impl FnMut(&[u8], u64) -> io::Result<()>) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let mut at = 0;
    loop {
        let read = file.read_at(&mut chunk, at)?;
        if read == 0 {
            return Ok(());
        }
        take(&chunk[..read], at)?;
        at += read as u64;
    }
}

/// Rewrites every file in a directory, recursively, and syncs the directory entries.
///
/// # Errors
/// I/O errors.
pub fn rewrite_dir(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    for entry in disk.list(dir)? {
        let path = dir.join(&entry.name);
        match entry.kind {
            EntryKind::File => rewrite_file(disk, &path)?,
            EntryKind::Directory => rewrite_dir(disk, &path)?,
        }
    }
    disk.sync_dir(dir)
}

/// Writes a chunk. On a full disk it skips zero blocks, because only holes need new space and a hole reads as zeros.
fn write_chunk(file: &dyn File, bytes: &[u8], at: u64) -> io::Result<()> {
    match file.write_at(bytes, at) {
        Err(fault) if fault.kind() == io::ErrorKind::StorageFull => write_nonzero_blocks(file, bytes, at),
        done => done,
    }
}

/// Writes only the blocks that are not all zeros.
fn write_nonzero_blocks(file: &dyn File, bytes: &[u8], at: u64) -> io::Result<()> {
    let blocks = bytes.chunks(BLOCK_BYTES).enumerate();
    for (number, block) in blocks.filter(|(_, block)| block.iter().any(|byte| *byte != 0)) {
        file.write_at(block, at + (number * BLOCK_BYTES) as u64)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::{SimDisk, SyncFault};

    #[test]
    fn rewrite_makes_data_durable_after_a_sync_that_lied() {
        let (disk, dir) = (SimDisk::new(), Path::new("/log/store"));
        let path = dir.join("db");
        disk.create_dir_all(dir).unwrap();
        let file = disk.open(&path, OpenMode::CreateNew).unwrap();
        disk.sync_dir(dir).unwrap();
        file.write_at(&[7; CHUNK_BYTES + 9], 0).unwrap();
        disk.fail_next_sync(SyncFault::Lies);
        file.sync_data().unwrap();
        let (writes, syncs) = disk.writes_and_syncs();

        rewrite_dir(&disk, dir).unwrap();

        let (writes_now, syncs_now) = disk.writes_and_syncs();
        assert!(
            writes + 2 <= writes_now && syncs < syncs_now,
            "all of it, and a sync"
        );
        disk.crash(1);
        assert_eq!(disk.read_file(&path, u64::MAX).unwrap(), [7; CHUNK_BYTES + 9]);
    }
}
