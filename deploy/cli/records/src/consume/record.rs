//! Decodes fetched batches into records.

use bytes::Bytes;
use wire::batch::Batch;

/// The maximum bytes of records returned at once, except for a single larger record. A compressed batch can expand
/// greatly.
const POLL_BYTES_MAX: usize = 64 << 20;

/// A consumed record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerRecord {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    /// In ms since 1970.
    pub timestamp: i64,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

/// A fetched batch.
#[derive(Debug)]
pub struct FetchedBatch {
    pub batch: Batch,
    /// True if the batch belongs to an aborted transaction and must be skipped.
    pub is_aborted: bool,
}

/// Decodes records from `position`, up to the size limit, and returns the next position.
///
/// # Errors
/// Fails if the batch is corrupt.
pub fn decode_records(
    topic: &str,
    partition: i32,
    FetchedBatch { batch, is_aborted }: &FetchedBatch,
    position: i64,
    records: &mut Vec<ConsumerRecord>,
) -> Result<i64, wire::batch::BatchError> {
    batch.check()?;
    let next = batch.header.last_offset().saturating_add(1).max(position);
    // Transaction markers are not user records.
    if next == position || *is_aborted || batch.header.attributes.is_control() {
        return Ok(next);
    }
    let mut size = 0;
    let mut stream = batch.stream(usize::MAX)?;
    while let Some(record) = stream.next_record() {
        let record = record?;
        let offset = batch.header.base_offset + i64::from(record.offset_delta);
        if offset < position {
            continue;
        }
        if POLL_BYTES_MAX <= size {
            return Ok(offset);
        }
        size += record.key.map_or(0, <[u8]>::len)
            + record.value.map_or(0, <[u8]>::len)
            + size_of::<ConsumerRecord>();
        let time = record_timestamp(&batch.header, record.timestamp_delta);
        records.push(to_consumer_record(topic, partition, offset, time, &record));
    }
    Ok(next)
}

/// Returns the timestamp of a record, in ms since 1970.
pub fn record_timestamp(header: &wire::batch::BatchHeader, delta: i64) -> i64 {
    match header.attributes.timestamp_type() {
        wire::batch::TimestampType::CreateTime => header.base_timestamp.wrapping_add(delta),
        wire::batch::TimestampType::LogAppendTime => header.max_timestamp,
    }
}

fn to_consumer_record(
    topic: &str,
    partition: i32,
    offset: i64,
    timestamp: i64,
    record: &wire::batch::Record<'_>,
) -> ConsumerRecord {
    let bytes = |part: Option<&[u8]>| part.map(Bytes::copy_from_slice);
    let headers = record
        .headers
        .map(|header| (Bytes::copy_from_slice(header.key), bytes(header.value)));
    ConsumerRecord {
        topic: topic.to_owned(),
        partition,
        offset,
        timestamp,
        key: bytes(record.key),
        value: bytes(record.value),
        headers: headers.collect(),
    }
}
