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
    at: PathBuf,
    below: PathBuf,
    _folder: tempfile::TempDir,
}

impl Disk {
    /// An empty disk of so many MiB, mounted over the folder `at`.
    pub fn over(at: &Path, mib: usize) -> Result<Disk> {
        let folder = tempfile::Builder::new().prefix("millrace-disk-").tempdir()?;
        let disk = Disk {
            at: at.to_owned(),
            below: folder.path().to_owned(),
            _folder: folder,
        };
        // Room for the image and for the copy that a loss of power makes.
        let options = format!("size={}m", 2 * mib + 16);
        run("mount", ["-t", "tmpfs", "-o", &options, "none"], &[&disk.below])?;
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
        self.below.join("image")
    }

    fn filler(&self) -> PathBuf {
        self.below.join("filler")
    }

    fn other(&self) -> PathBuf {
        self.at.join("other")
    }

    fn mount(&self) -> Result<()> {
        run("mount", ["-o", "loop"], &[&self.image(), &self.at])
    }

    /// Something else takes all the room that is left.
    pub fn fill(&self) -> Result<()> {
        take_everything(&self.other())
    }

    /// What took the room is gone.
    pub fn make_room(&self) -> Result<()> {
        fs::remove_file(self.other()).context("make room")
    }

    /// From now on a write to a block that is not in use yet fails when it reaches the disk.
    pub fn fail(&self) -> Result<()> {
        run("fstrim", [], &[&self.at])?;
        take_everything(&self.filler())
    }

    /// How many writes have failed so far, as the kernel counts them: one sync may speak for several.
    pub fn failed_writes(&self) -> Result<u64> {
        let number = fs::metadata(&self.at)?.dev();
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
        run("fsfreeze", ["--freeze"], &[&self.at])
    }

    /// Writes go on.
    pub fn thaw(&self) -> Result<()> {
        run("fsfreeze", ["--unfreeze"], &[&self.at])
    }

    /// What had reached the disk is what is left. Nothing may hold a file open on it.
    pub fn lose_power(&self) -> Result<()> {
        let copy = self.below.join("copy");
        run("cp", ["--sparse=always"], &[&self.image(), &copy])?;
        run("umount", [], &[&self.at])?;
        fs::rename(copy, self.image())?;
        self.mount()
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // It is rarely frozen, and whoever waits for it could not even be killed.
        let _ = self.thaw();
        for place in [&self.at, &self.below] {
            // It may not have been mounted yet.
            let _ = run("umount", ["--lazy"], &[place]);
        }
    }
}

/// Appends to a file until there is no room.
fn take_everything(path: &Path) -> Result<()> {
    let mut file = File::options().create(true).append(true).open(path)?;
    for piece in [MIB, 4096] {
        let bytes = vec![1; piece];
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
    let said = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "{program} {options:?} {paths:?}: {}",
        said.trim()
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_that_fails_is_named_with_what_it_said() {
        let nowhere = Path::new("/nowhere/at/all");
        let error = run("umount", [], &[nowhere]).unwrap_err().to_string();
        assert!(
            error.contains("umount") && error.contains("/nowhere/at/all: "),
            "{error}"
        );
    }
}
