//! The records that a user has requested.

use std::collections::BTreeMap;

use crate::field_filter::FieldFilter;
use cli_client::offsets::OffsetSpec;
use cli_io::time::{EPOCH_MILLIS, parse_date};
use jiff::tz::TimeZone;
use memchr::{memchr, memmem};
use wire::batch::Record;

use super::json_escapes::unescape;

/// A scan stops after this many records or bytes, and offers to continue.
pub const SCANNED_RECORDS_MAX: u64 = 1_000_000;
pub const SCANNED_BYTES_MAX: u64 = 256 << 20;

/// The number of records on a page, by default and at most.
pub const DEFAULT_COUNT: usize = 50;
pub const COUNT_MAX: usize = 500;

/// Where a scan starts, and which of the matching records it keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ScanMode {
    /// The last records of the topic.
    Newest,
    /// The first records from a position.
    From(OffsetSpec),
    /// The records that arrive from now on.
    Tail,
}

impl ScanMode {
    /// Parses a position as `millrace consume --offset` takes it. A time needs no `@`, `#` marks any number as an
    /// offset, and no position means the newest records.
    ///
    /// # Errors
    /// Returns a message with the accepted forms.
    pub fn from_position(text: &str, zone: &TimeZone) -> Result<Self, String> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(Self::Newest);
        }
        if let Some(time_ms) = parse_time(text.trim_start_matches('@'), zone) {
            return Ok(Self::From(OffsetSpec::Timestamp(time_ms)));
        }
        // The pages show offsets with separators.
        let position = text.trim_start_matches('#').replace(',', "");
        position.parse().map(Self::From).map_err(|_| {
format!("{text:?} is not a position. Enter `beginning`, an offset, `-100` for the last 100 records of each \
                 partition, `-1h` for the last hour, or a time such as `2026-03-01T14:30`.") })
    }
}

/// Parses a time, which is in `zone` unless it names its own offset.
fn parse_time(text: &str, zone: &TimeZone) -> Option<i64> {
    // Hardly any partition has such offsets.
    if let Ok(number) = text.parse() {
        return EPOCH_MILLIS.contains(&number).then_some(number);
    }
    let utc_ms = parse_date(text)?;
    let has_offset = text
        .split_once(':')
        .is_some_and(|(_, rest)| rest.contains(['Z', 'z', '+', '-']));
    if has_offset {
        return Some(utc_ms);
    }
    let local = TimeZone::UTC.to_datetime(jiff::Timestamp::from_millisecond(utc_ms).ok()?);
    Some(zone.to_timestamp(local).ok()?.as_millisecond().max(0))
}

/// The conditions that a record must all meet. The texts are contained in their parts, and an empty one matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordFilter {
    pub key: String,
    pub value: String,
    /// Part of a header's name or value, or `NAME=TEXT` for part of the value of that header.
    pub header: String,
    /// Part of the key, the value or a header.
    pub anywhere: String,
    /// The whole key: as text, as a JSON string, or as the number that Java's serializers write.
    pub exact_key: Option<String>,
    /// The names of headers, each with its whole value if that matters.
    pub exact_headers: Vec<(String, Option<String>)>,
    /// Fields of the value.
    pub fields: Vec<FieldFilter>,
}

impl RecordFilter {
    /// Returns true if every record matches.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns true if the record matches. The comparison is by bytes, so case matters, but JSON escapes do not.
    pub fn matches(&self, record: &Record<'_>) -> bool {
        let value = record.value.unwrap_or_default();
        let has_header = |(name, text): &(String, Option<String>)| {
            let mut headers = record.headers;
            headers.any(|header| {
                header.key == name.as_bytes()
                    && text
                        .as_ref()
                        .is_none_or(|text| header.value == Some(text.as_bytes()))
            })
        };
        self.exact_key
            .as_ref()
            .is_none_or(|text| record.key.is_some_and(|key| is_key(key, text)))
            && self.exact_headers.iter().all(has_header)
            && contains(record.key, &self.key)
            && contains(record.value, &self.value)
            && self.matches_header(record)
            && self.matches_anywhere(record)
            && self.fields.iter().all(|field| field.matches(value))
    }

    fn matches_anywhere(&self, record: &Record<'_>) -> bool {
        let has_text = |part| contains(part, &self.anywhere);
        let mut headers = record.headers;
        has_text(record.key)
            || has_text(record.value)
            || headers.any(|header| has_text(Some(header.key)) || has_text(header.value))
    }

    fn matches_header(&self, record: &Record<'_>) -> bool {
        let mut headers = record.headers;
        let named = self.header.split_once('=');
        self.header.is_empty()
            || headers.any(|header| {
                contains(Some(header.key), &self.header)
                    || contains(header.value, &self.header)
                    || named.is_some_and(|(name, text)| {
                        header.key == name.as_bytes() && contains(header.value, text)
                    })
            })
    }
}

/// Returns true if the text is the whole key.
pub(super) fn is_key(key: &[u8], text: &str) -> bool {
    if key == text.as_bytes() {
        return true;
    }
    if let [b'"', content @ .., b'"'] = key
        && (content == text.as_bytes() || (content.contains(&b'\\') && unescape(content) == text.as_bytes()))
    {
        return true;
    }
    java_number(key).is_some_and(|number| text.parse() == Ok(number))
}

/// Reads a key as Java's `IntegerSerializer` or `LongSerializer` writes it.
fn java_number(key: &[u8]) -> Option<i64> {
    match key.len() {
        4 => Some(i32::from_be_bytes(key.try_into().ok()?).into()),
        8 => Some(i64::from_be_bytes(key.try_into().ok()?)),
        _ => None,
    }
}

/// Returns the number to show for a key that is no text.
pub(super) fn binary_number(key: &[u8]) -> Option<i64> {
    let is_text = str::from_utf8(key).is_ok_and(|text| !text.contains(char::is_control));
    if is_text { None } else { java_number(key) }
}

fn contains(bytes: Option<&[u8]>, text: &str) -> bool {
    let bytes = bytes.unwrap_or_default();
    let has_text = |bytes: &[u8]| memmem::find(bytes, text.as_bytes()).is_some();
    text.is_empty() || has_text(bytes) || (memchr(b'\\', bytes).is_some() && has_text(&unescape(bytes)))
}

/// A request for records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordQuery {
    pub topic: String,
    /// `None` means all partitions.
    pub partition: Option<i32>,
    pub mode: ScanMode,
    /// The position before which the scan ends.
    pub until: Option<OffsetSpec>,
    /// The matches are only counted.
    pub wants_summary: bool,
    pub filter: RecordFilter,
    /// The context of the schema IDs. With `None`, the topic's subjects decide.
    pub schema_context: Option<String>,
    pub count: usize,
    /// The offsets at which the previous page ended. They take the place of the position.
    pub resume: BTreeMap<i32, i64>,
}

impl RecordQuery {
    /// Returns false for a record that lies among those of a range of time, but has a timestamp outside of it. Browsing
    /// shows the log as it is.
    pub(super) fn is_in_time(&self, timestamp: i64) -> bool {
        let is_browsing = self.until.is_none() && self.filter.is_empty() && !self.wants_summary;
        let is_early = matches!(self.mode, ScanMode::From(OffsetSpec::Timestamp(from)) if timestamp < from);
        let is_late = matches!(self.until, Some(OffsetSpec::Timestamp(until)) if until <= timestamp);
        is_browsing || !(is_early || is_late)
    }
}

/// Formats offsets as `0:15,1:20`.
pub fn format_resume(offsets: &BTreeMap<i32, i64>) -> String {
    Vec::from_iter(
        offsets
            .iter()
            .map(|(partition, offset)| format!("{partition}:{offset}")),
    )
    .join(",")
}

/// Parses the output of [`format_resume`].
pub fn parse_resume(text: &str) -> Option<BTreeMap<i32, i64>> {
    let pair = |pair: &str| {
        let (partition, offset) = pair.split_once(':')?;
        partition.parse().ok().zip(offset.parse().ok())
    };
    text.split_terminator(',').map(pair).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn positions_are_those_of_consume_with_times_in_the_chosen_zone() {
        let zone = TimeZone::get("Europe/Berlin").unwrap();
        for (text, spec) in [
            ("1,017 ", OffsetSpec::Offset(1017)),
            ("-5", OffsetSpec::BeforeLatest(5)),
            ("1970-01-02 01:00", OffsetSpec::Timestamp(86_400_000)),
            ("1970-01-02T00:00Z", OffsetSpec::Timestamp(86_400_000)),
            ("2020-07-01 02:00", OffsetSpec::Timestamp(1_593_561_600_000)),
            ("1700000000000", OffsetSpec::Timestamp(1_700_000_000_000)),
            ("#1700000000000", OffsetSpec::Offset(1_700_000_000_000)),
        ] {
            assert_eq!(
                ScanMode::from_position(text, &zone),
                Ok(ScanMode::From(spec)),
                "{text}"
            );
        }
        assert!(
            ScanMode::from_position("yesterday", &zone)
                .unwrap_err()
                .contains("beginning")
        );
    }

    #[test]
    fn a_search_finds_text_behind_json_escapes() {
        let value = br#"{"name": "Zo\u00EB \ud83d\ude00", "url": "a\/b"}"#;
        for text in ["Zoë 😀", r"Zo\u00EB", "a/b"] {
            assert!(contains(Some(value), text), "{text}");
        }
        assert!(!contains(Some(value), "Zoe"));
    }

    #[test]
    fn an_exact_key_matches_in_each_form_that_producers_write() {
        for key in [
            &b"42"[..],
            b"\"42\"",
            &42_i32.to_be_bytes(),
            &42_i64.to_be_bytes(),
        ] {
            assert!(is_key(key, "42"), "{key:?}");
            assert!(!is_key(key, "4") && !is_key(key, "420"), "{key:?}");
        }
        assert!(is_key(br#""Zo\u00EB""#, "Zoë"));
        assert!(is_key(b"abcd", &i32::from_be_bytes(*b"abcd").to_string()));
    }

    proptest! {
        #[test]
        fn resume_offsets_round_trip(offsets: BTreeMap<i32, i64>) {
            prop_assert_eq!(parse_resume(&format_resume(&offsets)), Some(offsets));
        }

        #[test]
        fn any_text_is_parsed_or_rejected(text in "[-@:,T0-9 a-z]{0,24}") {
            prop_assert_eq!(ScanMode::from_position(&text, &TimeZone::UTC) == Ok(ScanMode::Newest), text.trim().is_empty());
            prop_assert!(parse_resume(&text).is_none_or(|offsets| offsets.len() <= text.matches(':').count()));
        }
    }
}
