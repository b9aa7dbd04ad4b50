//! `millrace log dump`: prints the contents of segment files without a broker. It never modifies them.

use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand, ValueEnum};
use cli_client::errors::check_failures;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{self, Style, TrackedStdout};
use host::OsDisk;
use local_log::TRUNCATED_SUFFIX;
use local_log::dump::{CorruptTail, Detail, DumpSummary, dump_segment, for_each_batch};
use serde_json::{Value, json};
use wire::batch::{Batch, Record, TimestampType};
use wire::codec::Codec;

use crate::log_scrub::ScrubArgs;

/// Subcommands for log files.
#[derive(Debug, Subcommand)]
pub enum LogCommand {
    /// Print the batches and records of segment files. Exits with code 1 if a segment is corrupt.
    Dump(DumpArgs),
    /// Have the brokers check their logs on the disk now, and wait until the damage that they find is repaired.
    ///
    /// Without options, this checks every log on every broker. Exits with code 1 unless every selected replica was
    /// checked and nothing stays damaged. After Ctrl-C, the brokers continue.
    Scrub(ScrubArgs),
    /// List the files in which replicas keep the committed records that they had to truncate.
    ///
    /// `millrace log dump` prints such a file.
    Truncated {
        /// Log directories or partition directories of a broker.
        #[arg(required = true, value_name = "DIR")]
        dirs: Vec<PathBuf>,
    },
}

/// Options of `log dump`.
#[derive(Debug, Args)]
pub struct DumpArgs {
    /// Segment files, with names that end in .log, .log.deleted or .truncated.
    #[arg(required = true, value_name = "FILE")]
    pub files: Vec<PathBuf>,
    /// Level of detail.
    #[arg(long, value_enum, default_value_t = DumpDetail::Records)]
    pub detail: DumpDetail,
}

/// The level of detail of a dump.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DumpDetail {
    /// Batch headers only.
    Batches,
    /// Batch headers and record metadata.
    Records,
    /// Batch headers, record metadata, and keys and values as text.
    Contents,
}

/// Far larger than any batch that a log accepts.
const BODY_BYTES_MAX: usize = 1 << 30;

/// Prints segments in the format of Kafka's dump tool, or as one JSON object per batch.
///
/// # Errors
/// Returns a usage error (exit code 2) without printing anything if a file name is not that of a segment. Fails after
/// printing the readable part if a file is unreadable or corrupt.
pub fn run(args: &DumpArgs, style: Style) -> Result<(), CliError> {
    let errors: Vec<String> = args
        .files
        .iter()
        .filter_map(|file| file_name_error(file))
        .collect();
    if !errors.is_empty() {
        return Err(CliError::Usage(errors));
    }
    let mut corrupt = Vec::new();
    for file in &args.files {
        let summary = match style {
            Style::Text => dump_text(file, args.detail),
            Style::Json => dump_json(file, args.detail),
        };
        // Check this first, so that an output error is not blamed on the file.
        terminal::check_stdout()?;
        let displayed = file.display();
        let summary = summary.map_err(|error| CliError::io(&displayed.to_string(), &error))?;
        if summary.bad_batches > 0 {
            corrupt.push(format!(
                "{displayed}: damaged batches: {} of {}",
                summary.bad_batches, summary.batches
            ));
        }
        if summary.trailing_bytes > 0 {
            corrupt.push(format!(
                "{displayed}: trailing data that is not a batch: {}",
                pluralize(summary.trailing_bytes, "byte")
            ));
        }
    }
    check_failures(&corrupt)
}

/// Returns an error message if the name is not that of a segment. Other files hold no batches: parsed as a segment, an
/// empty index would look valid and a database corrupt.
fn file_name_error(file: &Path) -> Option<String> {
    const SEGMENTS: [&str; 3] = [".log", ".log.deleted", TRUNCATED_SUFFIX];
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let is_segment = SEGMENTS.iter().any(|end| name.ends_with(end));
    (!is_segment).then(|| {
        format!(
            "{}: not a segment; only partition files whose names end in {} can be dumped",
            file.display(),
            SEGMENTS.join(" or ")
        )
    })
}

fn dump_text(file: &Path, detail: DumpDetail) -> std::io::Result<DumpSummary> {
    let detail = match detail {
        DumpDetail::Batches => Detail::Batches,
        DumpDetail::Records => Detail::Records,
        DumpDetail::Contents => Detail::Contents,
    };
    let mut out = BufWriter::new(TrackedStdout);
    let summary = dump_segment(&OsDisk, file, detail, &mut out)?;
    out.flush()?;
    Ok(summary)
}

fn dump_json(file: &Path, detail: DumpDetail) -> std::io::Result<DumpSummary> {
    let mut out = BufWriter::new(TrackedStdout);
    let mut summary = DumpSummary::default();
    let ended = for_each_batch(&OsDisk, file, &mut |position, batch| {
        let intact = batch.check().is_ok();
        let mut displayed = header_json(batch, position, intact);
        summary.batches += 1;
        if detail != DumpDetail::Batches {
            let records = records_json(batch, detail);
            summary.records += records.as_ref().map_or(0, |records| records.len() as u64);
            summary.bad_batches += u64::from(!intact || records.is_err());
            displayed["records"] = records.map_or(Value::Null, Value::from);
        } else {
            summary.bad_batches += u64::from(!intact);
        }
        writeln!(out, "{displayed}")
    })?;
    if let Some(CorruptTail { bytes, reason: what }) = ended {
        summary.trailing_bytes = bytes;
        writeln!(out, "{}", json!({ "invalid_bytes": bytes, "why": what }))?;
    }
    out.flush()?;
    Ok(summary)
}

fn timestamp_type_name(batch: &Batch) -> &'static str {
    match batch.header.attributes.timestamp_type() {
        TimestampType::CreateTime => "CreateTime",
        TimestampType::LogAppendTime => "LogAppendTime",
    }
}

fn header_json(batch: &Batch, position: u64, intact: bool) -> Value {
    let header = &batch.header;
    json!({
        "base_offset": header.base_offset,
        "last_offset": header.last_offset(),
        "count": header.record_count,
        "position": position,
        "size": header.size(),
        "leader_epoch": header.partition_leader_epoch,
        "producer_id": header.producer_id,
        "producer_epoch": header.producer_epoch,
        "base_sequence": header.base_sequence,
        "transactional": header.attributes.is_transactional(),
        "control": header.attributes.is_control(),
        "timestamp_type": timestamp_type_name(batch),
        "max_timestamp": header.max_timestamp,
        "codec": header.attributes.codec().map_or("unknown", Codec::name),
        "crc": header.crc,
        "valid": intact,
    })
}

/// Returns the records, or an error if they cannot be decoded.
fn records_json(batch: &Batch, detail: DumpDetail) -> Result<Vec<Value>, ()> {
    let mut records = batch.stream(BODY_BYTES_MAX).map_err(drop)?;
    let mut displayed = Vec::new();
    while let Some(record) = records.next_record() {
        displayed.push(record_json(batch, &record.map_err(drop)?, detail));
    }
    Ok(displayed)
}

fn record_json(batch: &Batch, record: &Record<'_>, detail: DumpDetail) -> Value {
    let size = |bytes: Option<&[u8]>| bytes.map(<[u8]>::len);
    let time = match batch.header.attributes.timestamp_type() {
        TimestampType::CreateTime => batch.header.base_timestamp.wrapping_add(record.timestamp_delta),
        TimestampType::LogAppendTime => batch.header.max_timestamp,
    };
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let headers: Vec<String> = record.headers.map(|header| text(header.key)).collect();
    let mut displayed = json!({
        "offset": batch.header.base_offset.wrapping_add(i64::from(record.offset_delta)),
        "timestamp": time,
        "key_size": size(record.key),
        "value_size": size(record.value),
        "header_keys": headers,
    });
    if batch.header.attributes.is_control() {
        displayed["marker"] = marker_json(record).into();
    }
    if detail == DumpDetail::Contents {
        displayed["key"] = record.key.map(text).into();
        displayed["value"] = record.value.map(text).into();
    }
    displayed
}

/// Decodes a transaction marker. Its key and value each start with a two-byte version.
fn marker_json(record: &Record<'_>) -> Option<Value> {
    let ends = match i16::from_be_bytes(*record.key?.get(2..)?.first_chunk()?) {
        0 => "ABORT",
        1 => "COMMIT",
        _ => return None,
    };
    let epoch = i32::from_be_bytes(*record.value?.get(2..)?.first_chunk()?);
    Some(json!({ "type": ends, "coordinator_epoch": epoch }))
}
