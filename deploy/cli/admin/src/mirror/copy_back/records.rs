//! Reads the committed records of a partition one by one, and marks their copies.

use std::collections::VecDeque;

use bytes::Bytes;
use cli_io::error::CliError;
use ids::Uuid;
use wire::batch::{Batch, BatchBuilder, BatchError};
use wire::codec::Codec;

use crate::mirror::reader::{BatchReader, DECOMPRESSED_BYTES_MAX, timestamp_of};

/// The header that a copy gets. Its value is the local topic's ID, `@`, and the local offset.
const ORIGIN_HEADER: &[u8] = b"millrace.copied.from";

/// A record that refers to the decompressed body of its batch.
pub(super) struct CommittedRecord {
    pub offset: i64,
    pub codec: Codec,
    timestamp: i64,
    key: Option<Bytes>,
    value: Option<Bytes>,
    headers: Vec<(Bytes, Option<Bytes>)>,
}

impl CommittedRecord {
    /// Returns the offset of the record in a local topic, if this is a copy of it.
    pub fn origin_in(&self, topic: Uuid) -> Option<i64> {
        let (_, value) = self.headers.iter().find(|(key, _)| key == ORIGIN_HEADER)?;
        let (id, offset) = std::str::from_utf8(value.as_ref()?).ok()?.split_once('@')?;
        if id != topic.to_string() {
            return None;
        }
        offset.parse().ok()
    }

    /// Returns the size of the key, the value and the headers.
    pub fn size_bytes(&self) -> usize {
        let values = self
            .headers
            .iter()
            .flat_map(|(key, value)| [Some(key), value.as_ref()]);
        values
            .chain([self.key.as_ref(), self.value.as_ref()])
            .flatten()
            .map(Bytes::len)
            .sum()
    }

    /// Adds a copy of a local topic's record to a batch.
    pub fn append_copy(&self, topic: Uuid, builder: &mut BatchBuilder) {
        let origin = format!("{topic}@{}", self.offset);
        let own = self.headers.iter().filter(|(key, _)| key != ORIGIN_HEADER);
        let mut headers: Vec<_> = own.map(|(key, value)| (&key[..], value.as_deref())).collect();
        headers.push((ORIGIN_HEADER, Some(origin.as_bytes())));
        builder.append(
            self.timestamp,
            self.key.as_deref(),
            self.value.as_deref(),
            &headers,
        );
    }
}

/// Leaves out markers and aborted records.
pub(super) struct RecordReader<'a> {
    batches: BatchReader<'a>,
    start: i64,
    decoded: VecDeque<CommittedRecord>,
}

impl<'a> RecordReader<'a> {
    /// `start` is the first offset of the reader's range, which may lie inside a batch.
    pub fn new(batches: BatchReader<'a>, start: i64) -> Self {
        Self {
            batches,
            start,
            decoded: VecDeque::new(),
        }
    }

    /// Returns `None` at the end of the range.
    pub async fn next(&mut self) -> Result<Option<CommittedRecord>, CliError> {
        while self.decoded.is_empty() {
            self.batches.fill().await?;
            let Some((batch, is_aborted)) = self.batches.fetched.pop_front() else {
                return Ok(None);
            };
            if !is_aborted && !batch.header.attributes.is_control() {
                let offset = batch.header.base_offset;
                self.decoded =
                    decode(&batch).map_err(|error| CliError::Failed(format!("offset {offset}: {error}")))?;
                self.decoded.retain(|record| self.start <= record.offset);
            }
        }
        Ok(self.decoded.pop_front())
    }
}

fn decode(batch: &Batch) -> Result<VecDeque<CommittedRecord>, BatchError> {
    let body = batch.body(DECOMPRESSED_BYTES_MAX)?;
    let share = |part: &[u8]| body.slice_ref(part);
    let mut records = VecDeque::new();
    for record in batch.records(&body) {
        let record = record?;
        records.push_back(CommittedRecord {
            offset: batch.header.base_offset.wrapping_add(record.offset_delta.into()),
            codec: batch.header.attributes.codec().unwrap_or(Codec::None),
            timestamp: timestamp_of(&batch.header, &record),
            key: record.key.map(share),
            value: record.value.map(share),
            headers: record
                .headers
                .map(|header| (share(header.key), header.value.map(share)))
                .collect(),
        });
    }
    Ok(records)
}
