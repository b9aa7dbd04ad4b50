//! A disk that can fill up, fail writes and lose power: a file system on an in-memory loop device. Needs root. It must
//! know nothing of what is stored there.
//!
//! The disk image is stored in a tmpfs. When that runs out of space, blocks that the file system considers available
//! cannot be written. The kernel reports this to one sync, as it does for a broken or thinly provisioned volume.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::wait;

const MIB: usize = 1 << 20;
const COPY_TIMEOUT: Duration = Duration::from_secs(60);

/// The file system of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileSystem {
    Ext4,
    Xfs,
}

impl FileSystem {
    fn format(self, image: &Path) -> Result<()> {
        let extended = "nodiscard,lazy_itable_init=0,lazy_journal_init=0";
        match self {
            Self::Ext4 => run(
                "mkfs.ext4",
                ["-q", "-F", "-b", "4096", "-m", "0", "-E", extended],
                &[image],
            ),
            Self::Xfs => run("mkfs.xfs", ["-q", "-K"], &[image]),
        }
    }
}

/// A mounted disk. Dropping it unmounts it, even while in use.
pub struct Disk {
    mount_point: PathBuf,
    backing_dir: PathBuf,
    _temp_dir: tempfile::TempDir,
}

impl Disk {
    /// Creates an empty ext4 disk of `mib` MiB and mounts it at `mount_point`.
    pub fn mount_at(mount_point: &Path, mib: usize) -> Result<Disk> {
        Disk::mount_as(FileSystem::Ext4, mount_point, mib)
    }

    /// Like [`Disk::mount_at`], with any file system. Only ext4 counts [`Disk::failed_writes`].
    pub fn mount_as(file_system: FileSystem, mount_point: &Path, mib: usize) -> Result<Disk> {
        let dir = tempfile::Builder::new().prefix("millrace-disk-").tempdir()?;
        let disk = Disk {
            mount_point: mount_point.to_owned(),
            backing_dir: dir.path().to_owned(),
            _temp_dir: dir,
        };
        // Space for the image, and for the copy that a power loss makes.
        let options = format!("size={}m", 2 * mib + 16);
        run(
            "mount",
            ["-t", "tmpfs", "-o", &options, "none"],
            &[&disk.backing_dir],
        )?;
        let size = format!("{mib}M");
        run("fallocate", ["-l", &size], &[&disk.image()])?;
        file_system.format(&disk.image())?;
        // Reallocate any blocks that mkfs left sparse.
        run("fallocate", ["-l", &size], &[&disk.image()])?;
        disk.mount()?;
        Ok(disk)
    }

    fn image(&self) -> PathBuf {
        self.backing_dir.join("image")
    }

    fn filler(&self) -> PathBuf {
        self.backing_dir.join("filler")
    }

    fn hog_file(&self) -> PathBuf {
        self.mount_point.join("other")
    }

    fn mount(&self) -> Result<()> {
        run("mount", ["-o", "loop"], &[&self.image(), &self.mount_point])
    }

    /// Fills all remaining space with another file.
    pub fn fill(&self) -> Result<()> {
        fill_up(&self.hog_file())
    }

    /// Removes the file that filled the disk, if it is there. A power loss can take it away or bring it back.
    pub fn free_space(&self) -> Result<()> {
        match fs::remove_file(self.hog_file()) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.context("make room"),
        }
    }

    /// Writes everything to the disk.
    pub fn sync(&self) -> Result<()> {
        run("sync", ["--file-system"], &[&self.mount_point])
    }

    /// Makes writes to unused blocks fail when they reach the disk.
    pub fn fail(&self) -> Result<()> {
        run("fstrim", [], &[&self.mount_point])?;
        fill_up(&self.filler())
    }

    /// Returns the kernel's count of failed writes. One sync error may cover several.
    pub fn failed_writes(&self) -> Result<u64> {
        let number = fs::metadata(&self.mount_point)?.dev();
        let block = format!(
            "/sys/dev/block/{}:{}",
            rustix::fs::major(number),
            rustix::fs::minor(number)
        );
        let device = fs::canonicalize(block)?;
        let name = device.file_name().context("the name of a device")?;
        let count = Path::new("/sys/fs/ext4").join(name).join("warning_count");
        Ok(fs::read_to_string(count)?.trim().parse()?)
    }

    /// Makes writes succeed again.
    pub fn heal(&self) -> Result<()> {
        fs::remove_file(self.filler()).context("heal the disk")
    }

    /// Blocks all writers.
    pub fn freeze(&self) -> Result<()> {
        run("fsfreeze", ["--freeze"], &[&self.mount_point])
    }

    /// Unblocks the writers.
    pub fn thaw(&self) -> Result<()> {
        run("fsfreeze", ["--unfreeze"], &[&self.mount_point])
    }

    /// Discards everything that has not reached the disk. No file on it may be open.
    pub fn lose_power(&self) -> Result<()> {
        let copy = self.backing_dir.join("copy");
        // A copy during which the kernel wrote would mix two moments, which no power loss does.
        wait::until("the disk holds still", COPY_TIMEOUT, || {
            run("cp", ["--sparse=always"], &[&self.image(), &copy])?;
            run("cmp", [], &[&self.image(), &copy])
        })?;
        run("umount", [], &[&self.mount_point])?;
        fs::rename(copy, self.image())?;
        self.mount()
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Thaw in case it is frozen, because a blocked writer cannot even be killed.
        let _ = self.thaw();
        for path in [&self.mount_point, &self.backing_dir] {
            // It may not have been mounted yet.
            let _ = run("umount", ["--lazy"], &[path]);
        }
    }
}

/// Appends to a file until the disk is full.
fn fill_up(path: &Path) -> Result<()> {
    let mut file = File::options().create(true).append(true).open(path)?;
    for chunk in [MIB, 4096] {
        let bytes = vec![1; chunk];
        loop {
            match file.write(&bytes) {
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::StorageFull => break,
                Err(error) => return Err(error).with_context(|| format!("fill {}", path.display())),
            }
        }
    }
    Ok(())
}

fn run<const N: usize>(program: &str, options: [&str; N], paths: &[&Path]) -> Result<()> {
    let output = Command::new(program).args(options).args(paths).output();
    let output = output.with_context(|| format!("{program} is needed for a disk of its own"))?;
    let text = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "{program} {options:?} {paths:?}: {}",
        text.trim()
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_of_a_failed_program_includes_its_name_and_stderr() {
        let nowhere = Path::new("/nowhere/at/all");
        let error = run("umount", [], &[nowhere]).unwrap_err().to_string();
        assert!(
            error.contains("umount") && error.contains("/nowhere/at/all: "),
            "{error}"
        );
    }
}
