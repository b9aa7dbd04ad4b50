//! Decodes fetched batches into records.

use bytes::Bytes;
use wire::batch::Batch;
use wire::codec::Codec;

/// The maximum bytes of records returned at once, except for a single larger record. A compressed batch can expand
/// greatly.
const POLL_BYTES_MAX: usize = 64 << 20;

/// A consumed record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerRecord {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
    /// The codec of its batch.
    pub codec: Codec,
    /// In ms since 1970.
    pub timestamp: i64,
    pub timestamp_type: wire::batch::TimestampType,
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

/// The memory that the keys, values and headers of decoded records use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordMemory {
    /// That of the response where possible. One record then keeps the whole response alive.
    Shared,
    Own,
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
    memory: RecordMemory,
    records: &mut Vec<ConsumerRecord>,
) -> Result<i64, wire::batch::BatchError> {
    batch.check()?;
    let next = batch.header.last_offset().saturating_add(1).max(position);
    // Transaction markers are not user records.
    if next == position || *is_aborted || batch.header.attributes.is_control() {
        return Ok(next);
    }
    // The stream lends the parts of a compressed batch only until its next record.
    let is_shared = memory == RecordMemory::Shared && batch.header.attributes.codec() == Some(Codec::None);
    let keep = |part: &[u8]| {
        if is_shared {
            batch.bytes.slice_ref(part)
        } else {
            Bytes::copy_from_slice(part)
        }
    };
    let mut size = 0;
    let mut stream = batch.stream(usize::MAX)?;
    while let Some(record) = stream.next_record() {
        let record = record?;
        let offset = batch.header.base_offset + i64::from(record.offset_delta);
        if offset < position {
            continue;
        }
        if size >= POLL_BYTES_MAX {
            return Ok(offset);
        }
        size += record.key.map_or(0, <[u8]>::len)
            + record.value.map_or(0, <[u8]>::len)
            + size_of::<ConsumerRecord>();
        let mut headers = Vec::new();
        for header in record.headers {
            size += header.key.len() + header.value.map_or(0, <[u8]>::len) + 2 * size_of::<Bytes>();
            headers.push((keep(header.key), header.value.map(keep)));
        }
        records.push(ConsumerRecord {
            topic: topic.to_owned(),
            partition,
            offset,
            codec: batch.header.attributes.codec().unwrap_or(Codec::None),
            timestamp: record_timestamp(&batch.header, record.timestamp_delta),
            timestamp_type: batch.header.attributes.timestamp_type(),
            key: record.key.map(keep),
            value: record.value.map(keep),
            headers,
        });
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
