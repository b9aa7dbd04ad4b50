//! Dumps a segment file as text: its batches, their records and their contents.
//!
//! The format is that of Kafka's dump tool, so that the outputs can be compared. This module must not need a log, an
//! index or any other file.

use std::io::{self, Write};
use std::path::Path;

use host::{Disk, OpenMode};
use wire::batch::{Batch, BatchError, Record, TimestampType};
use wire::codec::Codec;

use crate::files::parse_file_name;
use crate::log::record_timestamp;
use crate::producer_state::increment_sequence;
use crate::segment::{BatchScanner, ReadAhead, ScanError};

/// The level of detail of a dump.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Detail {
    /// One line per batch.
    Batches,
    /// One line per batch and per record.
    Records,
    /// Also keys and values, as text.
    Contents,
}

/// The totals of a dump.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DumpSummary {
    /// Complete batches.
    pub batches: u64,
    /// Readable records.
    pub records: u64,
    /// Batches with a wrong checksum or unreadable records.
    pub bad_batches: u64,
    /// Bytes after the last complete batch.
    pub trailing_bytes: u64,
}

/// Bytes at the end of a segment that do not form a complete batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CorruptTail {
    pub bytes: u64,
    pub reason: String,
}

/// Visits each complete batch of a segment file with its position, in order. Returns any invalid bytes after the last
/// batch.
///
/// # Errors
/// I/O errors, and errors from `visit`.
pub fn for_each_batch(
    disk: &dyn Disk,
    path: &Path,
    visit: &mut dyn FnMut(u64, &Batch) -> io::Result<()>,
) -> io::Result<Option<CorruptTail>> {
    let file = disk.open(path, OpenMode::Read)?;
    let size = file.len()?;
    let mut scanner = BatchScanner::new(file, path.to_owned(), 0, size, ReadAhead::Large);
    loop {
        match scanner.next_batch() {
            Ok(None) => return Ok(None),
            Ok(Some((position, batch))) => visit(position, &batch)?,
            Err(ScanError::Corrupt { position, reason, .. }) => {
                let reason = reason.to_string();
                return Ok(Some(CorruptTail {
                    bytes: size - position,
                    reason,
                }));
            }
            Err(ScanError::Fault(fault)) => return Err(io::Error::other(fault)),
        }
    }
}

/// Writes a segment file as text.
///
/// # Errors
/// I/O errors of the disk or of `out`. Corruption is reported in the text and in the summary instead.
pub fn dump_segment(
    disk: &dyn Disk,
    path: &Path,
    detail: Detail,
    out: &mut dyn Write,
) -> io::Result<DumpSummary> {
    // Open the file first, so that a missing file prints no heading.
    disk.open(path, OpenMode::Read)?;
    writeln!(out, "Dumping {}", path.display())?;
    let name = path
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default();
    if let Some(base) = parse_file_name(name, ".log") {
        writeln!(out, "Log starting offset: {base}")?;
    }
    let mut summary = DumpSummary::default();
    let tail = for_each_batch(disk, path, &mut |position, batch| {
        summary.batches += 1;
        write_batch(batch, position, detail, out, &mut summary)
    })?;
    if let Some(CorruptTail { bytes, reason }) = tail {
        summary.trailing_bytes = bytes;
        writeln!(out, "Found {bytes} invalid bytes at the end of {name}: {reason}")?;
    }
    Ok(summary)
}

fn write_batch(
    batch: &Batch,
    position: u64,
    detail: Detail,
    out: &mut dyn Write,
    summary: &mut DumpSummary,
) -> io::Result<()> {
    let header = &batch.header;
    let is_valid = batch.check().is_ok();
    let last_sequence = sequence_at(batch, header.last_offset_delta);
    let horizon = if header.attributes.has_delete_horizon() {
        format!("OptionalLong[{}]", header.base_timestamp)
    } else {
        "OptionalLong.empty".to_owned()
    };
    writeln!(
        out,
        "baseOffset: {} lastOffset: {} count: {} baseSequence: {} lastSequence: {last_sequence} producerId: {} \
         producerEpoch: {} partitionLeaderEpoch: {} isTransactional: {} isControl: {} deleteHorizonMs: {horizon} \
         position: {position} {}: {} size: {} magic: 2 compresscodec: {} crc: {} isvalid: {is_valid}",
        header.base_offset,
        header.last_offset(),
        header.record_count,
        header.base_sequence,
        header.producer_id,
        header.producer_epoch,
        header.partition_leader_epoch,
        header.attributes.is_transactional(),
        header.attributes.is_control(),
        timestamp_type_name(batch),
        header.max_timestamp,
        header.size(),
        header.attributes.codec().map_or("unknown", Codec::name),
        header.crc,
    )?;
    let readable = match detail {
        Detail::Batches => true,
        Detail::Records | Detail::Contents => write_records(batch, detail, out, summary)?,
    };
    if !is_valid || !readable {
        summary.bad_batches += 1;
    }
    Ok(())
}

/// Writes the records of a batch. Returns true if all were readable.
fn write_records(
    batch: &Batch,
    detail: Detail,
    out: &mut dyn Write,
    summary: &mut DumpSummary,
) -> io::Result<bool> {
    let mut records = match batch.stream(MAX_BODY_BYTES) {
        Ok(records) => records,
        Err(e) => {
            writeln!(out, "| cannot be decompressed: {e}")?;
            return Ok(false);
        }
    };
    while let Some(record) = records.next_record() {
        match record {
            Ok(record) => write_record(batch, &record, detail, out)?,
            Err(e @ BatchError::Codec(_)) => {
                writeln!(out, "| cannot be decompressed: {e}")?;
                return Ok(false);
            }
            Err(e) => {
                writeln!(out, "| cannot be read: {e}")?;
                return Ok(false);
            }
        }
        summary.records += 1;
    }
    Ok(true)
}

fn write_record(batch: &Batch, record: &Record<'_>, detail: Detail, out: &mut dyn Write) -> io::Result<()> {
    let size = |bytes: Option<&[u8]>| bytes.map_or(-1, |bytes| bytes.len() as i64);
    let header_keys: Vec<_> = record
        .headers
        .map(|header| String::from_utf8_lossy(header.key))
        .collect();
    write!(
        out,
        "| offset: {} {}: {} keySize: {} valueSize: {} sequence: {} headerKeys: [{}]",
        batch
            .header
            .base_offset
            .wrapping_add(i64::from(record.offset_delta)),
        timestamp_type_name(batch),
        record_timestamp(&batch.header, record.timestamp_delta),
        size(record.key),
        size(record.value),
        sequence_at(batch, record.offset_delta),
        header_keys.join(","),
    )?;
    if batch.header.attributes.is_control() {
        write_marker(record, out)?;
    } else if detail == Detail::Contents {
        if let Some(key) = record.key {
            write!(out, " key: {}", String::from_utf8_lossy(key))?;
        }
        if let Some(value) = record.value {
            write!(out, " payload: {}", String::from_utf8_lossy(value))?;
        }
    }
    writeln!(out)
}

fn write_marker(record: &Record<'_>, out: &mut dyn Write) -> io::Result<()> {
    let kind = record
        .key
        .and_then(|key| key.get(2..)?.first_chunk())
        .map(|kind| i16::from_be_bytes(*kind));
    let epoch = record
        .value
        .and_then(|value| value.get(2..)?.first_chunk())
        .map(|e| i32::from_be_bytes(*e));
    match (kind, epoch) {
        (Some(0), Some(epoch)) => write!(out, " endTxnMarker: ABORT coordinatorEpoch: {epoch}"),
        (Some(1), Some(epoch)) => write!(out, " endTxnMarker: COMMIT coordinatorEpoch: {epoch}"),
        (Some(other), _) => write!(out, " controlType: {other}"),
        (None, _) => write!(out, " controlType: unreadable"),
    }
}

fn sequence_at(batch: &Batch, delta: i32) -> i32 {
    match batch.header.base_sequence {
        none if none < 0 => -1,
        base => increment_sequence(base, delta),
    }
}

fn timestamp_type_name(batch: &Batch) -> &'static str {
    match batch.header.attributes.timestamp_type() {
        TimestampType::CreateTime => "CreateTime",
        TimestampType::LogAppendTime => "LogAppendTime",
    }
}

/// The decompressed size limit, far above any batch that a log accepts.
const MAX_BODY_BYTES: usize = 1024 * 1024 * 1024;

#[cfg(test)]
mod tests {

    use super::*;
    use host::SimDisk;
    use wire::batch::BatchBuilder;

    #[test]
    fn a_dump_matches_kafkas_dump_tool() {
        let mut builder = BatchBuilder::new(Codec::Gzip).base_offset(5).leader_epoch(3);
        builder.append(
            1_000,
            Some(b"k"),
            Some(b"v1"),
            &[(b"a", None), (b"b", Some(b"x"))],
        );
        builder.append(1_007, None, None, &[]);
        let bytes = builder.build();
        let disk = SimDisk::new();
        let path = Path::new("/00000000000000000005.log");
        let file = disk.open(path, OpenMode::CreateNew).unwrap();
        file.write_at(&bytes, 0).unwrap();
        file.append(b"torn").unwrap();
        let mut text = Vec::new();
        let summary = dump_segment(&disk, path, Detail::Contents, &mut text).unwrap();

        let crc = Batch::parse(&bytes).unwrap().header.crc;
        let size = bytes.len();
        let expected = format!(
            "Dumping /00000000000000000005.log\n\
             Log starting offset: 5\n\
             baseOffset: 5 lastOffset: 6 count: 2 baseSequence: -1 lastSequence: -1 producerId: -1 producerEpoch: -1 \
             partitionLeaderEpoch: 3 isTransactional: false isControl: false deleteHorizonMs: OptionalLong.empty \
             position: 0 CreateTime: 1007 size: {size} magic: 2 compresscodec: gzip crc: {crc} isvalid: true\n\
             | offset: 5 CreateTime: 1000 keySize: 1 valueSize: 2 sequence: -1 headerKeys: [a,b] key: k payload: v1\n\
             | offset: 6 CreateTime: 1007 keySize: -1 valueSize: -1 sequence: -1 headerKeys: []\n\
             Found 4 invalid bytes at the end of 00000000000000000005.log: only 4 bytes remain, too few for a batch header\n"
        );
        assert_eq!(String::from_utf8(text).unwrap(), expected);
        assert_eq!(
            summary,
            DumpSummary {
                batches: 1,
                records: 2,
                bad_batches: 0,
                trailing_bytes: 4
            }
        );
    }
}
