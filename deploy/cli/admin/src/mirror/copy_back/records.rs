//! Reads the committed records of a partition one by one.

use std::collections::VecDeque;

use bytes::Bytes;
use cli_io::error::CliError;
use wire::batch::{Batch, BatchBuilder, BatchError};
use wire::codec::Codec;

use crate::mirror::reader::{BatchReader, DECOMPRESSED_BYTES_MAX, timestamp_of};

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
    /// The timestamp is left out, because a topic may replace it with the time of the append.
    pub fn has_same_contents(&self, other: &Self) -> bool {
        self.key == other.key && self.value == other.value && self.headers == other.headers
    }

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

    pub fn append_to(&self, builder: &mut BatchBuilder) {
        let headers: Vec<_> = self
            .headers
            .iter()
            .map(|(key, value)| (&key[..], value.as_deref()))
            .collect();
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
