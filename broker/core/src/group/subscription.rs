//! Parses the topics that a group subscribes to from its members' metadata (G-26).

use std::collections::BTreeSet;

use bytes::Buf as _;

use super::classic::ClassicGroup;

/// The only protocol type whose member metadata can be parsed.
pub(super) const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

/// Returns the subscribed topic names, or `None` if they are unknown and any topic may be subscribed.
pub(super) fn subscribed_topics(group: &ClassicGroup) -> Option<BTreeSet<&[u8]>> {
    let mut all = BTreeSet::new();
    for member in group.members.values() {
        // A member that waits for the next generation may not support the current protocol.
        let selected = group.protocol.as_ref()?;
        let protocol = member
            .protocols
            .iter()
            .find(|protocol| protocol.name == *selected)?;
        all.extend(parse_topics(&protocol.metadata)?);
    }
    Some(all)
}

/// Parses the topic list, with which every subscription version starts.
fn parse_topics(mut bytes: &[u8]) -> Option<Vec<&[u8]>> {
    let _version = bytes.try_get_i16().ok()?;
    let count = u32::try_from(bytes.try_get_i32().ok()?).ok()?;
    let name = |_| {
        let length = usize::try_from(bytes.try_get_i16().ok()?).ok()?;
        bytes.split_off(..length)
    };
    (0..count).map(name).collect()
}

#[cfg(test)]
mod tests {
    use bytes::BufMut as _;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::parse_topics;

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
    }
}
