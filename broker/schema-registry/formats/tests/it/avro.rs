//! Avro.

use schema_formats::{Budget, Normalization, ParsedSchema, SchemaType};

use super::{check_verdicts, decode, encode, parse_with, verdict};

fn parse(text: &str) -> ParsedSchema {
    parse_with(SchemaType::Avro, text, &[]).unwrap()
}

fn record(fields: &str) -> ParsedSchema {
    parse(&format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#))
}

#[test]
fn a_schema_is_printed_as_java_prints_it() {
    let written = r#"/* A licence. */ {"fields": [
        {"z": 1, "default": null, "type": ["null", "shop.Order"], "name": "next", "order": "ascending", "doc": "d", "a": 2},
        {"name": "id", "type": {"type": "string"}},
        {"name": "size", "type": {"symbols": ["S"], "name": "Size", "namespace": "", "type": "enum"}}
      ], "aliases": ["shop.Old"], "name": "shop.Order", "type": "record"}"#;
    assert_eq!(
        parse(written).print(Normalization::Off),
        r#"{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"next","type":["null","Order"],"doc":"d","default":null,"z":1,"a":2},{"name":"id","type":"string"},{"name":"size","type":{"type":"enum","name":"Size","namespace":"","symbols":["S"]}}],"aliases":["Old"]}"#
    );
    assert!(parse(written).print(Normalization::On).contains(r#""a":2,"z":1"#));
}

#[test]
fn a_referenced_type_is_printed_by_name_and_compared_by_content() {
    let union = r#"["null","shop.Money"]"#;
    let with = |kind: &str| {
        let money = format!(
            r#"{{"type":"record","name":"shop.Money","fields":[{{"name":"units","type":"{kind}"}}]}}"#
        );
        parse_with(SchemaType::Avro, union, &[("shop.Money", &money)]).unwrap()
    };
    assert_eq!(with("int").print(Normalization::Off), union);
    assert_eq!(verdict(&with("long"), &with("int")), "");
    assert_eq!(
        verdict(&with("int"), &with("long")),
        "at /units, the reader's int cannot read the writer's long"
    );
}

#[test]
fn fields_resolve_by_name_alias_and_default() {
    let enumeration = |rest| format!(r#"{{"name":"e","type":{{"type":"enum","name":"E",{rest}}}}}"#);
    check_verdicts(
        record,
        &[
            ("", r#"{"name":"a","type":"int"}"#, ""),
            (
                r#"{"name":"a","type":"int"}"#,
                "",
                "at /a, the writer lacks this field",
            ),
            (r#"{"name":"a","type":"int","default":1}"#, "", ""),
            (
                r#"{"name":"b","aliases":["a"],"type":"double"}"#,
                r#"{"name":"a","type":"int"}"#,
                "",
            ),
            (
                r#"{"name":"a","type":["null","R"]}"#,
                r#"{"name":"a","type":"R"}"#,
                "",
            ),
            (
                r#"{"name":"a","type":"bytes"}"#,
                r#"{"name":"a","type":["null","string"]}"#,
                "at /a, the reader's bytes",
            ),
            (
                &enumeration(r#""symbols":["A"]"#),
                &enumeration(r#""symbols":["A","B"]"#),
                "at /e, the reader's enum lacks the symbol B",
            ),
            (
                &enumeration(r#""symbols":["A"],"default":"A""#),
                &enumeration(r#""symbols":["A","B"]"#),
                "",
            ),
        ],
    );
}

#[test]
fn defaults_are_checked_apart_from_names() {
    let check = |field| {
        record(field)
            .check_defaults(&mut Budget::default())
            .map_err(|error| error.to_string())
    };
    assert_eq!(check(r#"{"name":"a","type":["null","int"],"default":1}"#), Ok(()));
    assert_eq!(
        check(r#"{"name":"a","type":"string","default":null}"#).unwrap_err(),
        "the default of the field R.a is invalid: null is not a value of the type string"
    );
    let check_new = |field| record(field).check_new(&mut Budget::default());
    assert!(check_new(r#"{"name":"a-b","type":"int"}"#).is_err());
    assert!(check_new(r#"{"name":"a","type":"string","default":null}"#).is_ok());
}

#[test]
fn an_invalid_default_is_printed_and_compared_but_never_written() {
    for field in [
        r#"{"name":"a","type":["null","int"],"default":"null"}"#,
        r#"{"name":"a","type":"string","default":null}"#,
        r#"{"name":"a","type":"boolean","default":"false"}"#,
        r#"{"name":"a","type":"int","default":1.5}"#,
        r#"{"name":"a","type":{"type":"array","items":"int"},"default":"[]"}"#,
    ] {
        let schema = record(field);
        assert!(schema.print(Normalization::On).contains(field));
        assert_eq!(verdict(&schema, &schema), "");
        assert_eq!(verdict(&schema, &record("")), "");
        assert!(encode(&schema, "{}", None).is_err(), "{field}");
    }
}

#[test]
fn a_resolved_schema_is_printed_like_one_that_was_written_inline() {
    let unit = r#"{"type":"enum","name":"base.Unit","symbols":["EUR"],"z":1,"a":2}"#;
    let holder = |name: &str, first: &str, second: &str| {
        format!(
            r#"{{"type":"record","name":"{name}","fields":[{{"name":"a","type":{first}}},{{"name":"b","type":{second}}}]}}"#
        )
    };
    let by_name = r#""base.Unit""#;
    let (price, tax) = (
        holder("shop.Price", unit, by_name),
        holder("shop.Tax", unit, by_name),
    );
    let order = holder("shop.Order", r#""Tax""#, r#"["null","Price"]"#);
    let referring = parse_with(SchemaType::Avro, &order, &[("price", &price), ("tax", &tax)]).unwrap();
    let inline = parse(&holder("shop.Order", &tax, &format!(r#"["null",{price}]"#)));
    for normalization in [Normalization::Off, Normalization::On] {
        assert_eq!(
            referring.print_resolved(normalization),
            Some(inline.print(normalization))
        );
    }
}

#[test]
fn a_long_chain_of_references_has_no_resolved_text() {
    let link = |index: usize| {
        format!(
            r#"{{"type":"record","name":"R{}","fields":[{{"name":"a","type":"R{index}"}}]}}"#,
            index + 1
        )
    };
    let mut texts = vec![r#"{"type":"fixed","name":"R0","size":1}"#.to_owned()];
    texts.extend((0..5000).map(link));
    let imports = Vec::from_iter(texts.iter().map(|text| ("link", text.as_str())));
    let schema = parse_with(SchemaType::Avro, r#""R5000""#, &imports).unwrap();
    assert_eq!(schema.print_resolved(Normalization::Off), None);
}

#[test]
fn data_has_the_bytes_of_the_specification() {
    let schema = record(
        r#"{"name":"a","type":"long"},{"name":"b","type":["null","string"]},{"name":"c","type":{"type":"array","items":"long"},"default":[3,27]}"#,
    );
    let data = b"\x36\x02\x06foo\x04\x06\x36\x00";
    assert_eq!(encode(&schema, r#"{"b":"foo","a":27}"#, None).unwrap(), data);
    assert_eq!(
        encode(&schema, r#"{"b":{"string":"foo"},"a":27}"#, None).unwrap(),
        data
    );
    assert_eq!(decode(&schema, data).unwrap(), r#"{"a":27,"b":"foo","c":[3,27]}"#);
    assert_eq!(
        encode(&schema, r#"{"a":1,"b":null,"d":1}"#, None).unwrap_err(),
        "at /d, the schema has no such field"
    );
    assert_eq!(
        encode(&schema, r#"{"a":1,"b":null,"c":[1.5]}"#, None).unwrap_err(),
        "at /c/0, 1.5 is not a value of the type long"
    );
}

#[test]
fn every_type_survives_a_round_trip() {
    let schema = record(
        r#"{"name":"f","type":"float"},{"name":"d","type":["float","double"]},{"name":"b","type":"bytes"},{"name":"t","type":"boolean"},
           {"name":"m","type":{"type":"map","values":{"type":"fixed","name":"F","size":2}}},
           {"name":"n","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}}"#,
    );
    let json =
        r#"{"f":0.1,"d":{"double":0.1234567890123},"b":"\u0000ÿ","t":true,"m":{"k":"ab"},"n":"-12.30"}"#;
    assert_eq!(
        decode(&schema, &encode(&schema, json, None).unwrap()).unwrap(),
        json
    );
}

#[test]
fn a_few_bytes_cannot_decode_to_endless_nulls() {
    let error = decode(
        &parse(r#"{"type":"array","items":"null"}"#),
        b"\xfe\xff\xff\xff\xff\xff\xff\x7f",
    )
    .unwrap_err();
    assert_eq!(error, "the data has too many values or levels");
}

#[test]
fn a_union_keeps_its_branch_through_json() {
    let event = |name: &str| {
        format!(r#"{{"type":"record","name":"{name}","fields":[{{"name":"id","type":"int"}}]}}"#)
    };
    let events = parse(&format!(
        r#"["null","string",{},{}]"#,
        event("Created"),
        event("Deleted")
    ));
    let map = parse(r#"["string",{"type":"map","values":"string"}]"#);
    for (schema, json) in [
        (&events, r#"{"Deleted":{"id":1}}"#),
        (&events, r#""text""#),
        (&map, r#"{"map":{"string":"a"}}"#),
        (&map, r#"{"other":"a"}"#),
        (&parse(r#"["int","long"]"#), r#"{"long":1}"#),
        (&parse(r#"["string","double"]"#), r#"{"double":"NaN"}"#),
    ] {
        assert_eq!(
            decode(schema, &encode(schema, json, None).unwrap()).unwrap(),
            json
        );
    }
    assert!(
        encode(&events, r#"{"id":1}"#, None)
            .unwrap_err()
            .contains("fits both Created and Deleted")
    );
}

#[test]
fn a_number_beyond_its_type_is_rejected() {
    let decimal = parse(r#"{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}"#);
    assert!(encode(&decimal, r#""-9999.99""#, None).is_ok());
    assert!(encode(&decimal, r#""10000""#, None).is_err());
    assert!(encode(&parse(r#""float""#), "1e300", None).is_err());
}

#[test]
fn a_definition_may_be_repeated_but_not_changed() {
    let twice = |second: &str| {
        let inner = |field: &str| {
            format!(r#"{{"type":"record","name":"A","fields":[{{"name":"x","type":["null","{field}"]}}]}}"#)
        };
        let fields = format!(
            r#"{{"name":"a","type":{}}},{{"name":"b","type":{}}}"#,
            inner("int"),
            inner(second)
        );
        crate::parse_with(
            schema_formats::SchemaType::Avro,
            &format!(r#"{{"type":"record","name":"R","fields":[{fields}]}}"#),
            &[],
        )
    };
    assert!(
        twice("int")
            .unwrap()
            .print(schema_formats::Normalization::Off)
            .ends_with(r#"{"name":"b","type":"A"}]}"#)
    );
    assert!(twice("long").unwrap_err().to_string().contains("defined twice"));
}

#[test]
fn a_type_may_be_used_before_its_definition() {
    let inner = r#"{"type":"record","name":"B","fields":[{"name":"outer","type":["null","A"]}]}"#;
    let outer = |field_type: &str| {
        format!(r#"{{"type":"record","name":"A","fields":[{{"name":"inner","type":{field_type}}}]}}"#)
    };
    let early = record(&format!(
        r#"{{"name":"b","type":"B"}},{{"name":"a","type":{}}}"#,
        outer(inner)
    ));
    let printed = early.print(schema_formats::Normalization::Off);
    assert!(
        printed.contains(&outer(r#""B""#)) && printed.ends_with(r#"{"name":"a","type":"A"}]}"#),
        "{printed}"
    );

    let link = |index: usize| {
        format!(
            r#"{{"type":"record","name":"R{index}","fields":[{{"name":"a","type":"R{}"}}]}}"#,
            index + 1
        )
    };
    let chain = format!("[{}]", Vec::from_iter((0..5000).map(link)).join(","));
    let error = crate::parse_with(schema_formats::SchemaType::Avro, &chain, &[]).unwrap_err();
    assert!(error.to_string().contains("more than 200 levels"));
}

#[test]
fn a_wrong_default_that_java_accepts_is_never_written() {
    for field_type in [
        r#"{"type":"enum","name":"E","symbols":["A"]}"#,
        r#"{"type":"fixed","name":"F","size":2}"#,
    ] {
        let schema = record(&format!(r#"{{"name":"a","type":{field_type},"default":"x"}}"#));
        assert!(schema.check_defaults(&mut Budget::default()).is_ok());
        assert!(encode(&schema, "{}", None).is_err());
    }
}

#[test]
fn the_default_of_a_union_has_the_first_type_that_fits() {
    let data = |rest: &str| encode(&record(&format!(r#"{{"name":"a","type":{rest}}}"#)), "{}", None);
    assert_eq!(data(r#"["double","long"],"default":1"#).unwrap()[0], 0);
    assert_eq!(data(r#"["float","double"],"default":0.1"#).unwrap()[0], 0);
    assert_eq!(
        data(r#"["double","string"],"default":"1""#).unwrap(),
        b"\x02\x021"
    );
    assert!(data(r#""float","default":1e300"#).is_err());
    assert!(data(r#""double","default":"1e400""#).is_err());
}

#[test]
fn bytes_have_no_length_if_they_are_the_whole_schema() {
    for (schema, json, data) in [
        (r#""bytes""#, r#""\u0006abc""#, &b"\x06abc"[..]),
        (r#""bytes""#, r#""""#, b""),
        (r#"{"type":"bytes","connect.version":1}"#, r#""hi""#, b"hi"),
        (
            r#"{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}"#,
            r#""1.28""#,
            b"\x00\x80",
        ),
        (r#"["bytes"]"#, r#""hi""#, b"\x00\x04hi"),
        (r#""string""#, r#""hi""#, b"\x04hi"),
    ] {
        assert_eq!(encode(&parse(schema), json, None).unwrap(), data);
        assert_eq!(decode(&parse(schema), data).unwrap(), json);
    }
}

#[test]
fn a_printed_name_without_a_namespace_keeps_its_type() {
    let schema = parse(
        r#"{"type":"record","name":"n.R","fields":[{"name":"a","type":{"type":"fixed","name":".F","size":1}},
           {"name":"b","type":".F"},{"name":"c","type":{"type":"fixed","name":"F","size":2}},{"name":"d","type":".F"}]}"#,
    );
    assert_eq!(verdict(&parse(&schema.print(Normalization::Off)), &schema), "");
}

#[test]
fn a_new_schema_is_rejected_if_its_printed_text_could_not_be_parsed() {
    let link = |index: usize| {
        format!(
            r#"{{"type":"record","name":"R{index}","fields":[{{"name":"a","type":"R{}"}}]}}"#,
            index + 1
        )
    };
    let links = Vec::from_iter((0..60).map(link)).join(",");
    let schema = parse(&format!(r#"[{links},{{"type":"fixed","name":"R60","size":1}}]"#));
    let error = schema.check_new(&mut Budget::default()).unwrap_err();
    assert!(error.to_string().contains("more than 127 levels"), "{error}");
}

#[test]
fn what_connect_writes_is_printed_unchanged() {
    let text = concat!(
        r#"{"type":"record","name":"Value","namespace":"db-1.2024.orders","fields":["#,
        r#"{"name":"price","type":[{"type":"bytes","scale":2,"precision":64,"connect.version":1,"#,
        r#""connect.parameters":{"scale":"2"},"connect.default":"\u0000","logicalType":"decimal"},"null"],"default":"\u0000"},"#,
        r#"{"name":"ratio","type":[{"type":"double","connect.default":"NaN"},"null"],"default":"NaN"},"#,
        r#"{"name":"small","type":{"type":"int","connect.default":-1,"connect.type":"int16"},"default":-1}"#,
        r#"],"connect.name":"db-1.2024.orders.Value"}"#
    );
    let schema = parse(text);
    assert_eq!(schema.check_new(&mut Budget::default()), Ok(()));
    assert_eq!(schema.check_defaults(&mut Budget::default()), Ok(()));
    assert_eq!(schema.print(Normalization::Off), text);
    assert_eq!(
        decode(&schema, &encode(&schema, "{}", None).unwrap()).unwrap(),
        r#"{"price":"0.00","ratio":"NaN","small":-1}"#
    );
}
