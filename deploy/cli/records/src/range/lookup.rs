//! Finds single records by their offsets.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;
use std::str::FromStr;

use cli_client::offsets::{self, IsolationLevel, PartitionOffsets};
use cli_client::{Cluster, TopicLeaders};
use cli_io::error::CliError;

use super::batches::BatchReader;
use crate::consume::record::ConsumerRecord;

/// The place of a record, written as `TOPIC:PARTITION:OFFSET`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordAddress {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
}

impl RecordAddress {
    /// Parses the three parts.
    pub fn from_parts(topic: &str, partition: &str, offset: &str) -> Option<Self> {
        let address = Self {
            topic: topic.trim().to_owned(),
            partition: partition.trim().parse().ok()?,
            offset: offset.trim().parse().ok()?,
        };
        let is_legal = |ch: char| ch.is_ascii_alphanumeric() || "._-".contains(ch);
        let is_name = !address.topic.is_empty() && address.topic.chars().all(is_legal);
        (is_name && address.partition >= 0 && address.offset >= 0).then_some(address)
    }
}

impl FromStr for RecordAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let address = match Vec::from_iter(text.split(':'))[..] {
            [topic, partition, offset] => Self::from_parts(topic, partition, offset),
            _ => None,
        };
        address.ok_or("expected TOPIC:PARTITION:OFFSET, such as orders:0:17")
    }
}

impl fmt::Display for RecordAddress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}:{}", self.topic, self.partition, self.offset)
    }
}

/// The reason why an offset has no committed record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Missing {
    Deleted,
    PastEnd,
    Compacted,
    Marker,
    Aborted,
    Unstable,
}

impl Missing {
    /// Returns the message for this address.
    pub fn describe(self, address: &RecordAddress) -> String {
        let reason = match self {
            Self::Deleted => "it has been deleted",
            Self::PastEnd => "the partition ends before that offset",
            Self::Compacted => "compaction has removed it",
            Self::Marker => "the offset is a transaction marker",
            Self::Aborted => "its transaction was aborted",
            Self::Unstable => "an open transaction blocks it; `millrace transaction list` shows which",
        };
        format!("there is no record at {address}: {reason}")
    }
}

/// Looks records up, in the offset range that each partition had at its first lookup.
#[derive(Default)]
pub struct RecordLookup {
    topics: BTreeMap<String, (TopicLeaders, BTreeMap<i32, PartitionOffsets>)>,
    /// The rest of the last batch, which often has the next record too.
    decoded: Vec<ConsumerRecord>,
}

impl RecordLookup {
    /// Returns the committed record at exactly this address.
    ///
    /// # Errors
    /// The partition does not exist or cannot be read.
    pub async fn find(
        &mut self,
        cluster: &mut Cluster,
        address: &RecordAddress,
    ) -> Result<Result<ConsumerRecord, Missing>, CliError> {
        if let Some(record) = self.find_decoded(address) {
            return Ok(Ok(record));
        }
        let RecordAddress {
            partition,
            mut offset,
            ..
        } = *address;
        let (topic, known_bounds) = match self.topics.entry(address.topic.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert((cluster.topic(&address.topic).await?, BTreeMap::new())),
        };
        let bounds = match known_bounds.entry(partition) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(offsets::bounds(cluster, topic, partition).await?),
        };
        if offset < bounds.start {
            return Ok(Err(Missing::Deleted));
        } else if bounds.end <= offset {
            return Ok(Err(Missing::PastEnd));
        } else if bounds.readable_end <= offset {
            return Ok(Err(Missing::Unstable));
        }
        let mut batches = BatchReader::new(
            cluster,
            topic,
            partition,
            offset..offset + 1,
            IsolationLevel::ReadCommitted,
        );
        batches.fill().await?;
        match batches.fetched.front() {
            Some((_, true)) => return Ok(Err(Missing::Aborted)),
            Some((batch, _)) if batch.header.attributes.is_control() => return Ok(Err(Missing::Marker)),
            _ => {}
        }
        self.decoded = batches.decode(&mut offset)?;
        Ok(self.find_decoded(address).ok_or(Missing::Compacted))
    }

    fn find_decoded(&self, address: &RecordAddress) -> Option<ConsumerRecord> {
        let key = (&address.topic, address.partition, address.offset);
        let index = self
            .decoded
            .binary_search_by_key(&key, |record| (&record.topic, record.partition, record.offset));
        Some(self.decoded[index.ok()?].clone())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_address_reads_back_unless_a_number_is_negative(topic in "[a-z0-9._-]{1,8}", partition: i32, offset: i64) {
            let address = RecordAddress { topic, partition, offset };
            let parsed = format!(" {address}\r").parse::<RecordAddress>();
            prop_assert_eq!(parsed.as_ref() == Ok(&address), partition >= 0 && offset >= 0);
            prop_assert!((address.to_string() + ":1").parse::<RecordAddress>().is_err());
        }
    }
}
