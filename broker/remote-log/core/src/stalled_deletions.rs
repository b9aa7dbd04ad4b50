//! Remembers the objects that the store does not delete, one for each partition or kind of object, so that the broker
//! can report them. The sweeps retry the deletions without this module.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::Moment;

use crate::keys::WAL;
use crate::settings::RemoteSettings;
use crate::step::UndeletedObject;

/// Transient failures of one object are reported once they have lasted this long.
const TRANSIENT_FOR: Duration = Duration::from_secs(10);

/// An object whose deletion keeps failing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StalledDeletion {
    pub object: UndeletedObject,
    pub since: Moment,
    last_at: Moment,
}

/// The failed deletions of one broker.
#[derive(Debug)]
pub struct StalledDeletions {
    by_folder: BTreeMap<String, StalledDeletion>,
    /// An object without a retry for this long is gone, or another broker deletes it now.
    expiry: Duration,
}

impl StalledDeletions {
    /// Creates an empty list.
    pub fn new(settings: &RemoteSettings) -> Self {
        Self {
            by_folder: BTreeMap::new(),
            // A sweep that starts after the retry delay also waits for readers.
            expiry: settings.deletion_retry_delay().saturating_mul(3) + TRANSIENT_FOR,
        }
    }

    /// Records a deletion of `keys` that has left `undeleted`.
    pub fn record(&mut self, keys: &[String], undeleted: &[UndeletedObject], now: Moment) {
        self.by_folder
            .retain(|_, stalled| now.since(stalled.last_at) < self.expiry);
        let left: BTreeSet<_> = undeleted.iter().map(|object| &object.key).collect();
        for key in keys.iter().filter(|key| !left.contains(key)) {
            let stalled = self.by_folder.get(folder(key));
            if stalled.is_some_and(|stalled| stalled.object.key == *key) {
                self.by_folder.remove(folder(key));
            }
        }
        for object in undeleted {
            let entry = self.by_folder.entry(folder(&object.key).to_owned());
            let stalled = entry.or_insert_with(|| StalledDeletion {
                object: object.clone(),
                since: now,
                last_at: now,
            });
            if stalled.object.key == object.key {
                stalled.object = object.clone();
                stalled.last_at = now;
            }
        }
    }

    /// Returns the deletions that need an operator.
    pub fn list(&self, now: Moment) -> impl Iterator<Item = &StalledDeletion> {
        self.by_folder.values().filter(move |stalled| {
            let is_lasting = TRANSIENT_FOR <= stalled.last_at.since(stalled.since);
            now.since(stalled.last_at) < self.expiry && (is_lasting || !stalled.object.is_transient)
        })
    }
}

/// All write-ahead logs count as one folder, because their number grows with every election.
fn folder(key: &str) -> &str {
    if key.starts_with(WAL) {
        return WAL;
    }
    key.rsplit_once('/').map_or(key, |(folder, _)| folder)
}
