//! A record as a scan has read it, and the part of it that a page keeps.

use schema_formats::framing::SchemaId;
use wire::batch::Record;

use super::payload::Payload;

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
    /// The schema and the JSON of the key and of the value, if they were decoded.
    pub json: [Option<(SchemaId, String)>; 2],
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
    /// Returns the record with JSON in place of the parts that have a schema.
    pub fn decoded(&self) -> Record<'_> {
        let json = |index: usize| self.json[index].as_ref().map(|(_, json)| json.as_bytes());
        Record {
            key: json(0).or(self.raw.key),
            value: json(1).or(self.raw.value),
            ..self.raw
        }
    }

    /// Copies at most `limit` bytes of the value, and less of the other parts.
    pub fn select(&self, limit: usize) -> SelectedRecord {
        let record = self.decoded();
        let mut key = Payload::new(record.key, limit / 4);
        let mut value = Payload::new(record.value, limit);
        key.schema = self.json[0].as_ref().map(|(id, _)| *id);
        value.schema = self.json[1].as_ref().map(|(id, _)| *id);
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
