//! Maps a group ID, a transactional ID or a share partition to its internal topic partition and its coordinator.

use ids::{BrokerId, PartitionId, PartitionIndex};
use metadata::image::{Image, Partition};
use metadata::internal_topics::{GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC};

/// The type of a coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CoordinatorType {
    Groups,
    Transactions,
    Share,
}

impl CoordinatorType {
    /// All coordinator types.
    pub const ALL: [Self; 3] = [Self::Groups, Self::Transactions, Self::Share];

    /// Returns the name that operators use for this coordinator type.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::Groups => "group",
            Self::Transactions => "transaction",
            Self::Share => "share",
        }
    }

    /// Returns the name of the coordinator's internal topic.
    #[must_use]
    pub fn topic(self) -> &'static str {
        match self {
            Self::Groups => GROUP_METADATA_TOPIC,
            Self::Transactions => TRANSACTION_STATE_TOPIC,
            Self::Share => SHARE_STATE_TOPIC,
        }
    }
}

/// Returns the partition of a group ID or transactional ID, if the internal topic exists. The partition's leader is the
/// coordinator.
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

/// Returns the partition of `key`: the absolute value of Java's `String.hashCode` (over UTF-16 units) modulo `count`.
/// Returns `None` if there are no partitions.
#[must_use]
pub fn partition_for(key: &str, count: i32) -> Option<i32> {
    let hash = key.encode_utf16().fold(0i32, |hash, unit| {
        hash.wrapping_mul(31).wrapping_add(i32::from(unit))
    });
    // `i32::MIN` has no absolute value; Kafka uses 0 for it.
    if count <= 0 {
        return None;
    }
    hash.checked_abs().unwrap_or(0).checked_rem(count)
}

/// Returns the partition of `key` if the image makes this broker its coordinator. If that partition has no context yet,
/// it is about to be loaded.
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
