//! A directory laid out like a mounted Kubernetes Secret: each file links through `..data`, so replacing that link
//! changes all files at once.
#![cfg(feature = "nightly")]

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use anyhow::Result;

const CURRENT: &str = "..data";

/// A directory that emulates a mounted Secret.
pub struct Secret {
    dir: PathBuf,
    versions: u32,
}

impl Secret {
    /// Creates an empty directory.
    pub fn mount(dir: PathBuf) -> Result<Secret> {
        fs::create_dir_all(&dir)?;
        Ok(Secret { dir, versions: 0 })
    }

    /// Returns the path of a file.
    pub fn file(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    /// Replaces all files atomically.
    pub fn put(&mut self, files: &[(&str, &str)]) -> Result<()> {
        let before = fs::read_link(self.file(CURRENT)).ok();
        self.versions += 1;
        let version = PathBuf::from(format!("..version-{}", self.versions));
        fs::create_dir(self.dir.join(&version))?;
        for (name, text) in files {
            fs::write(self.dir.join(&version).join(name), text)?;
        }
        let next = self.file("..data_next");
        symlink(&version, &next)?;
        fs::rename(next, self.file(CURRENT))?;
        for (name, _) in files {
            if !self.file(name).is_symlink() {
                symlink(Path::new(CURRENT).join(name), self.file(name))?;
            }
        }
        if let Some(before) = before {
            fs::remove_dir_all(self.dir.join(before))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn put_switches_to_the_new_version_and_removes_the_old() {
        let dir = tempfile::tempdir().unwrap();
        let mut secret = Secret::mount(dir.path().join("tls")).unwrap();
        secret.put(&[("key", "one"), ("authority", "a")]).unwrap();
        let link = fs::read_link(secret.file("key")).unwrap();
        secret.put(&[("key", "two"), ("authority", "b")]).unwrap();
        assert_eq!(fs::read_to_string(secret.file("key")).unwrap(), "two");
        assert_eq!(fs::read_link(secret.file("key")).unwrap(), link);
        assert_eq!(fs::read_dir(&secret.dir).unwrap().count(), 4);
    }
}
