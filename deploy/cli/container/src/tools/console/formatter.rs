//! Formats records, with the properties of Kafka's `DefaultMessageFormatter`.

use std::io::Write as _;

use bytes::Bytes;
use cli_io::error::CliError;
use cli_records::consume::record::ConsumerRecord;
use wire::batch::TimestampType;

use super::properties::Properties;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Field {
    Timestamp,
    Partition,
    Offset,
    Delivery,
    Epoch,
    Headers,
    Key,
    Value,
}

/// The fields in the order in which they are printed.
const FIELDS: [(&str, Field); 8] = [
    ("print.timestamp", Field::Timestamp),
    ("print.partition", Field::Partition),
    ("print.offset", Field::Offset),
    ("print.delivery", Field::Delivery),
    ("print.epoch", Field::Epoch),
    ("print.headers", Field::Headers),
    ("print.key", Field::Key),
    ("print.value", Field::Value),
];

#[derive(Clone, Copy)]
enum Deserializer {
    Text,
    /// A signed big-endian number of this many bytes.
    Integer(usize),
}

impl Deserializer {
    fn new(properties: &mut Properties, key: &str) -> Result<Self, CliError> {
        let class = properties.take(key);
        match class.as_deref().and_then(|class| class.trim().rsplit('.').next()) {
            None | Some("StringDeserializer") => Ok(Self::Text),
            Some("LongDeserializer") => Ok(Self::Integer(8)),
            Some("IntegerDeserializer") => Ok(Self::Integer(4)),
            Some("ShortDeserializer") => Ok(Self::Integer(2)),
            Some(_) => Err(CliError::usage(format!(
                "{key}: only the deserializers for String, Long, Integer and Short are available; for records with a \
                 schema, use `millrace consume --decode`"
            ))),
        }
    }
}

/// The layout of a printed record.
pub struct MessageFormatter {
    fields: Vec<Field>,
    key_separator: String,
    line_separator: String,
    headers_separator: String,
    null_literal: String,
    key: Deserializer,
    value: Deserializer,
}

impl MessageFormatter {
    /// Takes its keys from the properties.
    pub fn new(properties: &mut Properties) -> Result<Self, CliError> {
        let mut fields = Vec::new();
        for (key, field) in FIELDS {
            if properties.parse(key)?.unwrap_or(field == Field::Value) {
                fields.push(field);
            }
        }
        let mut text = |key, default: &str| properties.take(key).unwrap_or_else(|| default.to_owned());
        Ok(Self {
            fields,
            key_separator: text("key.separator", "\t"),
            line_separator: text("line.separator", "\n"),
            headers_separator: text("headers.separator", ","),
            null_literal: text("null.literal", "null"),
            key: Deserializer::new(properties, "key.deserializer")?,
            value: Deserializer::new(properties, "value.deserializer")?,
        })
    }

    /// Appends a record.
    pub fn write(&self, record: &ConsumerRecord, out: &mut Vec<u8>) {
        for (index, field) in self.fields.iter().enumerate() {
            self.write_field(*field, record, out)
                .expect("writing to a vector cannot fail");
            let is_last = index + 1 == self.fields.len();
            out.extend(
                if is_last {
                    &self.line_separator
                } else {
                    &self.key_separator
                }
                .as_bytes(),
            );
        }
    }

    fn write_field(&self, field: Field, record: &ConsumerRecord, out: &mut Vec<u8>) -> std::io::Result<()> {
        match field {
            Field::Timestamp => match record.timestamp_type {
                TimestampType::CreateTime => write!(out, "CreateTime:{}", record.timestamp),
                TimestampType::LogAppendTime => write!(out, "LogAppendTime:{}", record.timestamp),
            },
            Field::Partition => write!(out, "Partition:{}", record.partition),
            Field::Offset => write!(out, "Offset:{}", record.offset),
            // Kafka's console consumer passes neither to its formatter.
            Field::Delivery => write!(out, "Delivery:NOT_PRESENT"),
            Field::Epoch => write!(out, "Epoch:NOT_PRESENT"),
            Field::Headers if record.headers.is_empty() => write!(out, "NO_HEADERS"),
            Field::Headers => {
                for (index, (name, value)) in record.headers.iter().enumerate() {
                    if index > 0 {
                        out.extend(self.headers_separator.as_bytes());
                    }
                    out.extend_from_slice(name);
                    out.push(b':');
                    self.write_bytes(value.as_ref(), Deserializer::Text, out)?;
                }
                Ok(())
            }
            Field::Key => self.write_bytes(record.key.as_ref(), self.key, out),
            Field::Value => self.write_bytes(record.value.as_ref(), self.value, out),
        }
    }

    /// Bytes that do not have the length of the number are printed unchanged.
    fn write_bytes(
        &self,
        bytes: Option<&Bytes>,
        deserializer: Deserializer,
        out: &mut Vec<u8>,
    ) -> std::io::Result<()> {
        match (bytes, deserializer) {
            (None, _) => out.write_all(self.null_literal.as_bytes()),
            (Some(bytes), Deserializer::Integer(size)) if bytes.len() == size => {
                write!(out, "{}", bytes::Buf::get_int(&mut &bytes[..], size))
            }
            (Some(bytes), _) => out.write_all(bytes),
        }
    }
}
