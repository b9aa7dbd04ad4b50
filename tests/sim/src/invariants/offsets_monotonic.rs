//! A committed offset that was acknowledged, or told to somebody, is never unknown afterwards and never an older one: not
//! to the next coordinator either.
//!
//! A coordinator that does not know yet that another one has taken over may tell what it knew. Older and newer are what
//! the log says, for a client may commit what it likes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ids::{LeaderEpoch, Offset, TopicId};
use metadata::image::Image;

use super::Invariant;
use crate::observation::{Observation, OffsetKey};

/// Where each commit stands in its log, and the newest that is known to count under each leadership.
#[derive(Default)]
pub struct OffsetsMonotonic {
    offsets: BTreeMap<String, Offset>,
    known: BTreeMap<(OffsetKey, LeaderEpoch), (Offset, String)>,
    newest: Arc<Image>,
    /// Nobody remembers anything of topics that are no more.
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
