//! Writes the records of a scan into a download. The scan waits for the browser, so only a few chunks are in memory.

use std::borrow::Cow;
use std::io::Write as _;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cli_io::error::CliError;
use cli_records::consume::format::write_json;
use cli_records::text::{is_binary, write_cell};
use jiff::tz::TimeZone;
use tokio::sync::mpsc;

use crate::ui::format::zoned_time;
use cli_records::search::record::ScannedRecord;
use cli_records::search::scan::MatchSink;

const CHUNK_BYTES: usize = 256 << 10;
const BROWSER_TIMEOUT: Duration = Duration::from_secs(120);
/// Excel needs the byte order mark to read UTF-8.
const CSV_HEADING: &str = "\u{feff}partition,offset,time,key,value,headers,notes\r\n";

/// The content of a download.
#[derive(Clone, Debug)]
pub enum ExportFormat {
    /// The lines of `millrace consume --json`.
    Json,
    Csv(TimeZone),
    /// The bytes of one record's value.
    Value,
    /// One record's value for the clipboard: decoded by its schema, or in Base64 if it is binary.
    Text,
}

/// The sending side of a download.
#[derive(Debug)]
pub struct Export {
    format: ExportFormat,
    /// The offset of the only record to write. It may also be aborted or pending.
    only_offset: Option<i64>,
    written: u64,
    buffer: Vec<u8>,
    chunks: mpsc::Sender<Vec<u8>>,
}

impl MatchSink for Export {
    async fn write(&mut self, topic: &str, record: &ScannedRecord<'_>) -> Result<(), CliError> {
        // Producing the file again must not commit the records of an aborted transaction.
        if !record.is_committed() && self.only_offset.is_none() {
            return Ok(());
        }
        let out = &mut self.buffer;
        match &self.format {
            ExportFormat::Json => write_json(
                out,
                topic,
                record.partition,
                record.offset,
                record.timestamp,
                &record.raw,
                &[],
            ),
            ExportFormat::Csv(zone) => write_csv(out, record, zone),
            ExportFormat::Value => out.extend_from_slice(record.raw.value.unwrap_or_default()),
            ExportFormat::Text => {
                out.extend_from_slice(text_or_base64(record.decoded().value.unwrap_or_default()).as_bytes())
            }
        }
        self.written += 1;
        if self.buffer.len() >= CHUNK_BYTES {
            self.flush().await?;
        }
        Ok(())
    }
}

impl Export {
    /// Starts a download.
    pub fn new(format: ExportFormat, only_offset: Option<i64>, chunks: mpsc::Sender<Vec<u8>>) -> Self {
        let heading = if let ExportFormat::Csv(_) = format {
            CSV_HEADING
        } else {
            ""
        };
        Self {
            format,
            only_offset,
            written: 0,
            buffer: heading.into(),
            chunks,
        }
    }

    /// Sends the rest.
    ///
    /// # Errors
    /// The only record does not exist, or the browser has stopped reading.
    pub async fn finish(mut self) -> Result<(), CliError> {
        if self.written == 0
            && let Some(offset) = self.only_offset
        {
            return Err(CliError::Failed(format!(
                "Offset {offset} has no record. Retention or compaction may have removed it."
            )));
        }
        self.flush().await
    }

    async fn flush(&mut self) -> Result<(), CliError> {
        // A chunk ends with the record that exceeds its size.
        let chunk = std::mem::replace(
            &mut self.buffer,
            Vec::with_capacity(CHUNK_BYTES + CHUNK_BYTES / 4),
        );
        let sent = self.chunks.send_timeout(chunk, BROWSER_TIMEOUT).await;
        sent.map_err(|_| CliError::Failed("the browser has stopped reading".to_owned()))
    }
}

/// Borrows text, and encodes anything else.
fn text_or_base64(bytes: &[u8]) -> Cow<'_, str> {
    match str::from_utf8(bytes) {
        Ok(text) if !is_binary(text) => Cow::Borrowed(text),
        _ => Cow::Owned(STANDARD.encode(bytes)),
    }
}

fn write_csv(out: &mut Vec<u8>, scanned: &ScannedRecord<'_>, zone: &TimeZone) {
    let record = scanned.decoded();
    let mut notes = Vec::new();
    let mut text = |part: &str, bytes| {
        let text = text_or_base64(bytes);
        if let Cow::Owned(_) = text {
            notes.push(format!("{part} in Base64"));
        }
        text
    };
    let _ = write!(out, "{},{}", scanned.partition, scanned.offset);
    write_cell(out, &zoned_time(scanned.timestamp, zone));
    write_cell(out, &text("key", record.key.unwrap_or_default()));
    write_cell(out, &text("value", record.value.unwrap_or_default()));
    let headers = record.headers.map(|header| {
        let name = text("header name", header.key);
        match header.value {
            Some(value) => format!("{name}={}", text(&format!("header {name}"), value)),
            None => name.into_owned(),
        }
    });
    write_cell(out, &Vec::from_iter(headers).join(", "));
    if record.value.is_none() {
        notes.push("tombstone".to_owned());
    }
    write_cell(out, &notes.join(", "));
    out.extend_from_slice(b"\r\n");
}
