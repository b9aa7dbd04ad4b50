//! No schema and no data cause a panic, a stack overflow or endless work.

use proptest::prelude::*;
use proptest::sample::select;
use schema_formats::json::Json;
use schema_formats::{Budget, CompatibilityPolicy, Normalization, SCHEMA_BYTES_MAX, SchemaError, SchemaType};

use super::{decode, parse_with, verdict};

fn check_reads(schema_type: SchemaType, reader: &str, writer: &str) -> Result<bool, SchemaError> {
    let reader = parse_with(schema_type, reader, &[])?;
    let found = reader.check_reads(
        &parse_with(schema_type, writer, &[])?,
        CompatibilityPolicy::Strict,
        &mut Budget::default(),
    )?;
    Ok(found.is_none())
}

#[test]
fn a_large_or_deep_schema_is_rejected() {
    let nested = |open: &str, close: &str| open.repeat(100_000) + &close.repeat(100_000);
    let option = |rest: String| format!("import 'confluent/meta.proto'; option (confluent.file_meta){rest};");
    for (schema_type, text, reason) in [
        (
            SchemaType::Avro,
            " ".repeat(SCHEMA_BYTES_MAX + 1),
            "the limit is 2097152",
        ),
        (SchemaType::Avro, nested("[", "]"), "more than 127 levels"),
        (
            SchemaType::Json,
            nested(r#"{"not":"#, "}"),
            "more than 127 levels",
        ),
        (
            SchemaType::Protobuf,
            nested("message M {", "}"),
            "more than 64 levels",
        ),
        (
            SchemaType::Protobuf,
            option(format!("= {}", nested("{ a /*}*/", "}"))),
            "more than 64 levels",
        ),
        (
            SchemaType::Protobuf,
            option(".a".repeat(100_000) + "= 1"),
            "more than 64 levels",
        ),
    ] {
        let error = parse_with(schema_type, &text, &[]).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn a_long_chain_of_types_is_rejected() {
    let link = |index| {
        format!(
            r#"{{"type":"record","name":"R{index}","fields":[{{"name":"f","type":["null","R{}"]}}]}}"#,
            index - 1
        )
    };
    let types = Vec::from_iter((1..5000).map(link)).join(",");
    let chain = |field| {
        format!(
            r#"{{"type":"record","name":"R0","fields":[{{"name":"{field}","type":["null",{types}],"default":null}},{{"name":"last","type":"R4999"}}]}}"#
        )
    };
    assert_eq!(
        check_reads(SchemaType::Avro, &chain("a"), &chain("b")),
        Err(SchemaError::TooComplex)
    );

    let link = |index| {
        format!(
            r##""{index}":{{"properties":{{"f":{{"$ref":"#/$defs/{}"}}}}}}"##,
            index + 1
        )
    };
    let links = Vec::from_iter((0..300).map(link)).join(",");
    let chain = |last| format!(r##"{{"$ref":"#/$defs/0","$defs":{{{links},"300":{last}}}}}"##);
    assert_eq!(
        check_reads(SchemaType::Json, &chain("false"), &chain("true")),
        Err(SchemaError::TooComplex)
    );
}

#[test]
fn exponentially_many_cases_are_rejected() {
    let writer = format!(
        r#"{{"allOf":[{}]}}"#,
        [r#"{"anyOf":[{"minimum":1},{"minimum":2}]}"#; 40].join(",")
    );
    assert_eq!(
        check_reads(SchemaType::Json, r#"{"minimum":0}"#, &writer),
        Err(SchemaError::TooComplex)
    );
}

#[test]
fn a_byte_order_mark_is_ignored() {
    for (schema_type, text, import) in [
        (
            SchemaType::Avro,
            r#"["F"]"#,
            r#"{"type":"fixed","name":"F","size":1}"#,
        ),
        (SchemaType::Json, r#"{"$ref":"f"}"#, "{}"),
        (
            SchemaType::Protobuf,
            "import 'f'; message M { optional F f = 1; }",
            "message F {}",
        ),
    ] {
        let print = |mark: &str| {
            let schema = parse_with(
                schema_type,
                &format!("{mark}{text}"),
                &[("f", &format!("{mark}{import}"))],
            );
            schema.unwrap().print(Normalization::Off)
        };
        assert_eq!(print("\u{feff}"), print(""));
    }
}

/// Returns JSON that is made of the words of Avro and JSON Schema.
fn schema_like_json() -> impl Strategy<Value = Json> {
    let words = select(
        &[
            "null", "int", "string", "record", "array", "map", "enum", "fixed", "object", "a", "a.b", ".a",
            "#", "#/items",
        ][..],
    );
    let keys = select(
        &[
            "type",
            "name",
            "fields",
            "items",
            "values",
            "symbols",
            "size",
            "default",
            "aliases",
            "$ref",
            "oneOf",
            "not",
            "properties",
            "$id",
        ][..],
    );
    let leaf = prop_oneof![4 => words.prop_map(Json::from), 1 => (0..3_u8).prop_map(|number: u8| Json::Number(number.into())), 1 => Just(Json::Bool(false))];
    leaf.prop_recursive(4, 24, 3, move |inner| {
        let members = prop::collection::btree_map(keys.clone().prop_map(String::from), inner.clone(), 0..4);
        prop_oneof![
            prop::collection::vec(inner, 0..3).prop_map(Json::Array),
            members.prop_map(|all| Json::Object(all.into_iter().collect()))
        ]
    })
}

fn protobuf_like_text() -> impl Strategy<Value = String> {
    let field = "(optional|required|repeated) (int32|string|bytes|M|E) [ab] = [12]( \\[default = (1|'x'|A)\\])?;|map<int32, M> m = 3;|oneof o \\{ M c = 4; \\}|reserved [1-9];|[{};'\"/*<]";
    prop::collection::vec(prop::string::string_regex(field).unwrap(), 0..4)
        .prop_map(|parts| format!("enum E {{ A = 0; }} message M {{ {} }}", parts.concat()))
}

fn any_schema() -> impl Strategy<Value = (SchemaType, String)> {
    prop_oneof![
        (
            select(&[SchemaType::Avro, SchemaType::Json][..]),
            schema_like_json().prop_map(|json| json.to_string())
        ),
        (Just(SchemaType::Protobuf), protobuf_like_text()),
        (select(&SchemaType::ALL[..]), "[A-Za-z0-9+/]{0,24}|\\PC{0,24}"),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn a_printed_schema_prints_the_same_and_reads_the_original((schema_type, text) in any_schema(), data: Vec<u8>) {
        if let Ok(schema) = parse_with(schema_type, &text, &[]) {
            for normalization in [Normalization::Off, Normalization::On] {
                let printed = schema.print(normalization);
                let again = parse_with(schema_type, &printed, &[]).unwrap();
                prop_assert_eq!(again.print(normalization), printed);
                prop_assert_eq!(verdict(&again, &schema), "");
            }
            if let Ok(json) = decode(&schema, &data) {
                prop_assert!(Json::parse(&json).is_ok(), "{}", json);
            }
        }
    }
}
