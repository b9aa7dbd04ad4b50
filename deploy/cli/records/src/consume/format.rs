//! Formats a record with a template or as JSON.

use std::io::{self, Write as _};
use std::str::FromStr;

use base64::display::Base64Display;
use base64::engine::general_purpose::STANDARD;
use cli_io::escapes::split_escape;
use schema_formats::framing::{RecordPart, SchemaId};
use wire::batch::{Header, Record};

use super::decoder::Decoded;
use super::json_string;
use super::record::ConsumerRecord;

/// An output template with placeholders for the fields of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordFormat(Vec<Token>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Token {
    Text(Vec<u8>),
    Topic,
    Partition,
    Offset,
    Timestamp,
    Key,
    Value,
    Headers,
}

impl FromStr for RecordFormat {
    type Err = String;

    /// `%t` topic, `%p` partition, `%o` offset, `%T` time, `%k` key, `%v` or `%s` value, `%h` headers, `%%`, and escapes.
    fn from_str(text: &str) -> Result<Self, String> {
        if text == "json" {
            return Err("this is a template, which would print that word; use --json".to_owned());
        }
        let unknown = |what: &str, next: Option<char>| format!("unknown {what}{}", String::from_iter(next));
        let mut tokens: Vec<Token> = Vec::new();
        let mut chars = text.chars();
        while let Some(ch) = chars.next() {
            let token = match ch {
                '%' => match chars.next() {
                    Some('t') => Token::Topic,
                    Some('p') => Token::Partition,
                    Some('o') => Token::Offset,
                    Some('T') => Token::Timestamp,
                    Some('k') => Token::Key,
                    Some('v' | 's') => Token::Value,
                    Some('h') => Token::Headers,
                    Some('%') => Token::Text(vec![b'%']),
                    other => return Err(unknown("format specifier %", other)),
                },
                '\\' => {
                    let escape = &text[text.len() - chars.as_str().len() - 1..];
                    let (byte, rest) =
                        split_escape(escape).ok_or_else(|| unknown("escape sequence \\", chars.next()))?;
                    chars = rest.chars();
                    Token::Text(vec![byte])
                }
                _ => Token::Text(ch.to_string().into_bytes()),
            };
            match (tokens.last_mut(), token) {
                (Some(Token::Text(literal)), Token::Text(text)) => literal.extend(text),
                (_, token) => tokens.push(token),
            }
        }
        Ok(Self(tokens))
    }
}

impl RecordFormat {
    /// Writes a record. Bytes are copied unchanged, and null fields are written as nothing.
    pub fn write(&self, record: &ConsumerRecord, out: &mut Vec<u8>) {
        for token in &self.0 {
            match token {
                Token::Text(text) => out.extend_from_slice(text),
                Token::Topic => out.extend_from_slice(record.topic.as_bytes()),
                Token::Partition => write_number(out, record.partition.into()),
                Token::Offset => write_number(out, record.offset),
                Token::Timestamp => write_number(out, record.timestamp),
                Token::Key => out.extend_from_slice(record.key.as_deref().unwrap_or_default()),
                Token::Value => out.extend_from_slice(record.value.as_deref().unwrap_or_default()),
                Token::Headers => write_headers(record, out),
            }
        }
    }
}

fn write_headers(record: &ConsumerRecord, out: &mut Vec<u8>) {
    for (index, (key, value)) in record.headers.iter().enumerate() {
        if index > 0 {
            out.push(b',');
        }
        out.extend_from_slice(key);
        out.push(b'=');
        out.extend_from_slice(value.as_deref().unwrap_or_default());
    }
}

/// Appends a record as a line of `consume --json`, from which `produce --from-json` restores its bytes. It allocates
/// only to grow `out`.
pub fn write_json(
    out: &mut Vec<u8>,
    topic: &str,
    partition: i32,
    offset: i64,
    timestamp: i64,
    record: &Record<'_>,
    decoded: &[Decoded],
) {
    let line = JsonLine {
        topic,
        partition,
        offset,
        timestamp,
        key: record.key,
        value: record.value,
    };
    line.write(out, record.headers, decoded)
        .expect("writing to a vector cannot fail");
}

/// Like [`write_json`], for a record of which schemas may have decoded parts.
pub(super) fn write_decoded_json(out: &mut Vec<u8>, record: &ConsumerRecord, decoded: &[Decoded]) {
    let line = JsonLine {
        topic: &record.topic,
        partition: record.partition,
        offset: record.offset,
        timestamp: record.timestamp,
        key: record.key.as_deref(),
        value: record.value.as_deref(),
    };
    let headers = record.headers.iter().map(|(key, value)| Header {
        key,
        value: value.as_deref(),
    });
    line.write(out, headers, decoded)
        .expect("writing to a vector cannot fail");
}

struct JsonLine<'a> {
    topic: &'a str,
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Option<&'a [u8]>,
    value: Option<&'a [u8]>,
}

impl JsonLine<'_> {
    fn write<'a>(
        &self,
        out: &mut Vec<u8>,
        headers: impl Iterator<Item = Header<'a>>,
        decoded: &[Decoded],
    ) -> io::Result<()> {
        out.extend(br#"{"headers":["#);
        for (index, header) in headers.enumerate() {
            if index > 0 {
                out.push(b',');
            }
            out.push(b'{');
            write_part(out, RecordPart::Key, Some(header.key), &[])?;
            out.push(b',');
            write_part(out, RecordPart::Value, header.value, &[])?;
            out.push(b'}');
        }
        out.extend(b"],");
        write_part(out, RecordPart::Key, self.key, decoded)?;
        out.extend(br#","offset":"#);
        write_number(out, self.offset);
        out.extend(br#","partition":"#);
        write_number(out, self.partition.into());
        out.extend(br#","timestamp":"#);
        write_number(out, self.timestamp);
        out.extend(br#","topic":"#);
        json_string::write(out, self.topic);
        out.push(b',');
        write_part(out, RecordPart::Value, self.value, decoded)?;
        out.write_all(b"}\n")
    }
}

/// Writes a key or a value, and adds its bytes in Base64 unless the text has exactly those.
fn write_part(
    out: &mut Vec<u8>,
    part: RecordPart,
    bytes: Option<&[u8]>,
    decoded: &[Decoded],
) -> io::Result<()> {
    let name = part.name();
    json_string::write(out, name);
    out.push(b':');
    let Some(bytes) = bytes else {
        return out.write_all(b"null");
    };
    if let Some(Decoded {
        id, json, message, ..
    }) = decoded.iter().find(|decoded| decoded.part == part)
    {
        // The JSON is inserted as it is, which keeps its order and its numbers.
        match id {
            SchemaId::Id(id) => write!(out, r#"{json},"{name}_schema":{id}"#)?,
            SchemaId::Guid(guid) => write!(out, r#"{json},"{name}_schema":"{guid}""#)?,
        }
        if let Some(message) = message {
            write!(out, r#","{name}_message":"{message}""#)?;
        }
    } else if let Ok(text) = simdutf8::compat::from_utf8(bytes) {
        json_string::write(out, text);
        return Ok(());
    } else {
        json_string::write_lossy(out, bytes);
    }
    write!(
        out,
        r#","{name}_base64":"{}""#,
        Base64Display::new(bytes, &STANDARD)
    )
}

fn write_number(out: &mut Vec<u8>, number: i64) {
    out.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn record() -> ConsumerRecord {
        ConsumerRecord {
            topic: "orders".to_owned(),
            partition: 3,
            offset: 17,
            codec: wire::codec::Codec::None,
            timestamp: 1000,
            timestamp_type: wire::batch::TimestampType::CreateTime,
            key: Some(Bytes::from_static(b"k")),
            value: None,
            headers: vec![
                (Bytes::from_static(b"a"), None),
                (Bytes::from_static(b"b"), Some(Bytes::from_static(b"1"))),
            ],
        }
    }

    #[test]
    fn template_substitutes_record_fields() {
        let template: RecordFormat = r"%t-%p@%o %T [%k] [%v] %h 100%%\t\\\n".parse().unwrap();
        let mut out = Vec::new();
        template.write(&record(), &mut out);
        assert_eq!(
            String::from_utf8(out).unwrap(),
            "orders-3@17 1000 [k] [] a=,b=1 100%\t\\\n"
        );
    }

    #[test]
    fn unknown_specifiers_and_escapes_are_rejected() {
        assert!("%x".parse::<RecordFormat>().is_err());
        assert!("50%".parse::<RecordFormat>().is_err());
        assert!(r"\q".parse::<RecordFormat>().is_err());
    }

    #[test]
    fn json_has_base64_only_beside_a_part_whose_text_is_not_its_bytes() {
        let decoded = Decoded {
            message: None,
            part: RecordPart::Key,
            id: SchemaId::Id(4),
            json: "[1.0]".to_owned(),
        };
        let mut out = Vec::new();
        write_decoded_json(&mut out, &record(), &[decoded]);
        let expected = concat!(
            r#"{"headers":[{"key":"a","value":null},{"key":"b","value":"1"}],"#,
            r#""key":[1.0],"key_schema":4,"key_base64":"aw==","#,
            r#""offset":17,"partition":3,"timestamp":1000,"topic":"orders","value":null}"#,
            "\n"
        );
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }
}
