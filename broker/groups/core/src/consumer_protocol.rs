//! Kafka's embedded consumer protocol: the subscriptions and assignments that classic members exchange as bytes (G-26).

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf as _, BufMut as _, Bytes};
use ids::{PartitionId, PartitionIndex};
use metadata::image::Image;

use super::types::{Partitions, TopicName};

/// The only protocol type whose member metadata can be parsed.
pub(super) const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

/// The newest version of the embedded protocol. Later versions only add fields at the end.
const VERSION_MAX: i16 = 3;

/// A classic member's subscription.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Subscription {
    pub topics: BTreeSet<TopicName>,
    /// The partitions that a cooperative member keeps while it rejoins.
    pub owned: Partitions,
    pub rack: Option<String>,
}

/// A classic member's assignment.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Assignment {
    pub partitions: Partitions,
    /// True if a custom assignor has added data of its own.
    pub has_user_data: bool,
}

/// Parses the topic list, with which every subscription version starts.
pub(super) fn parse_topics(mut bytes: &[u8]) -> Option<Vec<&[u8]>> {
    let _version = bytes.try_get_i16().ok()?;
    array(&mut bytes, string)
}

/// Parses a subscription. Owned partitions of unknown topics are left out.
pub(super) fn parse_subscription(mut bytes: &[u8], image: &Image) -> Option<Subscription> {
    let bytes = &mut bytes;
    let version = bytes.try_get_i16().ok().filter(|version| *version >= 0)?;
    let topics = array(bytes, |bytes| {
        Some(TopicName::from(str::from_utf8(string(bytes)?).ok()?))
    })?;
    user_data(bytes)?;
    let owned = if version >= 1 {
        partitions(bytes, image)?
    } else {
        Partitions::new()
    };
    if version >= 2 {
        let _generation = bytes.try_get_i32().ok()?;
    }
    let rack = if version >= 3 {
        nullable_string(bytes)?
    } else {
        &[]
    };
    Some(Subscription {
        topics: topics.into_iter().collect(),
        owned,
        rack: (!rack.is_empty()).then(|| String::from_utf8_lossy(rack).into_owned()),
    })
}

/// Parses an assignment. No bytes mean no partitions. Partitions of unknown topics are left out.
pub(super) fn parse_assignment(mut bytes: &[u8], image: &Image) -> Option<Assignment> {
    if bytes.is_empty() {
        return Some(Assignment::default());
    }
    bytes.try_get_i16().ok().filter(|version| *version >= 0)?;
    Some(Assignment {
        partitions: partitions(&mut bytes, image)?,
        has_user_data: !user_data(&mut bytes)?.is_empty(),
    })
}

/// Encodes an assignment in the version of the member's subscription. Partitions of deleted topics are left out.
pub(super) fn encode_assignment(
    mut subscription: &[u8],
    partitions: impl Iterator<Item = PartitionId>,
    image: &Image,
) -> Bytes {
    let mut by_name: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for partition in partitions {
        if let Some(topic) = image.topics.get(&partition.topic) {
            by_name.entry(&topic.name).or_default().push(partition.index.0);
        }
    }
    let mut bytes = Vec::new();
    bytes.put_i16(subscription.try_get_i16().unwrap_or(0).min(VERSION_MAX));
    bytes.put_uint(by_name.len() as u64, 4);
    for (name, indexes) in by_name {
        bytes.put_uint(name.len() as u64, 2);
        bytes.put(name.as_bytes());
        bytes.put_uint(indexes.len() as u64, 4);
        indexes.into_iter().for_each(|index| bytes.put_i32(index));
    }
    // There is no user data.
    bytes.put_i32(-1);
    bytes.into()
}

/// Reads an array. Its length does not size an allocation, because each item must consume input.
fn array<'a, T>(bytes: &mut &'a [u8], mut item: impl FnMut(&mut &'a [u8]) -> Option<T>) -> Option<Vec<T>> {
    let count = u32::try_from(bytes.try_get_i32().ok()?).ok()?;
    (0..count).map(|_| item(bytes)).collect()
}

fn string<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(bytes.try_get_i16().ok()?).ok()?;
    bytes.split_off(..length)
}

/// Reads null as the empty string.
fn nullable_string<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(bytes.try_get_i16().ok()?).unwrap_or(0);
    bytes.split_off(..length)
}

/// Reads null as no bytes.
fn user_data<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(bytes.try_get_i32().ok()?).unwrap_or(0);
    bytes.split_off(..length)
}

fn partitions(bytes: &mut &[u8], image: &Image) -> Option<Partitions> {
    let topics = array(bytes, |bytes| {
        Some((string(bytes)?, array(bytes, |bytes| bytes.try_get_i32().ok())?))
    })?;
    let known = topics.into_iter().filter_map(|(name, indexes)| {
        let topic = image.topic_by_name(str::from_utf8(name).ok()?)?.id;
        Some(indexes.into_iter().map(move |index| PartitionId {
            topic,
            index: PartitionIndex(index),
        }))
    });
    Some(known.flatten().collect())
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::*;
    use crate::testing::images::{image, partition};

    #[test]
    fn an_invalid_topic_count_is_rejected() {
        assert_eq!(parse_topics(b"\0\0\x7f\xff\xff\xff\0\x01a"), None);
        assert_eq!(parse_topics(b"\0\0\xff\xff\xff\xff"), None);
    }

    proptest! {
        #[test]
        fn parsing_ignores_trailing_bytes_and_rejects_truncated_input(names in vec("[a-z]{0,9}", 0..5), rest: Vec<u8>) {
            let mut bytes = vec![0, 3];
            bytes.put_uint(names.len() as u64, 4);
            for name in &names {
                bytes.put_uint(name.len() as u64, 2);
                bytes.put(name.as_bytes());
            }
            prop_assert!((0..bytes.len()).all(|end| parse_topics(&bytes[..end]).is_none()));
            bytes.extend(rest);
            prop_assert_eq!(parse_topics(&bytes), Some(names.iter().map(String::as_bytes).collect()));
        }

        #[test]
        fn an_encoded_assignment_parses_unless_it_is_truncated(indexes in btree_set((1..3_u128, 0..9_i32), 0..9)) {
            let image = image(&[("a", 9), ("b", 9)]);
            let partitions: Partitions = indexes.into_iter().map(|(topic, index)| partition(topic, index)).collect();
            let bytes = encode_assignment(&[0, 9], partitions.iter().copied(), &image);
            prop_assert_eq!(&bytes[..2], [0, 3]);
            prop_assert!((1..bytes.len()).all(|end| parse_assignment(&bytes[..end], &image).is_none()));
            prop_assert_eq!(parse_assignment(&bytes, &image), Some(Assignment { partitions, has_user_data: false }));
        }

        #[test]
        fn a_subscription_that_parses_has_the_topics_of_its_prefix(bytes in vec(prop_oneof![9 => Just(0_u8), 3 => 0..4_u8, 1 => any::<u8>()], 0..40)) {
            if let Some(subscription) = parse_subscription(&bytes, &image(&[])) {
                let topics: BTreeSet<_> = parse_topics(&bytes).unwrap().into_iter().collect();
                prop_assert!(subscription.topics.iter().map(|name| name.as_str().as_bytes()).eq(topics));
            }
        }
    }

    #[test]
    fn a_version_3_subscription_has_owned_partitions_and_a_rack() {
        let bytes =
            b"\0\x03\0\0\0\x01\0\x01a\xff\xff\xff\xff\0\0\0\x01\0\x01a\0\0\0\x01\0\0\0\x02\0\0\0\x07\0\x02r1";
        let expected = Subscription {
            topics: ["a".into()].into(),
            owned: [partition(1, 2)].into(),
            rack: Some("r1".to_owned()),
        };
        assert_eq!(parse_subscription(bytes, &image(&[("a", 3)])), Some(expected));
    }
}
