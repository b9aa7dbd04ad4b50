//! What is asked of the bytes of a produced batch, in Kafka's order, and what they become
//! in the log.
//!
//! Pure: the same bytes, configuration and time give the same answer. Must not: look at the log.

use bytes::Bytes;
use host::WallMs;
use wire::batch::{
    Batch, BatchError, BatchHeader, Batches, HEADER_SIZE, RecordStream, RecordSummary, TimestampType,
};
use wire::codec::{Codec, Compressor};

use crate::config::{LogConfig, StoredCompression, TimestampKind};
use crate::errors::{AppendRefusal, RecordError, RecordFlaw};
use ids::ProducerId;

/// Who appends at the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A producer.
    Client,
    /// A coordinator, writing to its internal topic or ending a transaction.
    Coordinator,
}

/// What the version of the produce request allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProduceVersionLimits {
    /// Versions below 7, which know no zstd.
    NoZstd,
    /// Version 7 and up.
    None,
}

/// the payload of one partition is exactly one whole batch of version 2; a second one that is cut off
/// is dropped. Returns that batch, a slice of the payload. The produce handler asks this first, for all partitions.
///
/// # Errors
/// `NoBatch`, `SeveralBatches`, `OldMagic`, `Corrupt` (a magic or length that cannot be), `ZstdTooEarly`.
pub fn check_payload(payload: &Bytes, limits: ProduceVersionLimits) -> Result<Batch, AppendRefusal> {
    let mut batches = Batches::new(payload.clone());
    let batch = batches
        .next()
        .ok_or(AppendRefusal::NoBatch)?
        .map_err(header_refusal)?;
    if limits == ProduceVersionLimits::NoZstd && batch.header.attributes.codec() == Some(Codec::Zstd) {
        return Err(AppendRefusal::ZstdTooEarly);
    }
    match batches.next() {
        None => Ok(batch),
        Some(Ok(_)) => Err(AppendRefusal::SeveralBatches),
        Some(Err(e)) => Err(header_refusal(e)),
    }
}

fn header_refusal(error: BatchError) -> AppendRefusal {
    match error {
        BatchError::Magic(magic @ (0 | 1)) => AppendRefusal::OldMagic { magic },
        BatchError::Magic(_) => AppendRefusal::Corrupt {
            what: "no such magic",
        },
        BatchError::Length(_) => AppendRefusal::Corrupt {
            what: "a length below that of a header",
        },
        _ => AppendRefusal::Corrupt { what: "no batch" },
    }
}

/// A batch that may be stored, except for its offset and leader epoch.
#[derive(Debug)]
pub(super) struct Admitted {
    /// The header as it will be stored; its checksum fits, since neither offset nor epoch are covered by it.
    pub header: BatchHeader,
    /// What follows the header; as it came unless it had to be compressed anew.
    pub records: Bytes,
}

/// in that order. Compressed records are looked at while they are decompressed, and compressed anew on the
/// way where the topic wants another codec: no more of them is in memory than may be stored.
pub(super) fn admit(
    batch: &Batch,
    config: &LogConfig,
    origin: Origin,
    now: WallMs,
) -> Result<Admitted, AppendRefusal> {
    check_header(batch, config, origin)?;
    let header = &batch.header;
    let id = header.attributes.codec_id();
    let sent = Codec::from_id(id).ok_or(AppendRefusal::UnknownCodec { id })?;
    let stored = stored_codec(config.compression, header).unwrap_or(sent);
    let deltas = match (sent, stored) {
        (Codec::None, Codec::None) => Deltas::AsSent,
        _ => Deltas::Dense,
    };
    let records = batch
        .stream(config.decompressed_bytes_max as usize)
        .map_err(refusal_of)?;
    if sent == stored {
        let max_timestamp = check_records(batch, records, config, now, deltas)?;
        return Ok(stored_form(batch, None, config, now, max_timestamp));
    }
    let limit = config.max_message_bytes as usize;
    let mut folding = Compressor::new(stored, config.compression.level(), limit);
    let mut fold = |plain: &[u8]| folding.append(plain);
    let max_timestamp = check_records(batch, records.with_observer(&mut fold), config, now, deltas)?;
    let folded = folding.finish();
    check_size((HEADER_SIZE + folded.size) as u64, config)?;
    let rebuilt = folded.bytes.map(|bytes| (stored, Bytes::from(bytes)));
    Ok(stored_form(batch, rebuilt, config, now, max_timestamp))
}

/// What a producer is told of records that cannot be read.
fn refusal_of(error: BatchError) -> AppendRefusal {
    match error {
        BatchError::Codec(why) => AppendRefusal::Undecompressable {
            what: why.to_string(),
        },
        _ => AppendRefusal::Malformed {
            what: "broken records",
        },
    }
}

///
fn check_header(batch: &Batch, config: &LogConfig, origin: Origin) -> Result<(), AppendRefusal> {
    let header = &batch.header;
    if origin == Origin::Client && header.base_offset != 0 {
        return Err(AppendRefusal::BaseOffsetNotZero {
            given: header.base_offset,
        });
    }
    // A marker that a topic's limits refused would leave its transaction open for ever.
    if !(origin == Origin::Coordinator && header.attributes.is_control()) {
        check_size(header.size() as u64, config)?;
    }
    batch.check().map_err(|_| AppendRefusal::Corrupt {
        what: "the checksum does not fit",
    })?;
    let malformed = |what| Err(AppendRefusal::Malformed { what });
    if header.last_offset_delta < 0 {
        return malformed("the last offset is below the first");
    }
    if header.record_count <= 0 {
        return malformed("no records");
    }
    if i64::from(header.record_count) != i64::from(header.last_offset_delta) + 1 {
        return malformed("the number of records is not that of the offsets");
    }
    if origin == Origin::Client && header.attributes.is_control() {
        return Err(AppendRefusal::ControlBatch);
    }
    if 0 <= header.producer_id && header.base_sequence < 0 && origin == Origin::Client {
        return Err(AppendRefusal::SequenceMissing {
            producer: ProducerId(header.producer_id),
        });
    }
    Ok(())
}

/// asked of the batch as it came, and again if it was compressed anew.
pub(super) fn check_size(size_bytes: u64, config: &LogConfig) -> Result<(), AppendRefusal> {
    let limit_bytes = u64::from(config.max_message_bytes);
    if limit_bytes < size_bytes {
        return Err(AppendRefusal::BatchTooLarge {
            size_bytes,
            limit_bytes,
        });
    }
    Ok(())
}

/// Whether offset deltas must be 0, 1, 2….
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Deltas {
    /// Yes.
    Dense,
    /// An uncompressed batch is stored as sent, whatever they are.
    AsSent,
}

/// Records that a producer is told of when they are refused: a batch may hold millions, each with its own sentence.
const RECORD_ERRORS_MAX: usize = 1000;

/// for every record; the largest time, −1 if none is above that.
fn check_records(
    batch: &Batch,
    mut records: RecordStream<'_>,
    config: &LogConfig,
    now: WallMs,
    deltas: Deltas,
) -> Result<i64, AppendRefusal> {
    let mut errors = Vec::new();
    let mut max_timestamp = -1;
    let records = std::iter::from_fn(|| records.next_summary());
    for (index, record) in (0..).zip(records) {
        let record = record.map_err(refusal_of)?;
        if deltas == Deltas::Dense && record.offset_delta != index {
            return Err(AppendRefusal::Malformed {
                what: "offsets of records that are not 0, 1, 2 and so on",
            });
        }
        let timestamp = time_of(&batch.header, record.timestamp_delta);
        max_timestamp = max_timestamp.max(timestamp);
        if let Err(why) = check_record(&batch.header, record, timestamp, config, now)
            && errors.len() < RECORD_ERRORS_MAX
        {
            errors.push(RecordError {
                batch_index: index,
                why,
            });
        }
    }
    if errors.is_empty() {
        Ok(max_timestamp)
    } else {
        Err(AppendRefusal::Records { records: errors })
    }
}

/// A record's time as a reader sees it.
pub(crate) fn time_of(header: &BatchHeader, timestamp_delta: i64) -> i64 {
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
) -> Result<(), RecordFlaw> {
    if config.cleanup.compacts() && record.key_size.is_none() {
        return Err(RecordFlaw::NoKey);
    }
    if config.timestamp_kind == TimestampKind::CreateTime
        && timestamp != -1
        && !header.attributes.is_control()
    {
        // In 128 bits, so that the oldest possible time is told from a recent one.
        let oldest = i128::from(now.0) - i128::from(config.timestamp_before_max_ms);
        let newest = i128::from(now.0) + i128::from(config.timestamp_after_max_ms);
        if i128::from(timestamp) < oldest || newest < i128::from(timestamp) {
            return Err(RecordFlaw::TimestampOutOfRange {
                given: timestamp,
                oldest: oldest.clamp(i64::MIN.into(), i64::MAX.into()) as i64,
                newest: newest.clamp(i64::MIN.into(), i64::MAX.into()) as i64,
            });
        }
    } else if header.attributes.timestamp_type() == TimestampType::LogAppendTime {
        return Err(RecordFlaw::ClaimsLogAppendTime);
    }
    Ok(())
}

/// The codec that the topic wants; `None` if it takes what came. Control batches are never compressed.
fn stored_codec(wanted: StoredCompression, header: &BatchHeader) -> Option<Codec> {
    if header.attributes.is_control() {
        return None;
    }
    wanted.codec()
}

/// The batch as it will be stored: only what must differ from what came does. `rebuilt` are the records in another codec.
fn stored_form(
    batch: &Batch,
    rebuilt: Option<(Codec, Bytes)>,
    config: &LogConfig,
    now: WallMs,
    max_timestamp: i64,
) -> Admitted {
    let mut header = batch.header;
    let mut records = batch.bytes.slice(HEADER_SIZE..);
    match config.timestamp_kind {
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
    if let Some((codec, bytes)) = rebuilt {
        records = bytes;
        header.attributes = header.attributes.with_codec(codec);
    }
    if header != batch.header {
        header.update_length_and_checksum(&records);
    }
    Admitted { header, records }
}
