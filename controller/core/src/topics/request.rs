//! Checks that are common to all topic requests.

use std::collections::BTreeSet;

use crate::refusal::Refusal;

/// The maximum number of partitions that one request may create (R2.2).
const PARTITIONS_MAX: i64 = 10_000;

/// Returns the entries with a unique key, and the first entry of each duplicated key.
pub(super) fn split_duplicates<'a, T, K: Ord + ?Sized + 'a>(
    entries: &'a [T],
    key: impl Fn(&'a T) -> &'a K,
) -> (Vec<&'a T>, Vec<&'a T>) {
    let mut seen = BTreeSet::new();
    let mut duplicates = BTreeSet::new();
    for entry in entries {
        if !seen.insert(key(entry)) {
            duplicates.insert(key(entry));
        }
    }
    let mut emitted = BTreeSet::new();
    let firsts = entries.iter().filter(|entry| emitted.insert(key(entry)));
    firsts.partition(|entry| !duplicates.contains(key(entry)))
}

/// Returns an error if `total` exceeds the partition limit per request.
pub(super) fn too_many_partitions(total: i64) -> Option<Refusal> {
    (total > PARTITIONS_MAX).then(|| {
        Refusal::PolicyViolation(format!(
            "cannot create {total} partitions: the limit per request is {PARTITIONS_MAX}"
        ))
    })
}
