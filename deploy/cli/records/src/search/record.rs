//! A record as a scan has read it, and the part of it that a page keeps.

use schema_formats::framing::RecordPart;
use wire::batch::Record;

use super::payload::Payload;
use crate::consume::Decoded;

const HEADERS_MAX: usize = 32;

/// The state of a record's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionState {
    Committed,
    Aborted,
    /// The record is at or after the last stable offset, so the leader does not report its outcome yet.
    Pending,
}

/// A record in its batch.
#[derive(Debug)]
pub struct ScannedRecord<'a> {
    pub partition: i32,
    pub offset: i64,
    pub timestamp: i64,
    /// `None` if the record is not transactional.
    pub transaction: Option<TransactionState>,
    pub raw: Record<'a>,
    /// The parts that a schema has decoded.
    pub json: Vec<Decoded>,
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
    pub transaction: Option<TransactionState>,
}

impl ScannedRecord<'_> {
    fn part(&self, part: RecordPart) -> Option<&Decoded> {
        self.json.iter().find(|decoded| decoded.part == part)
    }

    /// Returns true if a `read_committed` consumer gets the record, at least once earlier transactions have ended.
    pub fn is_committed(&self) -> bool {
        self.transaction
            .is_none_or(|state| state == TransactionState::Committed)
    }

    /// Returns the record with JSON in place of the parts that have a schema.
    pub fn decoded(&self) -> Record<'_> {
        let json = |part| self.part(part).map(|decoded| decoded.json.as_bytes());
        Record {
            key: json(RecordPart::Key).or(self.raw.key),
            value: json(RecordPart::Value).or(self.raw.value),
            ..self.raw
        }
    }

    /// Copies at most `limit` bytes of the value, and less of the other parts.
    pub fn select(&self, limit: usize) -> SelectedRecord {
        let record = self.decoded();
        let mut key = Payload::new(record.key, limit / 4);
        let mut value = Payload::new(record.value, limit);
        key.schema = self.part(RecordPart::Key).map(|decoded| decoded.id);
        value.schema = self.part(RecordPart::Value).map(|decoded| decoded.id);
        let header = |bytes| Payload::new(bytes, limit / HEADERS_MAX);
        SelectedRecord {
            partition: self.partition,
            offset: self.offset,
            timestamp: self.timestamp,
            key,
            value,
            headers: record
                .headers
                .take(HEADERS_MAX)
                .map(|entry| (header(Some(entry.key)), header(entry.value)))
                .collect(),
            header_count: record.headers.count(),
            transaction: self.transaction,
        }
    }
}
