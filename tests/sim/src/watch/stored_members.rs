//! The members of the consumer group and the streams group according to the log, from which the checkers learn of their removal.

use std::collections::BTreeSet;

use groups_core::{ConsumerRecord, GroupType, MemberId, Record, StreamsRecord};

use crate::message::CONSUMER_GROUP;

/// The members that the records so far list.
#[derive(Debug, Default)]
pub(super) struct StoredMembers {
    classic: Option<BTreeSet<MemberId>>,
    consumer: BTreeSet<MemberId>,
    pub streams: BTreeSet<MemberId>,
}

impl StoredMembers {
    /// Applies the next record of the log. Returns the type of the group whose members it may have changed.
    pub fn replay(&mut self, record: &coordinator_core::Record) -> Option<GroupType> {
        match record {
            coordinator_core::Record::Group(Record::Group { group, value })
                if group.as_str() == CONSUMER_GROUP =>
            {
                self.classic = value
                    .as_ref()
                    .map(|value| value.members.iter().map(|member| member.member.clone()).collect());
            }
            // A removal may span several batches. Its first tombstone, that of the assignment, fences the member.
            coordinator_core::Record::Group(Record::Consumer {
                group,
                record: ConsumerRecord::Current(member, value),
            }) if group.as_str() == CONSUMER_GROUP => {
                match value {
                    Some(_) => self.consumer.insert(member.clone()),
                    None => self.consumer.remove(member),
                };
            }
            coordinator_core::Record::Group(Record::Streams {
                record: StreamsRecord::Current(member, value),
                ..
            }) => {
                let has_changed = match value {
                    Some(_) => self.streams.insert(member.clone()),
                    None => self.streams.remove(member),
                };
                return has_changed.then_some(GroupType::Streams);
            }
            _ => return None,
        }
        Some(GroupType::Consumer)
    }

    /// Returns the members of the consumer group. During a migration, the group is classic as long as its classic record exists.
    pub fn members(&self) -> BTreeSet<MemberId> {
        self.classic.as_ref().unwrap_or(&self.consumer).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Only the first batch of a member's removal reached the log, and the invariant still counted the member as an owner.
    #[test]
    fn a_removal_takes_effect_with_its_first_tombstone() {
        let assignment = |value| {
            coordinator_core::Record::Group(Record::Consumer {
                group: CONSUMER_GROUP.into(),
                record: ConsumerRecord::Current("a".into(), value),
            })
        };
        let mut stored = StoredMembers::default();
        stored.replay(&assignment(Some(Default::default())));
        assert_eq!(stored.members().len(), 1);

        assert_eq!(stored.replay(&assignment(None)), Some(GroupType::Consumer));

        assert!(stored.members().is_empty());
    }
}
