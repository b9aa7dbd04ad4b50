//! Detects retried requests. A broker forwards a command again if the reply is late or the controller has failed. It
//! must then get the result of the first attempt, not the result of running the command twice.
//!
//! ```text
//!  log:  … │ batch of request r │ …          retry of r: decided on the image before its batch, only for the reply
//!          ▲
//!          before(r)
//! ```
//!
//! Images share structure, so a cached image costs only the changes made since. An entry is evicted when those grow
//! large, or when it is too old to be retried. The request ID is stored in the log, so a new active controller
//! recognizes retries too.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use metadata::delta::Delta;
use metadata::image::Image;

use crate::command::{Command, ElectLeaders};
use ids::Moment;

/// The maximum number of cached requests. Clients retry within seconds.
const ENTRIES_MAX: usize = 256;
/// The maximum number of changed items, such as partitions, since the oldest cached request. Each takes about 300
/// bytes. The newest request is always kept.
const CHANGES_MAX: usize = 20_000;
/// No retry arrives later than this.
const RETENTION: Duration = Duration::from_secs(180);

/// The image before each recently committed request.
#[derive(Debug, Default)]
pub(super) struct RetryCache {
    entries: VecDeque<CachedRequest>,
    /// The total over all entries.
    changes: usize,
}

#[derive(Debug)]
struct CachedRequest {
    request_id: String,
    before: Arc<Image>,
    /// The number of partitions that the request created or deleted.
    partitions_changed: u32,
    changes: usize,
    /// The time of the first tick after the request was cached.
    first_seen: Option<Moment>,
}

impl RetryCache {
    /// Records that a batch of this request was applied to `before`. If a request has several batches, the first image
    /// is kept.
    pub fn record(&mut self, request_id: &str, before: &Arc<Image>, delta: &Delta, partitions_changed: u32) {
        let changes = 1 + count_changes(before, delta);
        self.changes += changes;
        if request_id.is_empty() || self.lookup(request_id).is_some() {
            // The batch still adds to the memory that older entries retain.
            match self.entries.back_mut() {
                Some(last) => last.changes += changes,
                None => self.changes = 0,
            }
        } else {
            self.entries.push_back(CachedRequest {
                request_id: request_id.to_owned(),
                before: Arc::clone(before),
                partitions_changed,
                changes,
                first_seen: None,
            });
        }
        while self.entries.len() > ENTRIES_MAX || (self.changes > CHANGES_MAX && self.entries.len() > 1) {
            self.evict_oldest();
        }
    }

    /// Timestamps new entries and evicts expired ones.
    pub fn tick(&mut self, now: Moment) {
        let unseen = self.entries.iter_mut().rev();
        unseen
            .take_while(|done| done.first_seen.is_none())
            .for_each(|done| done.first_seen = Some(now));
        let is_expired =
            |done: &CachedRequest| done.first_seen.is_some_and(|since| now.since(since) > RETENTION);
        while self.entries.front().is_some_and(is_expired) {
            self.evict_oldest();
        }
    }

    fn evict_oldest(&mut self) {
        if let Some(oldest) = self.entries.pop_front() {
            self.changes -= oldest.changes;
        }
    }

    /// Returns the image that a recently committed request was decided on, and the number of partitions that it
    /// changed.
    pub fn lookup(&self, request_id: &str) -> Option<(&Arc<Image>, u32)> {
        let mut newest_first = self.entries.iter().rev();
        newest_first
            .find(|done| done.request_id == request_id)
            .map(|done| (&done.before, done.partitions_changed))
    }

    /// Drops all entries, because a snapshot replaced the log.
    pub fn clear(&mut self) {
        *self = Self::default();
    }
}

/// Returns the number of image items that a change causes to be held twice.
fn count_changes(before: &Image, delta: &Delta) -> usize {
    let deleted = delta.topics_deleted.values();
    let deleted: usize = deleted.map(|topic| 1 + topic.partitions.len()).sum();
    let access = delta.security.as_ref();
    let access = access.map_or(0, |after| before.security.count_changes(after));
    deleted
        + access
        + delta.topics_created.len()
        + delta.partitions.len()
        + delta.configs.len()
        + delta.brokers.len()
}

/// Returns true if one committed batch implies that the whole command is committed. A retry of any other command is
/// decided again.
pub(super) fn is_atomic(command: &Command) -> bool {
    !matches!(
        command,
        Command::ElectLeaders(ElectLeaders { partitions: None, .. })
            | Command::Heartbeat(_)
            | Command::AlterPartition(_)
            | Command::AssignDirectories(_)
    )
}

#[cfg(test)]
mod tests {
    use ids::TopicId;
    use metadata::image::Topic;
    use metadata::security::{Acl, Operation, PatternType, Permission, ResourceType};

    use super::*;

    /// Returns a delta that deletes this many topics.
    fn deletion(topics: u128) -> Delta {
        let image = Image::default();
        let mut delta = Delta::between(&image, &image);
        for n in 0..topics {
            let topic = Topic {
                id: TopicId(ids::Uuid::from_random_bits(n)),
                name: n.to_string(),
                partitions: Default::default(),
            };
            delta.topics_deleted.insert(topic.id, Arc::new(topic));
        }
        delta
    }

    fn known(retries: &RetryCache, names: &[&str]) -> Vec<bool> {
        names.iter().map(|name| retries.lookup(name).is_some()).collect()
    }

    #[test]
    fn old_requests_are_evicted_after_many_changes_but_the_newest_stays() {
        let (mut retries, before) = (RetryCache::default(), Arc::new(Image::default()));
        let (small, large) = (deletion(10), deletion(CHANGES_MAX as u128));

        retries.record("first", &before, &small, 0);
        retries.record("second", &before, &small, 0);
        assert_eq!(known(&retries, &["first", "second"]), [true, true]);

        retries.record("large", &before, &large, 0);
        assert_eq!(
            known(&retries, &["first", "second", "large"]),
            [false, false, true]
        );
    }

    #[test]
    fn acl_changes_count_toward_the_cache_limit() {
        let (mut retries, before) = (RetryCache::default(), Arc::new(Image::default()));
        let mut after = Image::default();
        for n in 0..CHANGES_MAX {
            let acl = Acl {
                resource_type: ResourceType::Topic,
                pattern_type: PatternType::Literal,
                name: n.to_string(),
                principal: "User:a".to_owned(),
                host: "*".to_owned(),
                operation: Operation::Read,
                permission: Permission::Allow,
            };
            after.security.acls.insert(acl);
        }
        retries.record("first", &before, &deletion(1), 0);

        retries.record("rules", &before, &Delta::between(&before, &after), 0);

        assert_eq!(known(&retries, &["first", "rules"]), [false, true]);
    }

    #[test]
    fn requests_expire_after_the_retention_time() {
        let (mut retries, before) = (RetryCache::default(), Arc::new(Image::default()));
        let at = |time: Duration| Moment::from_start(time);
        retries.record("old", &before, &deletion(1), 0);
        retries.tick(at(Duration::from_secs(1)));
        retries.record("new", &before, &deletion(1), 0);
        retries.tick(at(Duration::from_secs(100)));

        retries.tick(at(Duration::from_secs(2) + RETENTION));

        assert_eq!(known(&retries, &["old", "new"]), [false, true]);
    }
}
