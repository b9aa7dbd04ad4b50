//! Tracks which topic ID owns each `<topic>-<partition>` directory when a topic is deleted and recreated. The two
//! topics may be in different lanes, and the publisher waits for the old one's lane before it creates the new topic. Work
//! outside the lanes, such as compaction, checks that its topic still owns the name.
//!
//! This module must not touch a directory. The shell renames and removes directories, in the order in which it calls
//! this module.

use std::collections::BTreeMap;

use ids::TopicId;

/// The owning topic of each log name that this process has opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogOwners<N: Ord>(BTreeMap<N, TopicId>);

impl<N: Ord> Default for LogOwners<N> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

/// The kind of log found under a name before a topic's log is opened there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExistingLog {
    /// The log belongs to this topic, and is reused.
    SameTopic,
    /// Power was lost before anything was written. The log is removed and created again.
    Uninitialized,
    /// The log belongs to another topic or has no topic ID. It is renamed and kept (L-22, BC-086, BC-087).
    OtherTopic,
}

/// Classifies an existing log for the topic `expected`. `found` is the topic ID stored in the log.
#[must_use]
pub fn classify_existing_log(found: Option<TopicId>, is_empty: bool, expected: TopicId) -> ExistingLog {
    match found {
        Some(topic) if topic == expected => ExistingLog::SameTopic,
        None if is_empty => ExistingLog::Uninitialized,
        _ => ExistingLog::OtherTopic,
    }
}

impl<N: Ord> LogOwners<N> {
    /// Returns true if another topic's log is open under the name. That topic's lane has not seen the deletion yet, and
    /// its files must be deleted before the name is reused.
    #[must_use]
    pub fn is_owned_by_other(&self, name: &N, by: TopicId) -> bool {
        self.0.get(name).is_some_and(|owner| *owner != by)
    }

    /// Returns the topic whose log was opened under the name.
    #[must_use]
    pub fn owner(&self, name: &N) -> Option<TopicId> {
        self.0.get(name).copied()
    }

    /// Returns true if any topic's log was opened under the name.
    #[must_use]
    pub fn contains(&self, name: &N) -> bool {
        self.0.contains_key(name)
    }

    /// Records that a topic's log was opened or created under the name.
    pub fn claim(&mut self, name: N, topic: TopicId) {
        self.0.insert(name, topic);
    }

    /// Releases the name of a log that is being deleted. Returns true if the files belong to this topic, and false if
    /// they belong to a newer one.
    #[must_use]
    pub fn release(&mut self, name: &N, topic: TopicId) -> bool {
        let is_own = !self.is_owned_by_other(name, topic);
        if is_own {
            self.0.remove(name);
        }
        is_own
    }

    /// Returns true unless a newer topic has taken the name.
    #[must_use]
    pub fn is_owned_by(&self, name: &N, topic: TopicId) -> bool {
        !self.is_owned_by_other(name, topic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ids::Uuid;

    const EARLIER: TopicId = TopicId(Uuid(1));
    const LATER: TopicId = TopicId(Uuid(2));

    #[test]
    fn a_recreated_topic_keeps_its_log_when_the_old_topic_is_deleted() {
        let mut owners = LogOwners::default();
        owners.claim("t-0", EARLIER);
        assert!(owners.is_owned_by(&"t-0", EARLIER));
        assert!(owners.is_owned_by_other(&"t-0", LATER));

        owners.claim("t-0", LATER);

        assert!(!owners.is_owned_by(&"t-0", EARLIER));
        assert!(!owners.release(&"t-0", EARLIER));
        assert!(owners.is_owned_by(&"t-0", LATER));
        assert!(owners.release(&"t-0", LATER));
        assert!(!owners.is_owned_by_other(&"t-0", EARLIER), "the name is free");
    }

    #[test]
    fn an_existing_log_is_reused_removed_or_kept() {
        assert_eq!(
            classify_existing_log(Some(LATER), true, LATER),
            ExistingLog::SameTopic
        );
        assert_eq!(
            classify_existing_log(Some(EARLIER), true, LATER),
            ExistingLog::OtherTopic
        );
        assert_eq!(
            classify_existing_log(None, true, LATER),
            ExistingLog::Uninitialized
        );
        assert_eq!(classify_existing_log(None, false, LATER), ExistingLog::OtherTopic);
    }
}
