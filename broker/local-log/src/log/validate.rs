//! Validates a produced batch in Kafka's order, and converts it to its stored form (R-30 to
//!
//!
//! The result depends only on the bytes, the configuration and the time. This module must not read the log.

use bytes::Bytes;
use host::WallMs;
use wire::batch::{
    Batch, BatchError, BatchHeader, Batches, HEADER_SIZE, RecordStream, RecordSummary, TimestampType,
};
use wire::codec::{Codec, Compressor};

use crate::config::{LogConfig, StoredCompression, TimestampKind};
use crate::errors::{AppendRefusal, InvalidRecord, RecordError};
use ids::ProducerId;

/// The source of an append on the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOrigin {
    /// A producer.
    Client,
    /// A coordinator, writing to its internal topic or ending a transaction.
    Coordinator,
}

/// The restrictions of a Produce request's version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProduceVersionLimits {
    /// Versions below 7, which do not support zstd.
    NoZstd,
    /// Version 7 and up.
    None,
}

/// Checks that a partition's payload is exactly one complete version 2 batch. An incomplete second batch is
/// dropped. Returns the batch as a slice of the payload. The produce handler calls this first, for all partitions.
///
/// # Errors
/// `NoBatch`, `MultipleBatches`, `UnsupportedMagic`, `Corrupt` (invalid magic or length), `ZstdUnsupported`.
pub fn check_payload(payload: &Bytes, limits: ProduceVersionLimits) -> Result<Batch, AppendRefusal> {
    let mut batches = Batches::new(payload.clone());
    let batch = batches
        .next()
        .ok_or(AppendRefusal::NoBatch)?
        .map_err(header_refusal)?;
    if limits == ProduceVersionLimits::NoZstd && batch.header.attributes.codec() == Some(Codec::Zstd) {
        return Err(AppendRefusal::ZstdUnsupported);
    }
    match batches.next() {
        None => Ok(batch),
        Some(Ok(_)) => Err(AppendRefusal::MultipleBatches),
        Some(Err(e)) => Err(header_refusal(e)),
    }
}

fn header_refusal(error: BatchError) -> AppendRefusal {
    match error {
        BatchError::Magic(magic @ (0 | 1)) => AppendRefusal::UnsupportedMagic { magic },
        BatchError::Magic(_) => AppendRefusal::Corrupt {
            reason: "unknown magic byte",
        },
        BatchError::Length(_) => AppendRefusal::Corrupt {
            reason: "the length is smaller than a batch header",
        },
        _ => AppendRefusal::Corrupt {
            reason: "invalid batch header",
        },
    }
}

/// A batch that is ready to store, except for its offset and leader epoch.
#[derive(Debug)]
pub(super) struct ValidatedBatch {
    /// The header to store. Its checksum stays valid, because it covers neither the offset nor the epoch.
    pub header: BatchHeader,
    /// The bytes after the header, unchanged unless they were recompressed.
    pub records: Bytes,
}

/// Validates a batch by, in that order. Compressed records are checked as they are decompressed, and
/// recompressed in the same pass if the topic uses another codec. Memory use is bounded by the size that may be stored.
pub(super) fn validate_batch(
    batch: &Batch,
    config: &LogConfig,
    origin: AppendOrigin,
    now: WallMs,
) -> Result<ValidatedBatch, AppendRefusal> {
    check_header(batch, config, origin)?;
    let header = &batch.header;
    let id = header.attributes.codec_id();
    let source_codec = Codec::from_id(id).ok_or(AppendRefusal::UnknownCodec { id })?;
    let stored = target_codec(config.compression, header).unwrap_or(source_codec);
    let deltas = match (source_codec, stored) {
        (Codec::None, Codec::None) => OffsetDeltas::AsSent,
        _ => OffsetDeltas::Consecutive,
    };
    let records = batch
        .stream(config.max_decompressed_bytes as usize)
        .map_err(records_refusal)?;
    if source_codec == stored {
        let max_timestamp = check_records(batch, records, config, now, deltas)?;
        return Ok(finalize_batch(batch, None, config, now, max_timestamp));
    }
    let limit = config.max_message_bytes as usize;
    let mut compressor = Compressor::new(stored, config.compression.level(), limit);
    let mut compress = |uncompressed: &[u8]| compressor.append(uncompressed);
    let max_timestamp = check_records(batch, records.with_observer(&mut compress), config, now, deltas)?;
    let compressed = compressor.finish();
    check_size((HEADER_SIZE + compressed.size) as u64, config)?;
    let recompressed = compressed.bytes.map(|bytes| (stored, Bytes::from(bytes)));
    Ok(finalize_batch(batch, recompressed, config, now, max_timestamp))
}

/// Converts the error for unreadable records.
fn records_refusal(error: BatchError) -> AppendRefusal {
    match error {
        BatchError::Codec(reason) => AppendRefusal::DecompressionFailed {
            reason: reason.to_string(),
        },
        _ => AppendRefusal::Malformed {
            reason: "the records cannot be parsed",
        },
    }
}

/// Validates the batch header.
fn check_header(batch: &Batch, config: &LogConfig, origin: AppendOrigin) -> Result<(), AppendRefusal> {
    let header = &batch.header;
    if origin == AppendOrigin::Client && header.base_offset != 0 {
        return Err(AppendRefusal::BaseOffsetNotZero {
            actual: header.base_offset,
        });
    }
    // A marker rejected by the topic's size limit would leave its transaction open forever.
    if !(origin == AppendOrigin::Coordinator && header.attributes.is_control()) {
        check_size(header.size() as u64, config)?;
    }
    batch.check().map_err(|_| AppendRefusal::Corrupt {
        reason: "checksum mismatch",
    })?;
    let malformed = |reason| Err(AppendRefusal::Malformed { reason });
    if header.last_offset_delta < 0 {
        return malformed("the last offset is below the base offset");
    }
    if header.record_count <= 0 {
        return malformed("no records");
    }
    if i64::from(header.record_count) != i64::from(header.last_offset_delta) + 1 {
        return malformed("the record count does not match the offset range");
    }
    if origin == AppendOrigin::Client && header.attributes.is_control() {
        return Err(AppendRefusal::ControlBatch);
    }
    if header.producer_id >= 0 && header.base_sequence < 0 && origin == AppendOrigin::Client {
        return Err(AppendRefusal::MissingSequence {
            producer: ProducerId(header.producer_id),
        });
    }
    Ok(())
}

/// Checks the batch size, as received and again after recompression.
pub(super) fn check_size(size_bytes: u64, config: &LogConfig) -> Result<(), AppendRefusal> {
    let limit_bytes = u64::from(config.max_message_bytes);
    if size_bytes > limit_bytes {
        return Err(AppendRefusal::BatchTooLarge {
            size_bytes,
            limit_bytes,
        });
    }
    Ok(())
}

/// The rule for offset deltas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OffsetDeltas {
    /// They must be 0, 1, 2 and so on.
    Consecutive,
    /// An uncompressed batch is stored as sent, with any deltas.
    AsSent,
}

/// The maximum number of record errors in a response. A batch may have millions of records, each with its own message.
const MAX_RECORD_ERRORS: usize = 1000;

/// Checks every record. Returns the max timestamp, which is at least −1.
fn check_records(
    batch: &Batch,
    mut records: RecordStream<'_>,
    config: &LogConfig,
    now: WallMs,
    deltas: OffsetDeltas,
) -> Result<i64, AppendRefusal> {
    let mut errors = Vec::new();
    let mut max_timestamp = -1;
    let records = std::iter::from_fn(|| records.next_summary());
    for (index, record) in (0..).zip(records) {
        let record = record.map_err(records_refusal)?;
        if deltas == OffsetDeltas::Consecutive && record.offset_delta != index {
            return Err(AppendRefusal::Malformed {
                reason: "the offset deltas of the records are not 0, 1, 2 and so on",
            });
        }
        let timestamp = record_timestamp(&batch.header, record.timestamp_delta);
        max_timestamp = max_timestamp.max(timestamp);
        if let Err(reason) = check_record(&batch.header, record, timestamp, config, now)
            && errors.len() < MAX_RECORD_ERRORS
        {
            errors.push(RecordError {
                batch_index: index,
                reason,
            });
        }
    }
    if errors.is_empty() {
        Ok(max_timestamp)
    } else {
        Err(AppendRefusal::InvalidRecords { records: errors })
    }
}

/// Returns a record's timestamp as a consumer sees it.
pub(crate) fn record_timestamp(header: &BatchHeader, timestamp_delta: i64) -> i64 {
    match header.attributes.timestamp_type() {
        TimestampType::LogAppendTime => header.max_timestamp,
        TimestampType::CreateTime => header.base_timestamp.wrapping_add(timestamp_delta),
    }
}

fn check_record(
    header: &BatchHeader,
    record: RecordSummary,
    timestamp: i64,
    config: &LogConfig,
    now: WallMs,
) -> Result<(), InvalidRecord> {
    if config.cleanup.compacts() && record.key_size.is_none() {
        return Err(InvalidRecord::MissingKey);
    }
    if config.timestamp_type == TimestampKind::CreateTime
        && timestamp != -1
        && !header.attributes.is_control()
    {
        // Use 128 bits, so that the oldest possible timestamp cannot overflow and look recent.
        let oldest = i128::from(now.0) - i128::from(config.timestamp_before_max_ms);
        let newest = i128::from(now.0) + i128::from(config.timestamp_after_max_ms);
        if i128::from(timestamp) < oldest || newest < i128::from(timestamp) {
            return Err(InvalidRecord::TimestampOutOfRange {
                actual: timestamp,
                oldest: oldest.clamp(i64::MIN.into(), i64::MAX.into()) as i64,
                newest: newest.clamp(i64::MIN.into(), i64::MAX.into()) as i64,
            });
        }
    } else if header.attributes.timestamp_type() == TimestampType::LogAppendTime {
        return Err(InvalidRecord::InvalidTimestampType);
    }
    Ok(())
}

/// Returns the topic's codec, or `None` to keep the producer's. Control batches are never compressed.
fn target_codec(compression: StoredCompression, header: &BatchHeader) -> Option<Codec> {
    if header.attributes.is_control() {
        return None;
    }
    compression.codec()
}

/// Builds the batch to store, changing only what must change. `recompressed` has the records in another codec.
fn finalize_batch(
    batch: &Batch,
    recompressed: Option<(Codec, Bytes)>,
    config: &LogConfig,
    now: WallMs,
    max_timestamp: i64,
) -> ValidatedBatch {
    let mut header = batch.header;
    let mut records = batch.bytes.slice(HEADER_SIZE..);
    match config.timestamp_type {
        TimestampKind::CreateTime => {
            header.attributes = header.attributes.with_timestamp_type(TimestampType::CreateTime);
            header.max_timestamp = max_timestamp;
        }
        TimestampKind::LogAppendTime => {
            header.attributes = header
                .attributes
                .with_timestamp_type(TimestampType::LogAppendTime);
            header.max_timestamp = now.0;
        }
    }
    if let Some((codec, bytes)) = recompressed {
        records = bytes;
        header.attributes = header.attributes.with_codec(codec);
    }
    if header != batch.header {
        header.update_length_and_checksum(&records);
    }
    ValidatedBatch { header, records }
}
