//! Kafka's consumer protocol: the subscriptions and assignments that group members exchange, and the range assignor.
//! The broker forwards these bytes without reading them.

use std::collections::BTreeMap;

/// Only the fields common to all versions are read and written.
const VERSION: i16 = 0;

/// Encodes a subscription.
pub fn encode_subscription(topics: &[&str]) -> Vec<u8> {
    let mut out = VERSION.to_be_bytes().to_vec();
    put_length(&mut out, topics.len());
    topics.iter().for_each(|topic| put_string(&mut out, topic));
    out.extend((-1_i32).to_be_bytes());
    out
}

/// Decodes the topics of a subscription of any version. Invalid bytes give no topics.
pub fn decode_subscription(bytes: &[u8]) -> Vec<String> {
    let read = || -> Option<Vec<String>> {
        let mut left = Cursor(bytes);
        left.i16()?;
        let count = left.length()?;
        (0..count).map(|_| left.string()).collect()
    };
    read().unwrap_or_default()
}

/// Encodes an assignment.
pub fn encode_assignment(partitions: &BTreeMap<String, Vec<i32>>) -> Vec<u8> {
    let mut out = VERSION.to_be_bytes().to_vec();
    put_length(&mut out, partitions.len());
    for (topic, partitions) in partitions {
        put_string(&mut out, topic);
        put_length(&mut out, partitions.len());
        partitions.iter().for_each(|item| out.extend(item.to_be_bytes()));
    }
    out.extend((-1_i32).to_be_bytes());
    out
}

/// Decodes an assignment of any version. Invalid or empty bytes, as for a member without partitions, give an empty
/// assignment.
pub fn decode_assignment(bytes: &[u8]) -> BTreeMap<String, Vec<i32>> {
    let read = || -> Option<BTreeMap<String, Vec<i32>>> {
        let mut left = Cursor(bytes);
        left.i16()?;
        let count = left.length()?;
        let mut found: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for _ in 0..count {
            let topic = left.string()?;
            let count = left.length()?;
            let partitions: Option<Vec<i32>> = (0..count).map(|_| left.i32()).collect();
            found.entry(topic).or_default().extend(partitions?);
        }
        Some(found)
    };
    read().unwrap_or_default()
}

/// Kafka's range assignor: each subscriber of a topic gets a contiguous range of its partitions, and the first members
/// get one extra if they do not divide evenly.
pub fn range_assign(
    members: &BTreeMap<String, Vec<String>>,
    counts: &BTreeMap<String, i32>,
) -> BTreeMap<String, BTreeMap<String, Vec<i32>>> {
    let mut assignments: BTreeMap<String, BTreeMap<String, Vec<i32>>> = members
        .keys()
        .map(|member| (member.clone(), BTreeMap::new()))
        .collect();
    for (topic, count) in counts {
        let subscribers: Vec<&String> = members
            .iter()
            .filter(|(_, topics)| topics.contains(topic))
            .map(|(member, _)| member)
            .collect();
        let Ok(member_count @ 1..) = i32::try_from(subscribers.len()) else {
            continue;
        };
        let per_member = count / member_count;
        let extra = count % member_count;
        let mut next = 0;
        for (index, member) in (0_i32..).zip(subscribers) {
            let end = next + per_member + i32::from(index < extra);
            if let Some(assignment) = assignments.get_mut(member)
                && next < end
            {
                assignment.insert(topic.clone(), (next..end).collect());
            }
            next = end;
        }
    }
    assignments
}

fn put_length(out: &mut Vec<u8>, length: usize) {
    let length = i32::try_from(length).expect("the length must fit in an i32");
    out.extend(length.to_be_bytes());
}

fn put_string(out: &mut Vec<u8>, text: &str) {
    let length = i16::try_from(text.len())
        .expect("the length must fit in an i16, because a topic name has at most 249 characters");
    out.extend(length.to_be_bytes());
    out.extend(text.as_bytes());
}

/// A bounds-checked reader over a byte slice.
struct Cursor<'a>(&'a [u8]);

impl Cursor<'_> {
    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (taken, left) = self.0.split_first_chunk::<N>()?;
        self.0 = left;
        Some(*taken)
    }

    fn i16(&mut self) -> Option<i16> {
        self.take().map(i16::from_be_bytes)
    }

    fn i32(&mut self) -> Option<i32> {
        self.take().map(i32::from_be_bytes)
    }

    /// Reads a count, which must not exceed the remaining bytes.
    fn length(&mut self) -> Option<usize> {
        let count = usize::try_from(self.i32()?).ok()?;
        (count <= self.0.len()).then_some(count)
    }

    fn string(&mut self) -> Option<String> {
        let size = usize::try_from(self.i16()?).ok()?;
        let (taken, left) = self.0.split_at_checked(size)?;
        self.0 = left;
        String::from_utf8(taken.to_vec()).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subscriptions_and_assignments_read_back_as_written() {
        assert_eq!(decode_subscription(&encode_subscription(&["a", "b"])), ["a", "b"]);
        let partitions = BTreeMap::from([("a".to_owned(), vec![0, 2]), ("b".to_owned(), vec![])]);
        assert_eq!(decode_assignment(&encode_assignment(&partitions)), partitions);
    }

    #[test]
    fn subscription_matches_the_kafka_consumer_encoding() {
        let golden = [0, 0, 0, 0, 0, 1, 0, 1, b'a', 0xff, 0xff, 0xff, 0xff];
        assert_eq!(encode_subscription(&["a"]), golden);
    }

    #[test]
    fn truncated_bytes_decode_as_empty() {
        assert_eq!(
            decode_subscription(&[0, 0, 0x7f, 0xff, 0xff, 0xff]),
            Vec::<String>::new()
        );
        assert_eq!(decode_assignment(&[]), BTreeMap::new());
        assert_eq!(
            decode_assignment(&[0, 0, 0, 0, 0, 1, 0, 9, b'a']),
            BTreeMap::new()
        );
    }

    #[test]
    fn range_assignor_gives_the_remainder_to_the_first_members() {
        let wants = |topics: &[&str]| topics.iter().map(|topic| (*topic).to_owned()).collect::<Vec<_>>();
        let members = BTreeMap::from([
            ("m1".to_owned(), wants(&["a", "b"])),
            ("m2".to_owned(), wants(&["a"])),
            ("m3".to_owned(), wants(&["a"])),
        ]);
        let counts = BTreeMap::from([("a".to_owned(), 7), ("b".to_owned(), 2)]);
        let assignments = range_assign(&members, &counts);
        assert_eq!(
            assignments["m1"],
            BTreeMap::from([("a".to_owned(), vec![0, 1, 2]), ("b".to_owned(), vec![0, 1])])
        );
        assert_eq!(assignments["m2"]["a"], [3, 4]);
        assert_eq!(assignments["m3"]["a"], [5, 6]);
    }

    #[test]
    fn surplus_members_get_no_partitions() {
        let members: BTreeMap<_, _> = (0..3).map(|n| (format!("m{n}"), vec!["a".to_owned()])).collect();
        let assignments = range_assign(&members, &BTreeMap::from([("a".to_owned(), 1)]));
        assert_eq!((assignments["m0"]["a"].len(), assignments["m2"].len()), (1, 0));
    }
}
