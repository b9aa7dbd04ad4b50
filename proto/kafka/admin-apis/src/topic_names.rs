//! Topic name validation, and the names of internal topics.
//!
//! This module must not know whether a topic exists.

use metadata::tiering::INTERNAL_TOPICS;

/// Longest topic name in bytes.
const NAME_BYTES_MAX: usize = 249;

/// Returns true for an internal topic.
pub fn is_internal(name: &str) -> bool {
    INTERNAL_TOPICS.contains(&name)
}

/// Returns true for a valid topic name.
pub fn is_valid(name: &str) -> bool {
    let legal = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    !name.is_empty() && name.len() <= NAME_BYTES_MAX && name != "." && name != ".." && name.bytes().all(legal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_names_are_what_kafka_allows() {
        for good in ["a", "a.b_c-D9", &"x".repeat(249), "..."] {
            assert!(is_valid(good), "{good}");
        }
        for bad in [
            "",
            ".",
            "..",
            "a b",
            "a/b",
            "zoë",
            &"x".repeat(250),
            "a:b",
            "a\0b",
            "a,b",
        ] {
            assert!(!is_valid(bad), "{bad}");
        }
    }
}
