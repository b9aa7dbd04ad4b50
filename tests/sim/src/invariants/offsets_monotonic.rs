//! A committed offset that was acknowledged or fetched is never lost or replaced by an older commit, even after a
//! coordinator change.
//!
//! A coordinator that does not yet know of its successor may return stale offsets. Log order defines older and newer,
//! because a client may commit any value.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::{LeaderEpoch, Offset, TopicId};
use metadata::image::Image;

use super::Invariant;
use crate::observation::{Observation, OffsetKey};

/// Tracks the log offset of each commit, and the newest commit known to be durable in each leader epoch.
#[derive(Default)]
pub struct OffsetsMonotonic {
    offsets: BTreeMap<String, Offset>,
    known: BTreeMap<(OffsetKey, LeaderEpoch), (Offset, String)>,
    newest: Arc<Image>,
    /// Offsets of deleted topics are dropped.
    deleted_topics: BTreeSet<TopicId>,
}

impl OffsetsMonotonic {
    fn record_known(&mut self, key: &OffsetKey, epoch: LeaderEpoch, commit: &str) -> Result<Offset, String> {
        let Some(offset) = self.offsets.get(commit) else {
            return Err(format!("{key:?}: commit {commit} counts and was never appended"));
        };
        let known = self.known.entry((key.clone(), epoch)).or_default();
        if known.0 <= *offset {
            *known = (*offset, commit.to_owned());
        }
        Ok(*offset)
    }

    fn check_fetched(
        &mut self,
        key: &OffsetKey,
        epoch: LeaderEpoch,
        commit: Option<&str>,
    ) -> Result<(), String> {
        let from = (key.clone(), LeaderEpoch(i32::MIN));
        let earlier = self.known.range(from..=(key.clone(), epoch));
        let newest = earlier.map(|(_, known)| known.clone()).max();
        let offset = match commit {
            Some(commit) => Some(self.record_known(key, epoch, commit)?),
            None => None,
        };
        match newest {
            Some((at, before)) if offset < Some(at) => Err(format!(
                "{key:?}: commit {commit:?} at {offset:?} is told in epoch {epoch}, after {before} at {at}"
            )),
            _ => Ok(()),
        }
    }
}

impl Invariant for OffsetsMonotonic {
    fn name(&self) -> &'static str {
        "committed offsets never back"
    }

    fn source(&self) -> &'static str {
        "disks.md, what an acknowledgement promises, G-2, BC-005"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::OffsetAppended { at, commit, .. } => {
                self.offsets.insert(commit.clone(), *at);
            }
            Observation::OffsetAcknowledged {
                epoch, key, commit, ..
            } if !self.deleted_topics.contains(&key.partition.topic) => {
                self.record_known(key, *epoch, commit)?;
            }
            Observation::OffsetFetched {
                epoch, key, commit, ..
            } if !self.deleted_topics.contains(&key.partition.topic) => {
                self.check_fetched(key, *epoch, commit.as_deref())?;
            }
            Observation::RolledBack(image) => self.newest = Arc::clone(image),
            Observation::Committed { image, .. } if self.newest.next_offset < image.next_offset => {
                let before = std::mem::replace(&mut self.newest, Arc::clone(image));
                let is_deleted = |topic: &&TopicId| !image.topics.contains_key(*topic);
                self.deleted_topics
                    .extend(before.topics.keys().filter(is_deleted));
            }
            _ => {}
        }
        Ok(())
    }
}
