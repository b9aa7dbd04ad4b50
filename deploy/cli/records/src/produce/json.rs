//! `millrace produce --from-json`: reads the lines that `consume --json` or `kcat -J` prints.

use std::collections::BTreeMap;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;

use super::args::ProduceArgs;
use super::encoder::Messages;
use crate::producer::ProducerRecord;
use crate::raw_json;

/// The JSON text of each field. It goes to the encoder as it is, so that no number is rounded.
type Object<'a> = BTreeMap<String, &'a str>;

const NULL: &str = "null";

/// The names of the fields for a key or a value.
struct Fields {
    text: &'static str,
    base64: &'static str,
    schema: &'static str,
    encode_option: &'static str,
}

const KEY: Fields = Fields {
    text: "key",
    base64: "key_base64",
    schema: "key_schema",
    encode_option: "--encode-key",
};
const VALUE: Fields = Fields {
    text: "value",
    base64: "value_base64",
    schema: "value_schema",
    encode_option: "--encode",
};

/// Fills a record from a line, and returns the Protobuf messages that it names.
///
/// # Errors
/// The reason why the line is not a record.
pub fn read(line: &[u8], args: &ProduceArgs, record: &mut ProducerRecord) -> Result<Messages, String> {
    let no_object = |column: usize| {
        format!("column {column}: expected one JSON object per line, as `millrace consume --json` prints")
    };
    let line = str::from_utf8(line).map_err(|error| {
        let column = error.valid_up_to() + 1;
        format!("column {column}: this is not UTF-8; `kcat -J` cannot print binary records, but `millrace consume --json` can")
    })?;
    raw_json::check(line).map_err(|error| no_object(error.column()))?;
    let mut object = read_object(line).ok_or_else(|| no_object(1))?;
    if object.contains_key("payload") && !object.contains_key(VALUE.text) {
        take_kcat_fields(&mut object, &mut record.headers)?;
    }
    // A mistake must not delete a key.
    if !object.contains_key(VALUE.text) && object.get(VALUE.base64).is_none_or(|base64| *base64 == NULL) {
        return Err("the field `value` is missing; a tombstone has \"value\":null".to_owned());
    }
    for (fields, is_encoded, part) in [
        (&KEY, args.encode_key, &mut record.key),
        (&VALUE, args.encode, &mut record.value),
    ] {
        *part = if is_encoded {
            take_json(&mut object, fields)?
        } else {
            take_bytes(&mut object, fields)?
        };
    }
    let headers: Option<Vec<Object<'_>>> = match object.remove("headers") {
        None | Some(NULL) => Some(Vec::new()),
        Some(list) => raw_json::items(list).and_then(|items| items.map(read_object).collect()),
    };
    for mut header in headers.ok_or("`headers` must be a list of objects with `key` and `value`")? {
        let name = take_bytes(&mut header, &KEY)?.ok_or("a header has no `key`")?;
        let value = take_bytes(&mut header, &VALUE)?;
        check_rest(&header, &[])?;
        // The encoder names the schema in a prefix, which such a header would hide.
        let is_outdated =
            args.encode_key && name == "__key_schema_id" || args.encode && name == "__value_schema_id";
        if !is_outdated {
            record.headers.push((name, value));
        }
    }
    if args.keep_partition {
        record.partition = Some(number(&object, "partition")?);
    }
    if args.keep_timestamp {
        record.timestamp = number(&object, "timestamp")?;
    }
    let messages = Messages {
        key: take_message(&mut object, "key_message")?,
        value: take_message(&mut object, "value_message")?,
    };
    check_rest(&object, &["topic", "partition", "offset", "timestamp"])?;
    Ok(messages)
}

/// Renames the fields of `kcat -J`, and removes its headers, which are one list of names and values.
fn take_kcat_fields(
    object: &mut Object<'_>,
    headers: &mut Vec<(Bytes, Option<Bytes>)>,
) -> Result<(), String> {
    for (theirs, ours) in [("payload", VALUE.text), ("ts", "timestamp")] {
        if let Some(json) = object.remove(theirs) {
            object.insert(ours.to_owned(), json);
        }
    }
    object.remove("tstype");
    object.remove("broker");
    let Some(list) = object.remove("headers") else {
        return Ok(());
    };
    let invalid = "kcat's `headers` must be a list of names and values";
    let mut items = raw_json::items(list).ok_or(invalid)?;
    while let Some(name) = items.next() {
        let value = match items.next().ok_or(invalid)? {
            NULL => None,
            json => Some(raw_json::string(json).ok_or(invalid)?.into()),
        };
        headers.push((raw_json::string(name).ok_or(invalid)?.into(), value));
    }
    Ok(())
}

fn take_message(object: &mut Object<'_>, name: &str) -> Result<Option<String>, String> {
    match object.remove(name) {
        None | Some(NULL) => Ok(None),
        Some(json) => raw_json::string(json)
            .map(Some)
            .ok_or_else(|| format!("`{name}` must be a string")),
    }
}

fn read_object(json: &str) -> Option<Object<'_>> {
    raw_json::members(json)?
        .map(|(name, value)| Some((raw_json::string(name)?, value)))
        .collect()
}

/// Removes a key or a value, and returns the JSON to encode by a schema.
fn take_json(object: &mut Object<'_>, fields: &Fields) -> Result<Option<Bytes>, String> {
    let is_text = object
        .get(fields.text)
        .is_none_or(|json| *json == NULL || json.starts_with('"'));
    if is_text && !object.contains_key(fields.schema) {
        return take_bytes(object, fields);
    }
    object.remove(fields.schema);
    object.remove(fields.base64);
    let json = object
        .remove(fields.text)
        .ok_or_else(|| format!("the field `{}` is missing", fields.text))?;
    Ok(Some(json.to_owned().into()))
}

/// Removes a key or a value, and returns its bytes.
fn take_bytes(object: &mut Object<'_>, fields: &Fields) -> Result<Option<Bytes>, String> {
    let Fields {
        text: text_name,
        base64: base64_name,
        encode_option,
        ..
    } = *fields;
    let is_decoded = object.remove(fields.schema).is_some_and(|id| id != NULL);
    let text = object.remove(text_name);
    let Some(base64) = object.remove(base64_name).filter(|base64| *base64 != NULL) else {
        return match text {
            _ if is_decoded => Err(format!(
                "`{text_name}` was decoded by a schema; use {encode_option}"
            )),
            None | Some(NULL) => Ok(None),
            Some(json) => raw_json::string(json)
                .map(|text| Some(text.into()))
                .ok_or_else(|| format!("`{text_name}` must be a string or null")),
        };
    };
    let bytes = raw_json::string(base64).and_then(|base64| STANDARD.decode(base64).ok());
    let bytes = bytes.ok_or_else(|| format!("`{base64_name}` is not Base64"))?;
    if !is_decoded
        && text
            .is_some_and(|json| raw_json::string(json).as_deref() != Some(&String::from_utf8_lossy(&bytes)))
    {
        return Err(format!(
            "`{text_name}` and `{base64_name}` differ; remove one of them"
        ));
    }
    Ok(Some(bytes.into()))
}

fn number<T: FromStr>(object: &Object<'_>, name: &str) -> Result<T, String> {
    let number = object.get(name).and_then(|number| number.parse().ok());
    number.ok_or_else(|| format!("--keep-{name} needs a whole number in the field `{name}`"))
}

/// A misspelt field would otherwise be lost without a word.
fn check_rest(object: &Object<'_>, allowed: &[&str]) -> Result<(), String> {
    match object.keys().find(|name| !allowed.contains(&name.as_str())) {
        Some(name) => Err(format!("the field {name:?} is unknown")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, Command, FromArgMatches as _};
    use proptest::prelude::*;
    use proptest::{collection, option};
    use wire::batch::{Batch, BatchBuilder};
    use wire::codec::Codec;

    use super::*;
    use crate::consume::format::write_json;
    use crate::producer::Origin;

    fn parse(line: &[u8], options: &[&str]) -> Result<ProducerRecord, String> {
        let words = ["produce", "t", "--from-json"].iter().chain(options);
        let matches = ProduceArgs::augment_args(Command::new("produce")).get_matches_from(words);
        let mut record = ProducerRecord::new(Origin::Line(1), 0);
        read(
            line,
            &ProduceArgs::from_arg_matches(&matches).unwrap(),
            &mut record,
        )?;
        Ok(record)
    }

    fn bytes() -> impl Strategy<Value = Bytes> {
        prop_oneof![
            collection::vec(any::<u8>(), 0..6).prop_map(Bytes::from),
            "(?s).{0,4}".prop_map(Bytes::from)
        ]
    }

    #[test]
    fn a_line_of_kcat_is_read() {
        let line = br#"{"topic":"t","partition":2,"offset":5,"tstype":"create","ts":1700,"broker":1,"headers":["a","1","b",null],"key":null,"payload":"v"}"#;
        let record = parse(line, &["--keep-timestamp", "--keep-partition"]).unwrap();
        assert_eq!((record.key, record.value), (None, Some("v".into())));
        assert_eq!((record.timestamp, record.partition), (1700, Some(2)));
        assert_eq!(
            record.headers,
            [("a".into(), Some("1".into())), ("b".into(), None)]
        );
        assert!(parse(br#"{"payload":"v","headers":["a"]}"#, &[]).is_err());
    }

    #[test]
    fn ambiguous_lines_are_rejected() {
        for (line, reason) in [
            ("text", "one JSON object per line"),
            (r#"{"key":"k"}"#, "`value` is missing"),
            (r#"{"value_base64":null}"#, "`value` is missing"),
            (r#"{"Key":"k","value":""}"#, "\"Key\" is unknown"),
            (r#"{"value":{}}"#, "must be a string"),
            (r#"{"value":"","key":1e400}"#, "must be a string"),
            (
                r#"{"value":"","headers":[{"key":"a","value":1}]}"#,
                "must be a string",
            ),
            (r#"{"value":""} {}"#, "one JSON object per line"),
            (r#"{"value":"a","value_schema":1}"#, "use --encode"),
            (r#"{"value":"edited","value_base64":"gA=="}"#, "differ"),
            (r#"{"value_base64":"!"}"#, "not Base64"),
            (r#"{"value":"","headers":{"a":"b"}}"#, "must be a list"),
        ] {
            assert!(
                parse(line.as_bytes(), &[]).unwrap_err().contains(reason),
                "{line}"
            );
        }
    }

    #[test]
    fn a_decoded_value_keeps_its_bytes_unless_it_is_encoded_again() {
        let line = br#"{"value":null,"value_schema":1,"value_base64":"YQ==","headers":[{"key":"__value_schema_id"}]}"#;
        let kept = parse(line, &[]).unwrap();
        let encoded = parse(line, &["--encode"]).unwrap();
        assert_eq!((kept.value, kept.headers.len()), (Some("a".into()), 1));
        assert_eq!((encoded.value, encoded.headers.len()), (Some("null".into()), 0));
    }

    #[test]
    fn json_to_encode_keeps_its_digits_and_its_order() {
        let line = br#"{"key":123456789012345678901234,"value":{"z":0.10000000000000000001,"a":[1e400,-0]}}"#;
        let record = parse(line, &["--encode", "--encode-key"]).unwrap();
        assert_eq!(record.key.unwrap(), "123456789012345678901234");
        assert_eq!(
            record.value.unwrap(),
            r#"{"z":0.10000000000000000001,"a":[1e400,-0]}"#
        );
    }

    proptest! {
        #[test]
        fn every_record_reads_back_as_printed(
            key in option::of(bytes()),
            value in option::of(bytes()),
            headers in collection::vec((bytes(), option::of(bytes())), 0..4),
        ) {
            let borrowed = Vec::from_iter(headers.iter().map(|(name, value)| (&name[..], value.as_deref())));
            let mut builder = BatchBuilder::new(Codec::None);
            builder.append(0, key.as_deref(), value.as_deref(), &borrowed);
            let batch = Batch::parse(&builder.build()).unwrap();
            let body = batch.body(1000).unwrap();
            let mut line = Vec::new();
            write_json(&mut line, "t", 3, 17, 1000, &batch.records(&body).next().unwrap().unwrap(), &[]);

            let read = parse(&line, &["--keep-partition", "--keep-timestamp"]).unwrap();

            prop_assert_eq!((read.key, read.value, read.headers), (key, value, headers));
            prop_assert_eq!((read.partition, read.timestamp), (Some(3), 1000));
        }
    }
}
