//! A committed offset that was acknowledged or fetched is never lost or replaced by an older commit, even after a
//! coordinator change. It expires only after its retention.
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
    /// The timestamp of the commit at each log offset. If coordinators appended different commits, it is the earliest.
    timestamps: BTreeMap<(OffsetKey, Offset), i64>,
    /// The commits below this log offset may have expired.
    expired_below: BTreeMap<OffsetKey, Offset>,
    known: BTreeMap<(OffsetKey, LeaderEpoch), (Offset, String)>,
    newest: Arc<Image>,
    /// Offsets of deleted topics are dropped.
    deleted_topics: BTreeSet<TopicId>,
}

impl OffsetsMonotonic {
    fn record_known(&mut self, key: &OffsetKey, epoch: LeaderEpoch, commit: &str) -> Result<Offset, String> {
        let Some(offset) = self.offsets.get(commit) else {
            return Err(format!(
                "{key:?}: commit {commit} is visible, but was never appended"
            ));
        };
        let known = self.known.entry((key.clone(), epoch)).or_default();
        if known.0 <= *offset {
            *known = (*offset, commit.to_owned());
        }
        Ok(*offset)
    }

    fn newest_known(&self, key: &OffsetKey, epoch: LeaderEpoch) -> Option<(Offset, String)> {
        let from = (key.clone(), LeaderEpoch(i32::MIN));
        let earlier = self.known.range(from..=(key.clone(), epoch));
        earlier.map(|(_, known)| known.clone()).max()
    }

    /// The coordinator expires the newest known commit or a later one, so one of those must be old enough.
    fn check_expired(
        &mut self,
        key: &OffsetKey,
        epoch: LeaderEpoch,
        log_end: Offset,
        cutoff_ms: i64,
    ) -> Result<(), String> {
        let below = self.expired_below.entry(key.clone()).or_default();
        *below = log_end.max(*below);
        let from = self.newest_known(key, epoch).map_or(Offset::ZERO, |(at, _)| at);
        let candidates = self
            .timestamps
            .range((key.clone(), from.min(log_end))..(key.clone(), log_end));
        match candidates.map(|(_, timestamp_ms)| *timestamp_ms).min() {
            Some(oldest) if cutoff_ms < oldest => Err(format!(
                "{key:?} expires {} ms early in epoch {epoch}",
                oldest - cutoff_ms
            )),
            _ => Ok(()),
        }
    }

    fn check_fetched(
        &mut self,
        key: &OffsetKey,
        epoch: LeaderEpoch,
        commit: Option<&str>,
    ) -> Result<(), String> {
        let newest = self.newest_known(key, epoch);
        let offset = match commit {
            Some(commit) => Some(self.record_known(key, epoch, commit)?),
            None => None,
        };
        match newest {
            Some((at, _)) if offset.is_none() && self.expired_below.get(key).is_some_and(|end| at < *end) => {
                Ok(())
            }
            Some((at, before)) if offset < Some(at) => Err(format!(
                "{key:?}: commit {commit:?} at {offset:?} is returned in epoch {epoch}, after {before} at {at}"
            )),
            _ => Ok(()),
        }
    }
}

impl Invariant for OffsetsMonotonic {
    fn name(&self) -> &'static str {
        "committed offsets never regress"
    }

    fn source(&self) -> &'static str {
        "guarantees.md, durability, G-2, BC-005"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        match observation {
            Observation::OffsetAppended {
                at,
                commit,
                key,
                timestamp_ms,
                ..
            } => {
                self.offsets.insert(commit.clone(), *at);
                let earliest = self.timestamps.entry((key.clone(), *at)).or_insert(i64::MAX);
                *earliest = (*earliest).min(*timestamp_ms);
            }
            Observation::OffsetExpired {
                epoch,
                key,
                log_end,
                cutoff_ms,
            } => self.check_expired(key, *epoch, *log_end, *cutoff_ms)?,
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
