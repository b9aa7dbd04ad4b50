//! The directory entries of a simulated disk, and changes to them.

use std::collections::BTreeMap;
use std::path::PathBuf;

pub(super) type Inode = u64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NameEntry {
    Directory,
    File(Inode),
}

impl NameEntry {
    /// Returns the inode of a file, or `None` for a directory.
    pub fn inode(&self) -> Option<Inode> {
        match self {
            NameEntry::Directory => None,
            NameEntry::File(inode) => Some(*inode),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) enum NameChange {
    Create(PathBuf, NameEntry),
    Remove(PathBuf),
    Rename(PathBuf, PathBuf),
}

impl NameChange {
    /// Applies this change to a set of directory entries.
    pub fn apply(&self, names: &mut BTreeMap<PathBuf, NameEntry>) {
        match self {
            NameChange::Create(path, name) => {
                names.insert(path.clone(), *name);
            }
            NameChange::Remove(path) => names.retain(|name, _| !name.starts_with(path)),
            NameChange::Rename(from, to) => {
                let moved: Vec<_> = names
                    .range(from.clone()..)
                    .map(|(p, n)| (p.clone(), *n))
                    .collect();
                for (path, name) in moved {
                    if let Ok(rest) = path.strip_prefix(from) {
                        names.remove(&path);
                        let target = if rest.as_os_str().is_empty() {
                            to.clone()
                        } else {
                            to.join(rest)
                        };
                        names.insert(target, name);
                    }
                }
            }
        }
    }
}
