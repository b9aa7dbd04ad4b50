//! Requests that come again: whoever forwards a command sends it once more when the answer is late or its controller has
//! gone, and must be told what became of the first attempt, not what the same command would do on top of it.
//!
//! ```text
//!  log:  … │ batch of request r │ …          r again: decided on the image before its batch, for the reply alone
//!          ▲
//!          before(r)
//! ```
//!
//! Images share structure, so those kept here cost what has changed since: a request is forgotten when that is much, or
//! when nobody can ask for it any more. The name stands in the log, so a controller that takes over knows it as well.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use metadata::delta::Delta;
use metadata::image::Image;

use crate::command::{Command, ElectLeaders};
use ids::Moment;

/// Requests that are known again; clients retry within seconds.
const ENTRIES_MAX: usize = 256;
/// What may have changed, in partitions and the like, since the oldest that is known; each takes some 300 bytes. The
/// newest is always known.
const CHANGES_MAX: usize = 20_000;
/// No request takes longer to come again.
const RETENTION: Duration = Duration::from_secs(180);

/// What was there before each request that came into the log lately.
#[derive(Debug, Default)]
pub(super) struct RetryCache {
    entries: VecDeque<CachedRequest>,
    /// Of all that are known, together.
    changes: usize,
}

#[derive(Debug)]
struct CachedRequest {
    request_id: String,
    before: Arc<Image>,
    /// How many partitions it created and deleted.
    partitions_changed: u32,
    changes: usize,
    /// When it was seen first by the clock.
    first_seen: Option<Moment>,
}

impl RetryCache {
    /// A batch of this request was applied to `before`, and changed this. Of several the first counts.
    pub fn record(&mut self, request_id: &str, before: &Arc<Image>, delta: &Delta, partitions_changed: u32) {
        let changes = 1 + count_changes(before, delta);
        self.changes += changes;
        if request_id.is_empty() || self.lookup(request_id).is_some() {
            // It changed what those before it have to keep.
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
        while ENTRIES_MAX < self.entries.len() || (CHANGES_MAX < self.changes && 1 < self.entries.len()) {
            self.evict_oldest();
        }
    }

    /// Time has come this far.
    pub fn tick(&mut self, now: Moment) {
        let unseen = self.entries.iter_mut().rev();
        unseen
            .take_while(|done| done.first_seen.is_none())
            .for_each(|done| done.first_seen = Some(now));
        let is_expired =
            |done: &CachedRequest| done.first_seen.is_some_and(|since| RETENTION < now.since(since));
        while self.entries.front().is_some_and(is_expired) {
            self.evict_oldest();
        }
    }

    fn evict_oldest(&mut self) {
        if let Some(oldest) = self.entries.pop_front() {
            self.changes -= oldest.changes;
        }
    }

    /// The image on which this request was decided, and how many partitions it changed, if it came into the log lately.
    pub fn lookup(&self, request_id: &str) -> Option<(&Arc<Image>, u32)> {
        let mut newest_first = self.entries.iter().rev();
        newest_first
            .find(|done| done.request_id == request_id)
            .map(|done| (&done.before, done.partitions_changed))
    }

    /// What was known belongs to another log.
    pub fn clear(&mut self) {
        *self = Self::default();
    }
}

/// How many parts of an image are held twice because of a change.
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

/// Whether a command is in the log whole as soon as one of its batches is. One that may be cut short is decided again
/// instead.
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

    /// A change of so many topics, which are gone afterwards.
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
        let index = |time: Duration| Moment::from_start(time);
        retries.record("old", &before, &deletion(1), 0);
        retries.tick(index(Duration::from_secs(1)));
        retries.record("new", &before, &deletion(1), 0);
        retries.tick(index(Duration::from_secs(100)));

        retries.tick(index(Duration::from_secs(2) + RETENTION));

        assert_eq!(known(&retries, &["old", "new"]), [false, true]);
    }
}
