//! The parser for `coordinator.load.skip.offsets`, the damaged records that an operator has discarded.

use std::ops::RangeInclusive;

use ids::Offset;

use crate::error::{ConfigError, ConfigErrorKind};
use crate::typed_key::keys;

/// The offsets at which coordinators load a partition although its records are damaged.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SkipOffsets(Vec<(String, RangeInclusive<Offset>)>);

impl SkipOffsets {
    /// The configuration key.
    pub const KEY: &str = keys::COORDINATOR_LOAD_SKIP_OFFSETS.name;

    /// Parses a list such as `__consumer_offsets-7:120,__transaction_state-3:40-45`.
    ///
    /// # Errors
    /// An entry is malformed.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
        let parsed = entries.map(parse_entry).collect::<Option<_>>();
        parsed.map(Self).ok_or_else(|| {
            let allowed = "must be PARTITION:OFFSET or PARTITION:FIRST-LAST entries of internal topics, such as \
                 __consumer_offsets-7:120";
            ConfigError::new(Self::KEY, Some(text), ConfigErrorKind::OutOfRange, allowed)
        })
    }

    /// Returns the offsets of one partition, which is named as TOPIC-NUMBER.
    #[must_use]
    pub fn of_partition(&self, partition: &str) -> Vec<RangeInclusive<Offset>> {
        let matching = self.0.iter().filter(|(name, _)| name == partition);
        matching.map(|(_, offsets)| offsets.clone()).collect()
    }
}

fn parse_entry(entry: &str) -> Option<(String, RangeInclusive<Offset>)> {
    let (partition, offsets) = entry.split_once(':')?;
    let (topic, index) = partition.trim().rsplit_once('-')?;
    let index: u16 = index.parse().ok()?;
    let (first, last) = offsets.split_once('-').unwrap_or((offsets, offsets));
    let offset = |text: &str| text.trim().parse().ok().map(Offset);
    let offsets = offset(first)?..=offset(last)?;
    let is_internal = ["__consumer_offsets", "__transaction_state", "__share_group_state"].contains(&topic);
    (is_internal && !offsets.is_empty()).then(|| (format!("{topic}-{index}"), offsets))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn malformed_entries_are_rejected() {
        for text in [
            "orders-0:1",
            "__consumer_offsets:1",
            "__consumer_offsets-0",
            "__consumer_offsets-0:5-4",
        ] {
            assert!(SkipOffsets::parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn each_partition_gets_its_own_offsets(first in 0..i64::MAX / 2, length in 0..i64::MAX / 2, space in " {0,2}") {
            let last = first + length;
            let text = format!("__consumer_offsets-1:{space}{first},{space}__consumer_offsets-11:{first}{space}-{last},");

            let parsed = SkipOffsets::parse(&text).unwrap();

            prop_assert_eq!(parsed.of_partition("__consumer_offsets-1"), [Offset(first)..=Offset(first)]);
            prop_assert_eq!(parsed.of_partition("__consumer_offsets-11"), [Offset(first)..=Offset(last)]);
        }
    }
}
