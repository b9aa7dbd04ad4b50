//! The directory entries of a simulated disk, and changes to them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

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
            NameChange::Remove(path) => {
                take_tree(names, path);
            }
            NameChange::Rename(from, to) => {
                for (path, name) in take_tree(names, from) {
                    let mut target = to.clone();
                    target.extend(path.iter().skip(from.iter().count()));
                    names.insert(target, name);
                }
            }
        }
    }
}

/// Removes and returns an entry and all entries below it. Paths are ordered by their components, so these are adjacent.
fn take_tree(names: &mut BTreeMap<PathBuf, NameEntry>, root: &Path) -> Vec<(PathBuf, NameEntry)> {
    let entries = names
        .range(root.to_owned()..)
        .take_while(|(path, _)| path.starts_with(root));
    let tree: Vec<_> = entries.map(|(path, name)| (path.clone(), *name)).collect();
    for (path, _) in &tree {
        names.remove(path);
    }
    tree
}
