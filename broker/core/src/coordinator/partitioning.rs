//! Which partition of an internal topic a key belongs to, and who coordinates it.

use ids::{BrokerId, PartitionId, PartitionIndex};
use metadata::image::{Image, Partition};

/// The internal topic of the group coordinator.
pub const GROUP_METADATA_TOPIC: &str = "__consumer_offsets";

/// The internal topic of the transaction coordinator.
pub const TRANSACTION_STATE_TOPIC: &str = "__transaction_state";

/// What a coordinator coordinates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CoordinatorType {
    /// Groups and their offsets.
    Groups,
    /// Transactional ids.
    Transactions,
}

impl CoordinatorType {
    /// All of them.
    pub const ALL: [Self; 2] = [Self::Groups, Self::Transactions];

    /// What operators call its coordinator.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Groups => "group",
            Self::Transactions => "transaction",
        }
    }

    /// Its internal topic.
    #[must_use]
    pub fn topic(self) -> &'static str {
        match self {
            Self::Groups => GROUP_METADATA_TOPIC,
            Self::Transactions => TRANSACTION_STATE_TOPIC,
        }
    }
}

/// The partition that a group or a transactional id belongs to, if its topic exists: its leader is the coordinator.
#[must_use]
pub fn coordinator_partition<'a>(
    image: &'a Image,
    kind: CoordinatorType,
    key: &str,
) -> Option<(PartitionId, &'a Partition)> {
    let topic = image.topic_by_name(kind.topic())?;
    let count = i32::try_from(topic.partitions.len()).ok()?;
    let index = PartitionIndex(partition_for(key, count)?);
    let id = PartitionId {
        topic: topic.id,
        index,
    };
    topic.partitions.get(&index).map(|partition| (id, &**partition))
}

/// The partition of `key` among `count`: Java's `String.hashCode` over UTF-16 units, its absolute value, the rest.
/// Nothing if there are no partitions.
#[must_use]
pub fn partition_for(key: &str, count: i32) -> Option<i32> {
    let hash = key.encode_utf16().fold(0i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(i32::from(unit))
    });
    // Java has no absolute value of the least number; Kafka takes 0 for it.
    hash.checked_abs()
        .unwrap_or(0)
        .checked_rem(count)
        .filter(|_| 0 < count)
}

/// The partition under whose post a key is looked for here, if the image says that it is coordinated here. Where there is
/// no such post yet, it is about to be loaded.
#[must_use]
pub fn local_coordinator_partition(
    image: &Image,
    me: BrokerId,
    kind: CoordinatorType,
    key: &str,
) -> Option<PartitionId> {
    let (id, partition) = coordinator_partition(image, kind, key)?;
    (partition.leader == Some(me)).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partition_for_matches_javas_string_hash() {
        for (key, hash) in [
            ("", 0),
            ("a", 97),
            ("Aa", 2112),
            ("BB", 2112),
            ("group-1", 293_427_299),
            ("grüße", 98_768_023),
        ] {
            assert_eq!(partition_for(key, i32::MAX), Some(hash), "{key}");
        }
        assert_eq!(
            partition_for("polygenelubricants", 50),
            Some(0),
            "the least number"
        );
        assert_eq!(partition_for("a", 0), None);
    }
}
