//! Prints records to standard output.

use std::borrow::Cow;
use std::io::Write as _;
use std::rc::Rc;

use cli_io::error::CliError;
use cli_io::terminal::{Style, TrackedStdout};
use schema_formats::framing::RecordPart;

use super::args::ConsumeArgs;
use super::decoder::{Decoded, Decoder};
use super::format;
use super::record::ConsumerRecord;
use super::timeout::ReadTimeout;

/// Appends the text of a record.
pub type Formatter = Box<dyn FnMut(&ConsumerRecord, &mut Vec<u8>)>;

/// Prints records and tracks when to stop.
pub struct Printer {
    /// `None` prints the value and a line feed.
    formatter: Option<Formatter>,
    style: Style,
    max_messages: Option<u64>,
    read_timeout: Rc<ReadTimeout>,
    stdout_closed: bool,
    /// Kept between calls, because new memory costs a page fault for every few records.
    buffer: Vec<u8>,
    pub(super) decoder: Option<Decoder>,
}

impl Printer {
    /// Creates a printer for the command's record limit.
    pub fn new(
        args: &ConsumeArgs,
        style: Style,
        formatter: Option<Formatter>,
        read_timeout: Rc<ReadTimeout>,
    ) -> Self {
        Self {
            formatter,
            style,
            max_messages: args.max_messages,
            read_timeout,
            stdout_closed: false,
            buffer: Vec::new(),
            decoder: None,
        }
    }

    /// Returns the number of records that may still be printed.
    pub fn records_left(&self) -> u64 {
        match self.max_messages {
            _ if self.stdout_closed => 0,
            Some(max) => max.saturating_sub(self.read_timeout.printed()),
            None => u64::MAX,
        }
    }

    /// Fetches what [`Self::print`] needs for these records.
    ///
    /// # Errors
    /// A schema cannot be fetched.
    pub async fn prepare(&mut self, records: &[ConsumerRecord]) -> Result<(), CliError> {
        match &mut self.decoder {
            Some(decoder) => decoder.load_schemas(records).await,
            None => Ok(()),
        }
    }

    /// Prints as many records as the limit allows and returns their number, or 0 if standard output is closed.
    pub fn print(&mut self, records: &[ConsumerRecord]) -> usize {
        if records.is_empty() {
            return 0;
        }
        self.read_timeout.record_progress(0);
        let mut text = std::mem::take(&mut self.buffer);
        text.clear();
        let take = usize::try_from(self.records_left())
            .unwrap_or(usize::MAX)
            .min(records.len());
        for record in records.iter().take(take) {
            self.write(record, &mut text);
        }
        if TrackedStdout
            .write_all(&text)
            .and_then(|()| TrackedStdout.flush())
            .is_err()
        {
            // A closed output ends the command. Records that it did not accept must not be committed.
            self.stdout_closed = true;
            return 0;
        }
        self.buffer = text;
        self.read_timeout.record_progress(take as u64);
        take
    }

    fn write(&mut self, record: &ConsumerRecord, text: &mut Vec<u8>) {
        let decoded = self
            .decoder
            .as_mut()
            .map(|decoder| decoder.decode(record))
            .unwrap_or_default();
        if self.style == Style::Json {
            format::write_decoded_json(text, record, &decoded);
            return;
        }
        let mut record = Cow::Borrowed(record);
        for Decoded { part, json, .. } in decoded {
            let record = record.to_mut();
            let payload = if part == RecordPart::Key {
                &mut record.key
            } else {
                &mut record.value
            };
            *payload = Some(json.into());
        }
        match &mut self.formatter {
            Some(formatter) => formatter(&record, text),
            None => {
                text.extend_from_slice(record.value.as_deref().unwrap_or_default());
                text.push(b'\n');
            }
        }
    }
}
