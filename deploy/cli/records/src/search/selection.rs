//! Chooses the records of a page from several partitions, in the order of their timestamps. Does no I/O.
//!
//! The partitions are read independently, so a record that was chosen may be displaced later. Its partition then
//! continues from that record on the next page.
//!
//! Fetch reads only forward, so the newest records are found through windows of offsets that move backward.

use std::collections::BTreeMap;
use std::ops::Range;

use super::query::{SCANNED_BYTES_MAX, SCANNED_RECORDS_MAX, ScanMode};

/// Windows grow until they have about this size.
const WINDOW_BYTES: u64 = 1 << 20;
const WINDOW_GROWTH: u64 = 4;
/// Limits the sum of all partitions' first windows.
const FIRST_WINDOWS_OFFSETS: usize = 4000;

/// The round of a tail, the cursor's time, the partition and the offset.
pub type SortKey = (u64, i64, i32, i64);

/// The progress in one partition.
#[derive(Clone, Debug)]
pub struct Cursor<R> {
    /// The offsets that this page may show. A tail has no end.
    pub range: Range<i64>,
    /// The next offset to read.
    pub position: i64,
    /// The offsets that are being read. Going backward, the next page has those before its end.
    window: Range<i64>,
    window_records: u64,
    window_bytes: u64,
    /// The last matches of a backward window. They get onto the page once it is known that no newer one follows.
    window_matches: BTreeMap<SortKey, R>,
    /// True if no further record can get onto the page.
    is_stopped: bool,
    /// The largest timestamp so far in the window. Unlike the timestamps, it keeps the order of the offsets.
    time_ms: i64,
    /// The smallest time of all windows.
    oldest_ms: i64,
    /// The smallest time of the finished windows. No record before them counts as newer.
    ceiling_ms: i64,
    pub finished_windows: u64,
}

impl<R> Cursor<R> {
    /// Returns true if the partition has more to read in its window.
    pub fn is_open(&self) -> bool {
        !self.is_stopped && self.position < self.window.end
    }

    /// Returns the number of offsets that this page may still read.
    pub fn unread(&self) -> i64 {
        if self.is_stopped {
            0
        } else {
            (self.window.end - self.position) + (self.window.start - self.range.start)
        }
    }

    /// Moves past offsets that have no record.
    pub fn skip_to(&mut self, offset: i64) {
        if !self.is_stopped {
            self.position = self.position.max(offset).min(self.window.end);
        }
    }

    fn open_window(&mut self, end: i64, length: u64) {
        self.position = end.saturating_sub_unsigned(length.max(1)).max(self.range.start);
        self.window = self.position..end;
        self.window_records = 0;
        self.window_bytes = 0;
        self.window_matches.clear();
        self.time_ms = i64::MIN;
        self.oldest_ms = self.ceiling_ms;
    }
}

/// The chosen records, and the progress of the scan.
#[derive(Debug)]
pub struct Selection<R> {
    pub cursors: BTreeMap<i32, Cursor<R>>,
    pub scanned_records: u64,
    pub scanned_bytes: u64,
    /// A tail counts its fetches here, so that new records come first whatever their timestamps.
    pub round: u64,
    records: BTreeMap<SortKey, R>,
    mode: ScanMode,
    count: usize,
}

impl<R> Selection<R> {
    /// Starts a selection of `count` records.
    pub fn new(mode: ScanMode, count: usize) -> Self {
        Self {
            cursors: BTreeMap::new(),
            scanned_records: 0,
            scanned_bytes: 0,
            round: 0,
            records: BTreeMap::new(),
            mode,
            count,
        }
    }

    /// Adds one of `partition_count` partitions.
    pub fn add_partition(&mut self, partition: i32, range: Range<i64>, partition_count: usize) {
        let mut cursor = Cursor {
            position: range.start,
            window: range.clone(),
            range,
            window_records: 0,
            window_bytes: 0,
            window_matches: BTreeMap::new(),
            is_stopped: false,
            time_ms: i64::MIN,
            oldest_ms: i64::MAX,
            ceiling_ms: i64::MAX,
            finished_windows: 0,
        };
        if self.mode == ScanMode::Newest {
            // Transaction markers take up offsets too.
            let length = (2 * self.count).min(FIRST_WINDOWS_OFFSETS / partition_count);
            cursor.open_window(cursor.range.end, length as u64);
        }
        self.cursors.insert(partition, cursor);
    }

    /// Returns the chosen records in the order of the page.
    pub fn records(&self) -> Vec<&R> {
        match self.mode {
            ScanMode::From(_) => self.records.values().collect(),
            ScanMode::Newest | ScanMode::Tail => self.records.values().rev().collect(),
        }
    }

    /// Returns the number of offsets that are done, and of all.
    pub fn progress(&self) -> (i64, i64) {
        let cursors = self.cursors.values();
        let total: i64 = cursors
            .clone()
            .map(|cursor| cursor.range.end - cursor.range.start)
            .sum();
        (total - cursors.map(Cursor::unread).sum::<i64>(), total)
    }

    /// Returns the offsets of a partition that are left for the next pages.
    pub fn remaining(&self, cursor: &Cursor<R>) -> Range<i64> {
        if self.mode == ScanMode::Newest {
            cursor.range.start..cursor.window.end
        } else {
            cursor.position..cursor.range.end
        }
    }

    /// Returns true if the scan has read as much as it may, and the next page would not be the same.
    pub fn is_at_limit(&self) -> bool {
        self.mode != ScanMode::Tail
            && (self.scanned_records >= SCANNED_RECORDS_MAX || self.scanned_bytes >= SCANNED_BYTES_MAX)
            && self
                .cursors
                .values()
                .any(|cursor| self.remaining(cursor) != cursor.range)
    }

    /// Moves a cursor past a record of `size` bytes. Returns `None` if the record is not part of the window.
    pub fn advance(&mut self, partition: i32, offset: i64, timestamp: i64, size: usize) -> Option<SortKey> {
        let cursor = self.cursors.get_mut(&partition)?;
        if cursor.is_stopped || offset < cursor.position || cursor.window.end <= offset {
            return None;
        }
        cursor.time_ms = cursor.time_ms.max(timestamp).min(cursor.ceiling_ms);
        cursor.oldest_ms = cursor.oldest_ms.min(cursor.time_ms);
        let key = (self.round, cursor.time_ms, partition, offset);
        let is_full = matches!(self.mode, ScanMode::From(_)) && self.records.len() == self.count;
        if is_full && self.records.last_key_value().is_some_and(|(last, _)| *last < key) {
            cursor.is_stopped = true;
            return None;
        }
        cursor.position = offset + 1;
        cursor.window_records += 1;
        cursor.window_bytes += size as u64;
        self.scanned_records += 1;
        self.scanned_bytes += size as u64;
        Some(key)
    }

    /// Offers a matching record for the page.
    pub fn offer(&mut self, key: SortKey, record: R) {
        if self.mode != ScanMode::Newest {
            self.insert(key, record);
        } else if let Some(cursor) = self.cursors.get_mut(&key.2) {
            cursor.window_matches.insert(key, record);
            // One more than fits onto the page, because the next page starts at that one.
            if self.count + 1 < cursor.window_matches.len() {
                cursor.window_matches.pop_first();
            }
        }
    }

    fn insert(&mut self, key: SortKey, record: R) {
        self.records.insert(key, record);
        if self.records.len() <= self.count {
            return;
        }
        let is_forward = matches!(self.mode, ScanMode::From(_));
        let displaced = if is_forward {
            self.records.pop_last()
        } else {
            self.records.pop_first()
        };
        if self.mode != ScanMode::Tail
            && let Some(((.., partition, offset), _)) = displaced
            && let Some(cursor) = self.cursors.get_mut(&partition)
        {
            cursor.is_stopped = true;
            if is_forward {
                cursor.position = offset;
            } else {
                cursor.window.end = cursor.window.end.max(offset + 1);
            }
        }
    }

    /// Moves a backward window if it is finished or too large. Must be called after each fetch of the partition.
    pub fn move_window(&mut self, partition: i32) {
        let Some(cursor) = self.cursors.get_mut(&partition) else {
            return;
        };
        if self.mode != ScanMode::Newest || cursor.is_stopped {
            return;
        }
        let Range { start, end } = cursor.window;
        if cursor.is_open() {
            // The records here are larger or denser than those after them, so the newest ones are still far away.
            if cursor.window_bytes > WINDOW_GROWTH * WINDOW_BYTES {
                let length = (cursor.window_records / WINDOW_GROWTH).min(end.abs_diff(cursor.position));
                cursor.open_window(end, length);
            }
            return;
        }
        let matches = std::mem::take(&mut cursor.window_matches);
        let length = end.abs_diff(start).saturating_mul(WINDOW_BYTES)
            / cursor.window_bytes.max(WINDOW_BYTES / WINDOW_GROWTH);
        cursor.ceiling_ms = cursor.oldest_ms;
        cursor.finished_windows += 1;
        cursor.open_window(start, length);
        for (key, record) in matches {
            self.insert(key, record);
        }
        self.stop_if_too_old(partition);
    }

    fn stop_if_too_old(&mut self, partition: i32) {
        if self.records.len() == self.count
            && let Some((oldest, _)) = self.records.first_key_value()
            && let Some(cursor) = self.cursors.get_mut(&partition)
        {
            cursor.is_stopped |= (self.round, cursor.ceiling_ms, partition, cursor.window.end) <= *oldest;
        }
    }
}

#[cfg(test)]
mod tests {
    use cli_client::offsets::OffsetSpec;
    use proptest::prelude::*;

    use super::*;

    /// The timestamp and the size of the record at each offset, and whether it matches.
    type Log = BTreeMap<i64, (i64, usize, bool)>;

    const FORWARD: ScanMode = ScanMode::From(OffsetSpec::Earliest);

    /// Returns up to three records, as a broker would.
    fn fetch(selection: &mut Selection<(i32, i64)>, partition: i32, log: &Log) {
        let mut records = log.range(selection.cursors[&partition].position..);
        for (offset, (timestamp, size, is_match)) in records.by_ref().take(3) {
            if let Some(key) = selection.advance(partition, *offset, *timestamp, *size)
                && *is_match
            {
                selection.offer(key, (partition, *offset));
            }
        }
        let next = records.next().map_or(i64::MAX, |(offset, _)| *offset);
        selection.cursors.get_mut(&partition).unwrap().skip_to(next);
        selection.move_window(partition);
    }

    fn read_pages(logs: &[Log], mode: ScanMode, count: usize) -> Vec<Vec<(i32, i64)>> {
        let mut ranges = vec![0..1000; logs.len()];
        let mut pages = Vec::new();
        while ranges.iter().any(|range| !range.is_empty()) {
            let mut selection = Selection::new(mode, count);
            for (partition, range) in (0..).zip(&ranges) {
                selection.add_partition(partition, range.clone(), logs.len());
            }
            while !selection.is_at_limit() && selection.cursors.values().any(Cursor::is_open) {
                for (partition, log) in (0..).zip(logs) {
                    fetch(&mut selection, partition, log);
                }
            }
            let remaining = Vec::from_iter(
                selection
                    .cursors
                    .values()
                    .map(|cursor| selection.remaining(cursor)),
            );
            assert_ne!(ranges, remaining, "every page makes progress");
            ranges = remaining;
            pages.push(selection.records().into_iter().copied().collect());
        }
        pages
    }

    #[test]
    fn partitions_are_merged_by_timestamp_across_gaps() {
        let log = |offsets: [i64; 3]| Log::from(offsets.map(|offset| (offset, (offset, 1, true))));
        let logs = [log([1, 30, 999]), log([2, 20, 500])];
        assert_eq!(read_pages(&logs, FORWARD, 3)[0], [(0, 1), (1, 2), (1, 20)]);
        assert_eq!(
            read_pages(&logs, ScanMode::Newest, 3)[..2],
            [[(0, 999), (1, 500), (0, 30)], [(1, 20), (1, 2), (0, 1)]]
        );
    }

    fn any_log() -> impl Strategy<Value = Log> {
        let size = prop_oneof![4 => Just(10), 1 => 0_usize..32 << 20];
        prop::collection::btree_map(
            prop_oneof![0_i64..1000, 980_i64..1000],
            (0_i64..20, size, any::<bool>()),
            0..40,
        )
    }

    proptest! {
        #[test]
        fn consecutive_pages_show_every_match_once_and_in_offset_order(
            logs in prop::collection::vec(any_log(), 1..5),
            count in 1_usize..20,
        ) {
            let mut matches = Vec::new();
            for (partition, log) in (0..).zip(&logs) {
                matches.extend(log.iter().filter(|(_, record)| record.2).map(|(offset, _)| (partition, *offset)));
            }
            let forward = read_pages(&logs, FORWARD, count).concat();
            let mut backward = read_pages(&logs, ScanMode::Newest, count).concat();
            backward.reverse();
            for mut shown in [forward, backward] {
                shown.sort_by_key(|(partition, _)| *partition);
                prop_assert_eq!(&shown, &matches);
            }
        }
    }
}
