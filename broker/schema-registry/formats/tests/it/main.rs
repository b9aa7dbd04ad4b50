//! The three schema languages. `cargo acceptance schemas` compares their verdicts with outside libraries.

mod avro;
mod json_schema;
mod numbers;
mod protobuf;
mod protobuf_indexes;
mod protobuf_leniency;
mod protobuf_records;
mod robustness;
mod round_trips;

use schema_formats::framing::{Framed, prefix};
use schema_formats::{Budget, CompatibilityPolicy, Import, ParsedSchema, SchemaError, SchemaType};

fn parse_with(
    schema_type: SchemaType,
    text: &str,
    imports: &[(&str, &str)],
) -> Result<ParsedSchema, SchemaError> {
    let imports: Vec<Import<'_>> = imports.iter().map(|(name, text)| Import { name, text }).collect();
    ParsedSchema::parse(schema_type, text, &imports, &mut Budget::default())
}

/// Returns the incompatibility as text, or an empty one.
fn verdict(reader: &ParsedSchema, writer: &ParsedSchema) -> String {
    let found = reader
        .check_reads(writer, CompatibilityPolicy::Strict, &mut Budget::default())
        .unwrap();
    found.map(|reason| reason.to_string()).unwrap_or_default()
}

/// Checks rows of a reader, a writer, and the start of the verdict.
fn check_verdicts(parse: impl Fn(&str) -> ParsedSchema, rows: &[(&str, &str, &str)]) {
    for (reader, writer, expected) in rows {
        let verdict = verdict(&parse(reader), &parse(writer));
        assert!(
            verdict.starts_with(expected) && verdict.is_empty() == expected.is_empty(),
            "{reader}\nreading {writer}\n{verdict}"
        );
    }
}

fn encode(schema: &ParsedSchema, json: &str, message: Option<&str>) -> Result<Vec<u8>, String> {
    let mut data = Vec::new();
    schema.encode(json, message, &mut data).map(|()| data)
}

fn decode(schema: &ParsedSchema, data: &[u8]) -> Result<String, String> {
    schema
        .decode(Framed::parse(&[&prefix(1), data].concat(), None).unwrap())
        .map(|value| value.text)
}

#[test]
fn every_incompatible_field_is_listed_up_to_a_limit() {
    type Render = fn(&str, usize) -> String;
    let languages: [(SchemaType, Render, [&str; 2]); 3] = [
        (
            SchemaType::Avro,
            |kind, count| {
                let fields = Vec::from_iter(
                    (1..=count).map(|index| format!(r#"{{"name":"f{index}","type":"{kind}"}}"#)),
                );
                let inner = format!(
                    r#"{{"type":"record","name":"I","fields":[{}]}}"#,
                    fields.join(",")
                );
                format!(r#"{{"type":"record","name":"R","fields":[{{"name":"inner","type":{inner}}}]}}"#)
            },
            ["int", "string"],
        ),
        (
            SchemaType::Protobuf,
            |kind, count| {
                let fields =
                    String::from_iter((1..=count).map(|index| format!("{kind} f{index} = {index};")));
                format!("syntax = \"proto3\"; message inner {{ {fields} }}")
            },
            ["int32", "string"],
        ),
        (
            SchemaType::Json,
            |kind, count| {
                let fields =
                    Vec::from_iter((1..=count).map(|index| format!(r#""f{index}":{{"type":"{kind}"}}"#)));
                let inner = format!(r#"{{"type":"object","properties":{{{}}}}}"#, fields.join(","));
                format!(r#"{{"type":"object","properties":{{"inner":{inner}}}}}"#)
            },
            ["integer", "string"],
        ),
    ];
    for (schema_type, render, kinds) in languages {
        let paths = |count| {
            let [reader, writer] =
                kinds.map(|kind| parse_with(schema_type, &render(kind, count), &[]).unwrap());
            let found =
                reader.list_incompatibilities(&writer, CompatibilityPolicy::Strict, &mut Budget::default());
            Vec::from_iter(found.unwrap().into_iter().map(|difference| difference.path))
        };
        assert_eq!(
            paths(3),
            ["/inner/f1", "/inner/f2", "/inner/f3"],
            "{schema_type:?}"
        );
        assert_eq!(paths(100).len(), schema_formats::LISTED_MAX, "{schema_type:?}");
    }
}
