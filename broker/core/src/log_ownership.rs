//! Whose log each name is. A topic and the next one of its name may lie in different lanes, and the later one may come
//! before the earlier is known to be gone: the name goes to the later one at once, and what the earlier one still wants of
//! its log concerns nobody.
//!
//! Must not: touch a directory. The shell renames and removes, in the order in which it asks here.

use std::collections::BTreeMap;

use ids::TopicId;

/// The names of the logs that this process has opened, and the topics that have them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogOwners<N: Ord>(BTreeMap<N, TopicId>);

impl<N: Ord> Default for LogOwners<N> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

/// What is to be done about a log that lies under a name before a topic's log is opened under it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExistingLog {
    /// It is this topic's: it is taken over.
    SameTopic,
    /// The power was lost before anything was written into it: it is removed, and another one is made.
    Uninitialized,
    /// It is another topic's, or does not say whose: it is set aside and kept (L-22, BC-086, BC-087).
    OtherTopic,
}

/// What a log that was found under a name is to the topic that wants the name: `found` is the topic that it says it
/// belongs to.
#[must_use]
pub fn classify_existing_log(found: Option<TopicId>, is_empty: bool, expected: TopicId) -> ExistingLog {
    match found {
        Some(topic) if topic == expected => ExistingLog::SameTopic,
        None if is_empty => ExistingLog::Uninitialized,
        _ => ExistingLog::OtherTopic,
    }
}

impl<N: Ord> LogOwners<N> {
    /// Whether another topic's log is open under the name. Its lane has not heard yet that the topic is gone: its files are
    /// to be deleted before the name is used.
    #[must_use]
    pub fn is_owned_by_other(&self, name: &N, by: TopicId) -> bool {
        self.0.get(name).is_some_and(|owner| *owner != by)
    }

    /// Whether any topic's log was opened under the name.
    #[must_use]
    pub fn contains(&self, name: &N) -> bool {
        self.0.contains_key(name)
    }

    /// A topic's log was opened, or made, under the name.
    pub fn claim(&mut self, name: N, topic: TopicId) {
        self.0.insert(name, topic);
    }

    /// A topic's log is to be deleted. Whether the files under the name are its own; else they are a later topic's.
    #[must_use]
    pub fn release(&mut self, name: &N, topic: TopicId) -> bool {
        let is_own = !self.is_owned_by_other(name, topic);
        if is_own {
            self.0.remove(name);
        }
        is_own
    }

    /// Whether the name is still this topic's: no later one has taken it.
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
