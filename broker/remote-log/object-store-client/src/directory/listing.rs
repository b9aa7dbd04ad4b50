//! Lists a directory tree in S3's key order, and removes the temporary files and empty folders of killed writers.

use std::collections::BinaryHeap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use super::files::{TEMPORARY_SUFFIX, remove_empty_parents, remove_if_abandoned};

/// Returns the first `limit` keys after `after`, with their sizes. Each level of the tree holds at most `limit` names in memory.
pub(super) fn keys(root: &Path, prefix: &str, after: &str, limit: usize) -> io::Result<Vec<(String, u64)>> {
    let mut found = Vec::new();
    let mut last_entry = String::new();
    // A subfolder may contribute no key, so one pass over the folder is not always enough.
    while found.len() < limit {
        let mut smallest = BinaryHeap::new();
        scan(root, prefix, |entry| {
            let contains_after = entry.ends_with('/') && after.starts_with(&entry);
            if last_entry < entry && (after < entry.as_str() || contains_after) {
                smallest.push(entry);
                if smallest.len() > limit {
                    smallest.pop();
                }
            }
        })?;
        let is_last_pass = smallest.len() < limit;
        for entry in smallest.into_sorted_vec() {
            if entry.ends_with('/') {
                found.extend(keys(root, &entry, after, limit - found.len())?);
            } else if found.len() < limit {
                match fs::metadata(root.join(&entry)) {
                    Err(error) if error.kind() == ErrorKind::NotFound => {}
                    file => found.push((entry.clone(), file?.len())),
                }
            }
            last_entry = entry;
        }
        if is_last_pass {
            remove_empty_parents(root, prefix);
            break;
        }
    }
    Ok(found)
}

pub(super) fn folders(root: &Path, prefix: &str) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    scan(root, prefix, |entry| {
        names.extend(entry[prefix.len()..].strip_suffix('/').map(str::to_owned))
    })?;
    names.sort();
    Ok(names)
}

/// Visits the keys and subfolders in one folder. A subfolder ends in `/`, which makes it sort like the keys below it.
pub(super) fn scan(root: &Path, prefix: &str, mut visit: impl FnMut(String)) -> io::Result<()> {
    let entries = match fs::read_dir(root.join(prefix)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let Ok(name) = entry.file_name().into_string() else {
            continue;
        };
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => visit(format!("{prefix}{name}/")),
            Ok(_) if name.ends_with(TEMPORARY_SUFFIX) => remove_if_abandoned(&entry.path()),
            Ok(_) => visit(format!("{prefix}{name}")),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}
