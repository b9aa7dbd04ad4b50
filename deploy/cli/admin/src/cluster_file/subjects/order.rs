//! The order in which subjects or versions can be registered. Its reverse is the one in which they can be deleted.

use std::collections::{BTreeMap, BTreeSet};

/// Orders the keys so that each comes after those of them that it references. In a cycle, one comes too early.
pub fn referenced_first<T: Ord + Clone>(references: &BTreeMap<T, Vec<T>>) -> Vec<T> {
    let mut ordered = Vec::new();
    let mut visited = BTreeSet::new();
    let mut pending: Vec<(&T, bool)> = references.keys().rev().map(|key| (key, false)).collect();
    while let Some((key, is_ready)) = pending.pop() {
        if is_ready {
            ordered.push(key.clone());
        } else if let Some(targets) = references.get(key)
            && visited.insert(key)
        {
            pending.push((key, true));
            pending.extend(targets.iter().map(|target| (target, false)));
        }
    }
    ordered
}
