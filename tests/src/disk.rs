//! A disk that can run full, fail writes and lose its power: a file system of its own on a loop device, in memory. Needs
//! root. It must know nothing of what is stored there.
//!
//! The image of the disk lies in a tmpfs. When the room there is taken away, blocks that the file system thinks to have
//! cannot be written: the kernel reports it to one sync, as it does with a broken or thinly provisioned volume.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

const MIB: usize = 1 << 20;

/// A mounted disk. Dropping it unmounts everything, whoever still uses it.
pub struct Disk {
    mount_point: PathBuf,
    backing_dir: PathBuf,
    _temp_dir: tempfile::TempDir,
}

impl Disk {
    /// An empty disk of so many MiB, mounted over the folder `at`.
    pub fn mount_at(mount_point: &Path, mib: usize) -> Result<Disk> {
        let dir = tempfile::Builder::new().prefix("millrace-disk-").tempdir()?;
        let disk = Disk {
            mount_point: mount_point.to_owned(),
            backing_dir: dir.path().to_owned(),
            _temp_dir: dir,
        };
        // Room for the image and for the copy that a loss of power makes.
        let options = format!("size={}m", 2 * mib + 16);
        run(
            "mount",
            ["-t", "tmpfs", "-o", &options, "none"],
            &[&disk.backing_dir],
        )?;
        let size = format!("{mib}M");
        run("fallocate", ["-l", &size], &[&disk.image()])?;
        let extended = "nodiscard,lazy_itable_init=0,lazy_journal_init=0";
        let options = ["-q", "-F", "-b", "4096", "-m", "0", "-E", extended];
        run("mkfs.ext4", options, &[&disk.image()])?;
        // Whatever mkfs left out has its room too.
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

    /// Something else takes all the room that is left.
    pub fn fill(&self) -> Result<()> {
        fill_up(&self.hog_file())
    }

    /// What took the room is gone.
    pub fn free_space(&self) -> Result<()> {
        fs::remove_file(self.hog_file()).context("make room")
    }

    /// From now on a write to a block that is not in use yet fails when it reaches the disk.
    pub fn fail(&self) -> Result<()> {
        run("fstrim", [], &[&self.mount_point])?;
        fill_up(&self.filler())
    }

    /// How many writes have failed so far, as the kernel counts them: one sync may speak for several.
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

    /// Writes reach the disk again.
    pub fn heal(&self) -> Result<()> {
        fs::remove_file(self.filler()).context("heal the disk")
    }

    /// Whoever writes waits from now on.
    pub fn freeze(&self) -> Result<()> {
        run("fsfreeze", ["--freeze"], &[&self.mount_point])
    }

    /// Writes go on.
    pub fn thaw(&self) -> Result<()> {
        run("fsfreeze", ["--unfreeze"], &[&self.mount_point])
    }

    /// What had reached the disk is what is left. Nothing may hold a file open on it.
    pub fn lose_power(&self) -> Result<()> {
        let copy = self.backing_dir.join("copy");
        run("cp", ["--sparse=always"], &[&self.image(), &copy])?;
        run("umount", [], &[&self.mount_point])?;
        fs::rename(copy, self.image())?;
        self.mount()
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // It is rarely frozen, and whoever waits for it could not even be killed.
        let _ = self.thaw();
        for path in [&self.mount_point, &self.backing_dir] {
            // It may not have been mounted yet.
            let _ = run("umount", ["--lazy"], &[path]);
        }
    }
}

/// Appends to a file until there is no room.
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
