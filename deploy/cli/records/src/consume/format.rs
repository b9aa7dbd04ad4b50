//! Formats a record with a template or as JSON.

use std::str::FromStr;

use schema_formats::framing::SchemaId;
use serde_json::{Value, json};

use super::decoder::Decoded;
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

    /// `%t` topic, `%p` partition, `%o` offset, `%T` time, `%k` key, `%v` or `%s` value, `%h` headers, `%%`; `\n`, `\t`, `\\`, `\0`.
    fn from_str(text: &str) -> Result<Self, String> {
        let mut tokens = Vec::new();
        let mut literal = Vec::new();
        let mut chars = text.chars();
        while let Some(ch) = chars.next() {
            let token = match (ch, ch == '%' || ch == '\\') {
                ('%', _) => match chars.next() {
                    Some('t') => Token::Topic,
                    Some('p') => Token::Partition,
                    Some('o') => Token::Offset,
                    Some('T') => Token::Timestamp,
                    Some('k') => Token::Key,
                    Some('v' | 's') => Token::Value,
                    Some('h') => Token::Headers,
                    Some('%') => Token::Text(vec![b'%']),
                    other => {
                        return Err(format!(
                            "unknown format specifier %{}",
                            other.map_or(String::new(), String::from)
                        ));
                    }
                },
                ('\\', _) => match chars.next() {
                    Some('n') => Token::Text(vec![b'\n']),
                    Some('t') => Token::Text(vec![b'\t']),
                    Some('0') => Token::Text(vec![0]),
                    Some('\\') => Token::Text(vec![b'\\']),
                    other => {
                        return Err(format!(
                            "unknown escape sequence \\{}",
                            other.map_or(String::new(), String::from)
                        ));
                    }
                },
                (ch, _) => Token::Text(ch.to_string().into_bytes()),
            };
            match token {
                Token::Text(text) => literal.extend(text),
                part => {
                    if !literal.is_empty() {
                        tokens.push(Token::Text(std::mem::take(&mut literal)));
                    }
                    tokens.push(part);
                }
            }
        }
        if !literal.is_empty() {
            tokens.push(Token::Text(literal));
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
                Token::Partition => out.extend_from_slice(record.partition.to_string().as_bytes()),
                Token::Offset => out.extend_from_slice(record.offset.to_string().as_bytes()),
                Token::Timestamp => out.extend_from_slice(record.timestamp.to_string().as_bytes()),
                Token::Key => out.extend_from_slice(record.key.as_deref().unwrap_or_default()),
                Token::Value => out.extend_from_slice(record.value.as_deref().unwrap_or_default()),
                Token::Headers => write_headers(record, out),
            }
        }
    }
}

fn write_headers(record: &ConsumerRecord, out: &mut Vec<u8>) {
    for (index, (key, value)) in record.headers.iter().enumerate() {
        if 0 < index {
            out.push(b',');
        }
        out.extend_from_slice(key);
        out.push(b'=');
        out.extend_from_slice(value.as_deref().unwrap_or_default());
    }
}

/// Formats a record as a line of JSON. The decoded parts are inserted as they are, which keeps their order and their numbers.
pub fn json_line(record: &ConsumerRecord, decoded: &[Decoded]) -> String {
    let mut object = json(record);
    let mut inserted = String::new();
    for Decoded { part, id, json } in decoded {
        object
            .as_object_mut()
            .and_then(|members| members.remove(part.name()));
        object[format!("{}_schema", part.name())] = match id {
            SchemaId::Id(id) => (*id).into(),
            SchemaId::Guid(guid) => guid.to_string().into(),
        };
        inserted += &format!(",\"{}\":{json}", part.name());
    }
    let mut line = object.to_string();
    line.insert_str(line.len() - 1, &inserted);
    line + "\n"
}

/// Formats a record as a JSON object. Invalid UTF-8 becomes replacement characters.
fn json(record: &ConsumerRecord) -> Value {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let headers: Vec<Value> = record
        .headers
        .iter()
        .map(|(key, value)| json!({ "key": text(key), "value": value.as_deref().map(text) }))
        .collect();
    json!({
        "topic": record.topic,
        "partition": record.partition,
        "offset": record.offset,
        "timestamp": record.timestamp,
        "key": record.key.as_deref().map(text),
        "value": record.value.as_deref().map(text),
        "headers": headers,
    })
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
            timestamp: 1000,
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
    fn json_distinguishes_null_from_empty() {
        let displayed = json(&record());
        assert_eq!(
            (displayed["value"].is_null(), &displayed["headers"][1]["value"]),
            (true, &json!("1"))
        );
    }
}
