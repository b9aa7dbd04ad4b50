//! Counts the sizes and the keys of any number of records in bounded memory. Does no I/O.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher as _, RandomState};

use serde::Serialize;

use super::payload::Payload;
use super::query::{binary_number, is_key};
use super::record::{ScannedRecord, TransactionState};

/// The keys that are counted at once. Up to this many different keys, the counts are exact.
const KEYS_MAX: usize = 20_000;
const KEY_PREVIEW_CHARS: usize = 100;
/// Sizes keep this many leading bits, so a percentile is at most 0.2 % too large.
const SIZE_BITS: u32 = 10;

/// The counts so far.
#[derive(Debug, Default)]
pub struct Summary {
    totals: Totals,
    /// The number of records of each rounded size.
    sizes: BTreeMap<u64, u64>,
    largest: Option<LargestRecord>,
    partitions: BTreeMap<i32, PartitionTotals>,
    /// The counters of the Misra-Gries algorithm, by the hash of the key.
    keys: HashMap<u64, KeyCount>,
    hasher: RandomState,
}

/// The sums over all records.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Totals {
    pub records: u64,
    /// The uncompressed keys, values and headers.
    pub bytes: u64,
    pub without_key: u64,
    pub tombstones: u64,
    /// The transactional records behind an open transaction. They are in no other count.
    pub pending: u64,
    pub first_timestamp: Option<i64>,
    pub last_timestamp: Option<i64>,
    /// A key may have up to this many records more than its count.
    pub key_count_error: u64,
}

/// The sums over one partition.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct PartitionTotals {
    pub partition: i32,
    pub records: u64,
    pub bytes: u64,
}

/// The place of the largest record.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct LargestRecord {
    pub bytes: u64,
    pub partition: i32,
    pub offset: i64,
}

/// How often a key occurs.
#[derive(Clone, Debug, Serialize)]
pub struct KeyCount {
    /// The start of the key, as text, as a number or in hex.
    pub key: String,
    pub records: u64,
    /// The partition of its last record.
    pub partition: i32,
    /// True if a search for `key` finds these records.
    #[serde(skip)]
    pub is_searchable: bool,
}

/// The result of a summary.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    #[serde(flatten)]
    pub totals: Totals,
    /// The size in bytes for `p50`, `p90` and `p99`.
    pub sizes: BTreeMap<&'static str, u64>,
    pub largest: Option<LargestRecord>,
    pub partitions: Vec<PartitionTotals>,
    /// The most frequent first.
    pub keys: Vec<KeyCount>,
}

impl Summary {
    /// Counts a record, unless it belongs to a transaction that is aborted or open.
    pub(super) fn add(&mut self, record: &ScannedRecord<'_>) {
        if !record.is_committed() {
            self.totals.pending += u64::from(record.transaction == Some(TransactionState::Pending));
            return;
        }
        let raw = record.raw;
        let length = |part: Option<&[u8]>| part.map_or(0, <[u8]>::len);
        let headers: usize = raw
            .headers
            .map(|header| header.key.len() + length(header.value))
            .sum();
        let bytes = (length(raw.key) + length(raw.value) + headers) as u64;
        let totals = &mut self.totals;
        totals.records += 1;
        totals.bytes += bytes;
        totals.without_key += u64::from(raw.key.is_none());
        totals.tombstones += u64::from(raw.value.is_none());
        totals.first_timestamp = Some(record.timestamp.min(totals.first_timestamp.unwrap_or(i64::MAX)));
        totals.last_timestamp = totals.last_timestamp.max(Some(record.timestamp));
        *self.sizes.entry(round_up(bytes)).or_default() += 1;
        if self.largest.is_none_or(|largest| largest.bytes < bytes) {
            self.largest = Some(LargestRecord {
                bytes,
                partition: record.partition,
                offset: record.offset,
            });
        }
        let partition = self.partitions.entry(record.partition).or_default();
        partition.partition = record.partition;
        partition.records += 1;
        partition.bytes += bytes;
        if let Some(key) = record.decoded().key {
            self.add_key(key, record.partition);
        }
    }

    fn add_key(&mut self, key: &[u8], partition: i32) {
        let hash = self.hasher.hash_one(key);
        if let Some(count) = self.keys.get_mut(&hash) {
            count.records += 1;
            count.partition = partition;
        } else if self.keys.len() < KEYS_MAX {
            let shown = preview(key);
            let count = KeyCount {
                is_searchable: !shown.is_empty() && is_key(key, &shown),
                key: shown,
                records: 1,
                partition,
            };
            self.keys.insert(hash, count);
        } else {
            self.totals.key_count_error += 1;
            self.keys.retain(|_, count| {
                count.records -= 1;
                count.records > 0
            });
        }
    }

    /// Returns the result with at most this many keys. It omits those whose counts are smaller than their error.
    pub fn report(&self, keys_max: usize) -> Report {
        let mut keys = Vec::from_iter(self.keys.values());
        keys.retain(|count| count.records > self.totals.key_count_error);
        keys.sort_by_key(|count| (Reverse(count.records), &count.key));
        let percentiles = [("p50", 50), ("p90", 90), ("p99", 99)].into_iter();
        Report {
            totals: self.totals.clone(),
            sizes: percentiles
                .filter_map(|(name, percent)| Some((name, self.percentile(percent)?)))
                .collect(),
            largest: self.largest,
            partitions: self.partitions.values().copied().collect(),
            keys: keys.into_iter().take(keys_max).cloned().collect(),
        }
    }

    fn percentile(&self, percent: u64) -> Option<u64> {
        let rank = (self.totals.records * percent).div_ceil(100);
        let mut seen = 0;
        for (size, count) in &self.sizes {
            seen += count;
            if seen >= rank {
                return Some(self.largest?.bytes.min(*size));
            }
        }
        None
    }
}

impl Report {
    /// Returns a number of records as a percentage of all.
    pub fn share(&self, records: u64) -> String {
        format!(
            "{:.1} %",
            records as f64 * 100.0 / self.totals.records.max(1) as f64
        )
    }

    /// Says what the list of keys cannot show.
    pub fn key_note(&self) -> Option<String> {
        match self.totals.key_count_error {
            0 => None,
            _ if self.keys.is_empty() => {
                Some("there are many different keys, and none stands out".to_owned())
            }
            error => Some(format!(
                "there are many different keys, so a count may be too low by {error}"
            )),
        }
    }
}

fn round_up(size: u64) -> u64 {
    let dropped_bits = (u64::BITS - size.leading_zeros()).saturating_sub(SIZE_BITS);
    size.next_multiple_of(1 << dropped_bits)
}

fn preview(key: &[u8]) -> String {
    match binary_number(key) {
        Some(number) => number.to_string(),
        None => Payload::new(Some(key), 8 * KEY_PREVIEW_CHARS).preview(KEY_PREVIEW_CHARS),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hot_key_is_found_among_any_number_of_others() {
        let mut summary = Summary::default();
        for number in 0..200_000 {
            summary.add_key(format!("user-{number}").as_bytes(), 0);
            if number % 100 == 0 {
                summary.add_key(&7_i64.to_be_bytes(), 3);
            }
            assert!(summary.keys.len() <= KEYS_MAX);
        }
        let report = summary.report(10);
        let [hot] = &report.keys[..] else {
            panic!("{:?}", report.keys);
        };
        assert_eq!((hot.key.as_str(), hot.partition), ("7", 3));
        assert!((hot.records..=hot.records + report.totals.key_count_error).contains(&2000));
    }

    proptest::proptest! {
        #[test]
        fn a_size_is_rounded_up_by_little(size in 0..1_u64 << 40) {
            proptest::prop_assert!((size..=size + size / 500).contains(&round_up(size)));
        }
    }
}
