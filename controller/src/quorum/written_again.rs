//! Writes files again and syncs them. After a sync that failed once the kernel takes the pages for clean, so that a later
//! start may read what never reached the disk, and would promise it to others.
//!
//! Changes no byte. Where there is no room for a copy, a file is written onto itself: a full disk is no reason to go without.

use std::io;
use std::path::Path;

use host::{Disk, EntryKind, File, OpenMode};

const PIECE_BYTES: usize = 64 * 1024;
/// Space is given to a file in blocks of no less than this.
const BLOCK_BYTES: usize = 4096;

/// Makes a file what is read of it, on the disk as well.
///
/// # Errors
/// The disk's.
pub fn write_again(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match write_copy(disk, path) {
        Err(fault) if fault.kind() == io::ErrorKind::StorageFull => write_onto_itself(disk, path),
        done => done,
    }
}

/// A copy takes the place of the file: a file system may have no place on the disk for pages that it failed to write, and
/// writes them to nowhere from then on.
fn write_copy(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    let Some(dir) = path.parent() else {
        return Err(io::ErrorKind::InvalidInput.into());
    };
    // Beside the folder, for whoever owns that looks at every name in it.
    let beside = dir.with_extension("again");
    let copied = disk.open(&beside, OpenMode::CreateOrWrite).and_then(|copy| {
        copy.set_len(0)?;
        let file = disk.open(path, OpenMode::Read)?;
        pieces(file.as_ref(), |piece, at| put_blocks(copy.as_ref(), piece, at))?;
        copy.set_len(file.len()?)?;
        copy.sync_all()
    });
    if let Err(fault) = copied {
        // What a full disk gave is given back; what is left of it otherwise does no harm.
        let _ = disk.remove_file(&beside);
        return Err(fault);
    }
    disk.rename(&beside, path)?;
    disk.sync_dir(dir)?;
    dir.parent().map_or(Ok(()), |above| disk.sync_dir(above))
}

fn write_onto_itself(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    let file = disk.open(path, OpenMode::Write)?;
    let put_all = || pieces(file.as_ref(), |piece, at| put(file.as_ref(), piece, at));
    put_all()?;
    // A failure that was never told to anybody comes now, though it is older than this process: it is told once.
    file.sync_all().or_else(|_| {
        put_all()?;
        file.sync_all()
    })
}

fn pieces(file: &dyn File, mut take: impl FnMut(&[u8], u64) -> io::Result<()>) -> io::Result<()> {
    let mut piece = vec![0; PIECE_BYTES];
    let mut at = 0;
    loop {
        let read = file.read_at(&mut piece, at)?;
        if read == 0 {
            return Ok(());
        }
        take(&piece[..read], at)?;
        at += read as u64;
    }
}

/// The same for every file in a folder, and for their names.
///
/// # Errors
/// The disk's.
pub fn write_folder_again(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    for entry in disk.list(dir)? {
        let path = dir.join(&entry.name);
        match entry.kind {
            EntryKind::File => write_again(disk, &path)?,
            EntryKind::Directory => write_folder_again(disk, &path)?,
        }
    }
    disk.sync_dir(dir)
}

/// Only a hole needs room, and one that stays a hole is read as it was.
fn put(file: &dyn File, bytes: &[u8], at: u64) -> io::Result<()> {
    match file.write_at(bytes, at) {
        Err(fault) if fault.kind() == io::ErrorKind::StorageFull => put_blocks(file, bytes, at),
        done => done,
    }
}

/// Leaves holes where there are only zeros.
fn put_blocks(file: &dyn File, bytes: &[u8], at: u64) -> io::Result<()> {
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
    fn what_a_sync_only_pretended_to_keep_survives_a_power_loss_once_written_again() {
        let (disk, dir) = (SimDisk::new(), Path::new("/log/store"));
        let path = dir.join("db");
        disk.create_dir_all(dir).unwrap();
        let file = disk.open(&path, OpenMode::CreateNew).unwrap();
        disk.sync_dir(dir).unwrap();
        file.write_at(&[7; PIECE_BYTES + 9], 0).unwrap();
        disk.fail_next_sync(SyncFault::Lies);
        file.sync_data().unwrap();
        let (writes, syncs) = disk.writes_and_syncs();

        write_folder_again(&disk, dir).unwrap();

        let (writes_now, syncs_now) = disk.writes_and_syncs();
        assert!(
            writes + 2 <= writes_now && syncs < syncs_now,
            "all of it, and a sync"
        );
        disk.crash(1);
        assert_eq!(disk.read_file(&path, u64::MAX).unwrap(), [7; PIECE_BYTES + 9]);
    }
}
