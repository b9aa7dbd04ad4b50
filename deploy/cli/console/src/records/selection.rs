//! Chooses the records of a page from the batches of several partitions, in the order of their timestamps. Does no I/O.
//!
//! The partitions are read independently, so a record that was chosen may be displaced later. Its partition then
//! continues from that record on the next page.

use std::collections::BTreeMap;

use cli_records::consume::record::record_timestamp;
use cli_records::schema_cache::SchemaCache;
use schema_formats::framing::{Framed, RecordPart, SchemaId};
use wire::batch::{Batch, BatchError, Record};

use super::payload::Payload;
use super::query::{RecordFilter, RecordQuery, SCANNED_BYTES_MAX, SCANNED_RECORDS_MAX, ScanMode};

/// The bytes that a page keeps of its records' values. A page with one record shows the most of it.
const PAGE_BYTES: usize = 1 << 20;
const HEADERS_MAX: usize = 32;
/// Limits the memory for a compressed record.
const RECORD_BYTES_MAX: usize = 32 << 20;

/// The state of a record's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionState {
    Committed,
    Aborted,
    /// The record is at or after the last stable offset, so the leader does not report its outcome yet.
    Pending,
}

/// A record on a page.
#[derive(Clone, Debug)]
pub struct SelectedRecord {
    pub partition: i32,
    pub offset: i64,
    pub timestamp: i64,
    pub key: Payload,
    pub value: Payload,
    pub headers: Vec<(Payload, Payload)>,
    pub header_count: usize,
    /// `None` if the record is not transactional.
    pub transaction: Option<TransactionState>,
}

/// The progress in one partition.
#[derive(Clone, Debug, Default)]
pub struct Cursor {
    pub start: i64,
    /// The next offset to read.
    pub position: i64,
    /// The high watermark when the scan began. A tail has no end.
    pub end: i64,
    /// True if no later record can get onto the page.
    pub is_stopped: bool,
    /// The largest timestamp so far. Unlike the timestamps, it keeps the order of the offsets.
    time_ms: i64,
}

impl Cursor {
    /// Creates a cursor for `start..end`.
    pub fn new(start: i64, end: i64) -> Self {
        Self {
            start,
            position: start,
            end,
            ..Self::default()
        }
    }

    /// Returns true if the partition has more to read.
    pub fn is_open(&self) -> bool {
        !self.is_stopped && self.position < self.end
    }
}

/// The round of a tail, the cursor's time, the partition and the offset.
type SortKey = (u64, i64, i32, i64);

/// The chosen records, and the progress of the scan.
#[derive(Debug)]
pub struct Selection {
    pub cursors: BTreeMap<i32, Cursor>,
    pub scanned_records: u64,
    pub scanned_bytes: u64,
    /// A tail counts its fetches here, so that new records come first whatever their timestamps.
    pub round: u64,
    pub schemas: SchemaCache,
    records: BTreeMap<SortKey, SelectedRecord>,
    mode: ScanMode,
    filter: RecordFilter,
    count: usize,
}

impl Selection {
    /// Starts a selection.
    pub fn new(query: &RecordQuery, cursors: BTreeMap<i32, Cursor>) -> Self {
        Self {
            cursors,
            scanned_records: 0,
            scanned_bytes: 0,
            round: 0,
            schemas: SchemaCache::default(),
            records: BTreeMap::new(),
            mode: query.mode,
            filter: query.filter.clone(),
            count: query.count,
        }
    }

    /// Returns the chosen records in the order of the page.
    pub fn records(&self) -> Vec<&SelectedRecord> {
        match self.mode {
            ScanMode::From(_) => self.records.values().collect(),
            ScanMode::Newest | ScanMode::Tail => self.records.values().rev().collect(),
        }
    }

    /// Returns true if the scan has read as much as it may.
    pub fn is_at_limit(&self) -> bool {
        self.mode != ScanMode::Tail
            && (SCANNED_RECORDS_MAX <= self.scanned_records || SCANNED_BYTES_MAX <= self.scanned_bytes)
    }

    /// Reads the next batch of a partition. If it returns an ID, call it again once `schemas` has that one.
    ///
    /// # Errors
    /// The batch is corrupt or too large.
    pub fn read_batch(
        &mut self,
        partition: i32,
        batch: &Batch,
        transaction: Option<TransactionState>,
    ) -> Result<Option<SchemaId>, BatchError> {
        batch.check()?;
        let header = &batch.header;
        let mut stream = batch
            .stream(SCANNED_BYTES_MAX as usize)?
            .with_max_record_size(RECORD_BYTES_MAX);
        while let Some(next) = stream.next_with_bytes()
            && !header.attributes.is_control()
        {
            let (record, bytes) = next?;
            let offset = header.base_offset.saturating_add(record.offset_delta.into());
            let timestamp = record_timestamp(header, record.timestamp_delta);
            let framed = [RecordPart::Key, RecordPart::Value].map(|part| frame(&record, part));
            if let Some(lacking) = framed
                .iter()
                .flatten()
                .find(|framed| self.schemas.lacks(framed.id))
            {
                return Ok(Some(lacking.id));
            }
            let Some(key) = self.advance(partition, offset, timestamp) else {
                continue;
            };
            self.scanned_records += 1;
            self.scanned_bytes += bytes.len() as u64;
            let decoded = framed.map(|framed| Some((framed?.id, self.schemas.decode(framed?).ok()?)));
            let [key_json, value_json] = decoded
                .each_ref()
                .map(|decoded| decoded.as_ref().map(|(_, json)| json.as_bytes()));
            let shown = Record {
                key: key_json.or(record.key),
                value: value_json.or(record.value),
                ..record
            };
            if self.filter.matches(&shown) {
                self.insert(key, |limit| {
                    let mut selected = selected(&shown, key, timestamp, transaction, limit);
                    [selected.key.schema, selected.value.schema] = decoded
                        .each_ref()
                        .map(|decoded| decoded.as_ref().map(|(id, _)| *id));
                    selected
                });
            }
        }
        if let Some(cursor) = self
            .cursors
            .get_mut(&partition)
            .filter(|cursor| !cursor.is_stopped)
        {
            cursor.position = cursor
                .position
                .max(header.last_offset().saturating_add(1))
                .min(cursor.end);
        }
        Ok(None)
    }

    /// Moves a cursor past a record. Returns `None` if the record is not part of this page's range.
    fn advance(&mut self, partition: i32, offset: i64, timestamp: i64) -> Option<SortKey> {
        let cursor = self
            .cursors
            .get_mut(&partition)
            .filter(|cursor| !cursor.is_stopped && (cursor.position..cursor.end).contains(&offset))?;
        cursor.time_ms = cursor.time_ms.max(timestamp);
        let key = (self.round, cursor.time_ms, partition, offset);
        let is_full = matches!(self.mode, ScanMode::From(_)) && self.records.len() == self.count;
        cursor.is_stopped = is_full && self.records.last_key_value().is_some_and(|(last, _)| *last < key);
        cursor.position = offset + i64::from(!cursor.is_stopped);
        (!cursor.is_stopped).then_some(key)
    }

    fn insert(&mut self, key: SortKey, record: impl FnOnce(usize) -> SelectedRecord) {
        if self.records.len() == self.count {
            if let ScanMode::From(_) = self.mode {
                let displaced = self
                    .records
                    .pop_last()
                    .map(|(_, record)| (record.partition, record.offset));
                if let Some((cursor, offset)) =
                    displaced.and_then(|(index, offset)| Some((self.cursors.get_mut(&index)?, offset)))
                {
                    cursor.position = offset;
                    cursor.is_stopped = true;
                }
            } else if self
                .records
                .first_key_value()
                .is_some_and(|(oldest, _)| key < *oldest)
            {
                return;
            } else {
                self.records.pop_first();
            }
        }
        self.records.insert(key, record(PAGE_BYTES / self.count));
    }
}

fn frame<'a>(record: &Record<'a>, part: RecordPart) -> Option<Framed<'a>> {
    let headers = record.headers.map(|header| (header.key, header.value));
    Framed::find(part, part.select(record.key, record.value)?, headers)
}

fn selected(
    record: &Record<'_>,
    (.., partition, offset): SortKey,
    timestamp: i64,
    transaction: Option<TransactionState>,
    limit: usize,
) -> SelectedRecord {
    let header = |bytes| Payload::new(bytes, limit / HEADERS_MAX);
    SelectedRecord {
        partition,
        offset,
        timestamp,
        key: Payload::new(record.key, limit / 4),
        value: Payload::new(record.value, limit),
        headers: record
            .headers
            .take(HEADERS_MAX)
            .map(|entry| (header(Some(entry.key)), header(entry.value)))
            .collect(),
        header_count: record.headers.count(),
        transaction,
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use wire::batch::BatchBuilder;
    use wire::codec::Codec;

    use super::*;
    use cli_client::offsets::OffsetSpec;

    /// Reads one page from partitions whose records have these timestamps, and `hit` as every second value.
    fn read_page(logs: &[Vec<i64>], positions: &[i64], mode: ScanMode, count: usize) -> Selection {
        let filter = RecordFilter {
            value: "hit".to_owned(),
            ..RecordFilter::default()
        };
        let query = RecordQuery {
            topic: String::new(),
            partition: None,
            mode,
            filter,
            count,
            resume: BTreeMap::new(),
        };
        let cursors = (0..)
            .zip(logs.iter().zip(positions))
            .map(|(index, (log, at))| (index, Cursor::new(*at, log.len() as i64)));
        let mut selection = Selection::new(&query, cursors.collect());
        for (partition, log) in (0..).zip(logs) {
            let mut builder = BatchBuilder::new(Codec::None);
            for (timestamp, value) in log.iter().zip([b"hit", b"not"].iter().cycle()) {
                builder.append(*timestamp, None, Some(*value), &[]);
            }
            selection
                .read_batch(partition, &Batch::parse(&builder.build()).unwrap(), None)
                .unwrap();
        }
        selection
    }

    fn positions(selection: &Selection) -> Vec<(i32, i64)> {
        selection
            .records()
            .iter()
            .map(|record| (record.partition, record.offset))
            .collect()
    }

    #[test]
    fn partitions_are_merged_by_timestamp() {
        let logs = [vec![10, 11, 30, 31, 50], vec![20, 21, 40]];
        let page = |mode| positions(&read_page(&logs, &[0, 0], mode, 3));
        assert_eq!(
            page(ScanMode::From(OffsetSpec::Earliest)),
            [(0, 0), (1, 0), (0, 2)]
        );
        assert_eq!(page(ScanMode::Newest), [(0, 4), (1, 2), (0, 2)]);
    }

    proptest! {
        #[test]
        fn consecutive_pages_show_every_match_once_and_in_offset_order(
            logs in prop::collection::vec(prop::collection::vec(0_i64..20, 1..12), 1..5),
            count in 1_usize..6,
        ) {
            let (mut shown, mut next) = (Vec::new(), vec![0; logs.len()]);
            while next.iter().zip(&logs).any(|(at, log)| *at < log.len() as i64) {
                let page = read_page(&logs, &next, ScanMode::From(OffsetSpec::Earliest), count);
                shown.extend(positions(&page));
                let after: Vec<i64> = page.cursors.values().map(|cursor| cursor.position).collect();
                prop_assert_ne!(std::mem::replace(&mut next, after.clone()), after);
            }
            shown.sort_by_key(|(partition, _)| *partition);
            let matches = (0..).zip(&logs).flat_map(|(index, log)| (0..log.len() as i64).step_by(2).map(move |at| (index, at)));
            prop_assert_eq!(shown, Vec::from_iter(matches));
        }
    }
}
