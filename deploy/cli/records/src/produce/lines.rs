//! Turns lines of input into records.

use bytes::Bytes;
use cli_client::TopicLeaders;
use cli_io::escapes::Separator;

use super::args::ProduceArgs;
use super::encoder::{Encoders, Messages};
use super::json;
use crate::producer::{Origin, ProducerRecord};

/// A test for lines that are unusual but may be intentional, and the warning about the first of them.
pub type LineWarning = (fn(&[u8]) -> bool, &'static str);

/// Parses the lines of one command in order.
pub struct LineParser<'a> {
    pub args: &'a ProduceArgs,
    pub encoders: Encoders,
    pub line_count: u64,
}

impl LineParser<'_> {
    /// Returns the record of the next line, or `None` if the line is skipped.
    ///
    /// # Errors
    /// The number of the line, and why it is invalid.
    pub fn parse(
        &mut self,
        line: Bytes,
        topic: &TopicLeaders,
        now_ms: i64,
    ) -> Result<Option<ProducerRecord>, String> {
        let args = self.args;
        self.line_count += 1;
        let origin = Origin::Line(self.line_count);
        let invalid = |reason: String| format!("{origin}: {reason}");
        let is_blank = line.trim_ascii().is_empty();
        if is_blank && skips_blank(args) {
            return Ok(None);
        }
        let mut record = ProducerRecord::new(origin, now_ms);
        let mut messages = Messages::default();
        if args.from_json {
            messages = json::read(&line, args, &mut record).map_err(invalid)?;
        } else if let Some(Separator(separator)) = &args.key_separator {
            let at = match memchr::memmem::find(&line, separator) {
                Some(at) => at,
                None if is_blank => return Ok(None),
                None => return Err(format!("{origin} has no key separator")),
            };
            let value = line.slice(at + separator.len()..);
            record.key = Some(line.slice(..at));
            if !(args.tombstone && value.is_empty()) {
                record.value = Some(value);
            }
        } else {
            record.value = Some(line);
        }
        if let Some(partition) = record.partition {
            topic
                .check_partition(partition)
                .map_err(|error| invalid(error.to_string()))?;
        }
        args.apply_to(&mut record);
        self.encoders.encode(&mut record, &messages).map_err(invalid)?;
        Ok(Some(record))
    }
}

/// Returns the warnings that apply with these options.
pub fn warnings(args: &ProduceArgs) -> Vec<LineWarning> {
    let mut warnings: Vec<LineWarning> = Vec::new();
    if args.from_json && !args.encode && !args.encode_key {
        warnings.push((
            |line| memchr::memmem::find(line, b"_schema\":").is_some() && str::from_utf8(line).is_ok(),
            "was decoded by a schema; its original bytes and schema ID are sent, so use --encode or \
             --encode-key if you have edited it or it is from another registry",
        ));
    }
    if args.raw || args.from_json {
        return warnings;
    }
    if !skips_blank(args) && args.key_separator.is_none() {
        warnings.push((
            |line| line.trim_ascii().is_empty(),
            "is blank and is sent as a record; use --skip-empty to skip blank lines",
        ));
    }
    warnings.push((
        |line| memchr::memchr(0, line).is_some() || simdutf8::basic::from_utf8(line).is_err(),
        "is not UTF-8 text and is sent unchanged; use --encoding (such as --encoding latin1) to convert the input",
    ));
    warnings.push((
        |line| line.starts_with(br#"{"headers":["#),
        "looks like the output of `consume --json` and is sent as text; use --from-json to send the record in it",
    ));
    warnings
}

const fn skips_blank(args: &ProduceArgs) -> bool {
    args.skip_empty || args.encode || args.from_json
}
