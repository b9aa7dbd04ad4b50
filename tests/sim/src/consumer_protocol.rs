//! Kafka's embedded consumer protocol, version 1: the subscriptions and assignments of classic members.
//!
//! This module must not share code with the coordinator's parser, which it checks.

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf as _, BufMut as _, Bytes};

/// The first version with owned partitions.
const VERSION: i16 = 1;
/// The length that encodes null.
const NO_USER_DATA: i32 = -1;

/// Partitions by topic name and index. The classic protocol has no topic IDs.
pub type NamedPartitions = BTreeSet<(String, i32)>;

/// The metadata of a classic member's JoinGroup request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    pub topics: Vec<String>,
    /// The partitions that a cooperative member keeps while it rejoins.
    pub owned: NamedPartitions,
}

impl Subscription {
    /// Encodes the subscription.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut bytes = Vec::new();
        bytes.put_i16(VERSION);
        bytes.put_uint(self.topics.len() as u64, 4);
        self.topics.iter().for_each(|topic| put_string(&mut bytes, topic));
        bytes.put_i32(NO_USER_DATA);
        put_partitions(&mut bytes, &self.owned);
        bytes.into()
    }

    /// Decodes a subscription.
    ///
    /// # Panics
    /// If the coordinator has changed the bytes of a member.
    #[must_use]
    pub fn decode(mut bytes: &[u8]) -> Self {
        assert_eq!(bytes.get_i16(), VERSION, "members write one version");
        let topics = (0..bytes.get_i32()).map(|_| get_string(&mut bytes)).collect();
        assert_eq!(bytes.get_i32(), NO_USER_DATA, "members write no user data");
        let owned = get_partitions(&mut bytes);
        Self { topics, owned }
    }
}

/// Encodes an assignment.
#[must_use]
pub fn encode_assignment(partitions: &NamedPartitions) -> Bytes {
    let mut bytes = Vec::new();
    bytes.put_i16(VERSION);
    put_partitions(&mut bytes, partitions);
    bytes.put_i32(NO_USER_DATA);
    bytes.into()
}

/// Decodes an assignment. No bytes mean no partitions.
///
/// # Panics
/// If the assignment is malformed.
#[must_use]
pub fn decode_assignment(mut bytes: &[u8]) -> NamedPartitions {
    if bytes.is_empty() {
        return NamedPartitions::new();
    }
    assert_eq!(
        bytes.get_i16(),
        VERSION,
        "an assignment has the version of the subscription"
    );
    get_partitions(&mut bytes)
}

fn put_string(bytes: &mut Vec<u8>, text: &str) {
    bytes.put_uint(text.len() as u64, 2);
    bytes.put(text.as_bytes());
}

fn get_string(bytes: &mut &[u8]) -> String {
    let length = bytes.get_u16().into();
    String::from_utf8_lossy(&bytes.copy_to_bytes(length)).into_owned()
}

fn put_partitions(bytes: &mut Vec<u8>, partitions: &NamedPartitions) {
    let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for (topic, index) in partitions {
        by_topic.entry(topic).or_default().push(*index);
    }
    bytes.put_uint(by_topic.len() as u64, 4);
    for (topic, indexes) in by_topic {
        put_string(bytes, topic);
        bytes.put_uint(indexes.len() as u64, 4);
        indexes.into_iter().for_each(|index| bytes.put_i32(index));
    }
}

fn get_partitions(bytes: &mut &[u8]) -> NamedPartitions {
    let mut partitions = NamedPartitions::new();
    for _ in 0..bytes.get_i32() {
        let topic = get_string(bytes);
        partitions.extend((0..bytes.get_i32()).map(|_| (topic.clone(), bytes.get_i32())));
    }
    partitions
}
