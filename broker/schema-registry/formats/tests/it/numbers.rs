//! Numbers keep their value in schemas, in comparisons and in records.

use schema_formats::json::Json;
use schema_formats::{Budget, CompatibilityPolicy, Normalization, ParsedSchema, SchemaError, SchemaType};

use super::{check_verdicts, decode, encode, parse_with};

fn avro(text: &str) -> ParsedSchema {
    parse_with(SchemaType::Avro, &text.replace('\'', "\""), &[]).unwrap()
}

fn json_schema(text: &str) -> ParsedSchema {
    parse_with(SchemaType::Json, &text.replace('\'', "\""), &[]).unwrap()
}

fn decimal(precision: usize, scale: i64) -> ParsedSchema {
    avro(&format!(
        "['null',{{'type':'bytes','logicalType':'decimal','precision':{precision},'scale':{scale}}}]"
    ))
}

fn round_trip(schema: &ParsedSchema, json: &str) -> Result<String, String> {
    decode(schema, &encode(schema, json, None)?)
}

#[test]
fn a_schema_keeps_digits_that_no_float_has() {
    for number in [
        "18446744073709551616",
        "-9223372036854775809",
        "1000000000000000000000000000000",
        "0.12345678901234567890123",
        "9007199254740993.0",
        "1e999999999",
        "1E-400",
    ] {
        let text = format!(r#"{{"a":"1e999","default":[1,{number}],"maximum":{number}}}"#);
        assert_eq!(json_schema(&text).print(Normalization::On), text);
        let field = format!(r#"{{"name":"a","type":"double","default":{number},"limit":{number}}}"#);
        let record = avro(&format!("{{'type':'record','name':'R','fields':[{field}]}}"));
        assert!(record.print(Normalization::Off).contains(&field));
    }
}

/// Stored schemas have these spellings, and are found by their text.
#[test]
fn a_number_that_a_float_keeps_is_spelled_as_before() {
    let text =
        r#"{"a":[1.0,1e3,1.50,-0,-0.0,0e99,1E-7,0.1,1e30,100000000000000000000,-1,{},[]],"b":{"c":"é\n"}}"#;
    let before: serde_json::Value = serde_json::from_str(text).unwrap();
    let json = Json::parse(text).unwrap();
    assert_eq!(json.to_string(), before.to_string());
    assert_eq!(format!("{json:#}"), format!("{before:#}"));
    assert_eq!(serde_json::to_value(&json).unwrap(), before);
    assert_eq!(serde_json::from_str::<Json>(text).unwrap(), json);
}

#[test]
fn a_malformed_or_endless_number_is_rejected() {
    for number in [
        "01e999",
        "1.e999",
        "+1e999",
        "1e999e",
        "-",
        "1e-99999999999999999999",
        &"7".repeat(20_000),
    ] {
        assert!(Json::parse(&format!("[{number}]")).is_err(), "{number}");
    }
    assert!(
        Json::parse("[1e999,\n 1e999 x]")
            .unwrap_err()
            .ends_with("line 2 column 8")
    );
}

#[test]
fn constraints_are_compared_exactly() {
    let has = "at /, the reader has";
    let value = "at /, the writer allows the value";
    check_verdicts(
        json_schema,
        &[
            (
                "{'maximum':18446744073709551616}",
                "{'maximum':18446744073709551617}",
                has,
            ),
            (
                "{'maximum':18446744073709551617}",
                "{'maximum':18446744073709551616}",
                "",
            ),
            (
                "{'maximum':9007199254740992.0}",
                "{'maximum':9007199254740993}",
                has,
            ),
            ("{'minimum':-0.1}", "{'minimum':-0.10000000000000000001}", has),
            ("{'exclusiveMinimum':0}", "{'minimum':1e-999999999}", ""),
            ("{'maximum':1e999999999}", "{'maximum':9e999999998}", ""),
            (
                "{'const':18446744073709551616}",
                "{'const':18446744073709551617}",
                value,
            ),
            (
                "{'enum':[[1e30],0]}",
                "{'enum':[[1000000000000000000000000000000],-0]}",
                "",
            ),
            (
                "{'type':'integer'}",
                "{'const':1.00000000000000000001}",
                "at /, the writer allows the type",
            ),
            (
                "{'multipleOf':3}",
                "{'multipleOf':300000000000000000000000000000000000000003}",
                "",
            ),
            ("{'multipleOf':3}", "{'multipleOf':1e999999999}", has),
            ("{'multipleOf':1024.0}", "{'multipleOf':1e999999999}", ""),
            ("{'multipleOf':0.1}", "{'multipleOf':0.10000000000000000001}", has),
            (
                "{'if':{'minimum':1,'const':2},'then':false}",
                "{'if':{'minimum':1.0,'const':2.0},'then':false}",
                "",
            ),
        ],
    );
}

#[test]
fn many_divisions_of_long_numbers_are_rejected() {
    let reader = json_schema(&format!("{{'multipleOf':{}}}", "7".repeat(4000)));
    let writer = json_schema(&format!(
        "{{'multipleOf':{},'enum':[{}]}}",
        "7".repeat(8000),
        Vec::from_iter((0..20_000).map(|value: u32| value.to_string())).join(",")
    ));
    let result = reader.check_reads(&writer, CompatibilityPolicy::Strict, &mut Budget::default());
    assert_eq!(result, Err(SchemaError::TooComplex));
}

#[test]
fn a_decimal_is_exact_at_any_precision() {
    let wide = format!("-{}.{}", "9".repeat(600), "1".repeat(400));
    for (schema, given, shown) in [
        (
            decimal(38, 18),
            "1234567890.123456789",
            "1234567890.123456789000000000",
        ),
        (decimal(76, 38), "2.5", "2.50000000000000000000000000000000000000"),
        (decimal(1000, 400), &wide, &wide),
        (decimal(30, 2), "1.5e20", "150000000000000000000.00"),
        (decimal(9, 8), "1E-7", "0.00000010"),
        (decimal(3, 1), "0e999999999", "0.0"),
        (decimal(3, -2), "12300", "12300"),
        (
            avro("{'type':'fixed','name':'F','size':32,'logicalType':'decimal','precision':76,'scale':1}"),
            "-1.5",
            "-1.5",
        ),
    ] {
        let shown = Ok(format!("\"{shown}\""));
        assert_eq!(round_trip(&schema, given), shown);
        assert_eq!(round_trip(&schema, &format!("\"{given}\"")), shown);
    }
    assert_eq!(encode(&decimal(3, -2), "12300", None).unwrap(), [2, 2, 123]);
}

#[test]
fn a_decimal_is_never_rounded() {
    for (schema, given) in [
        (decimal(38, 2), "0.10000000000000000001"),
        (decimal(38, 2), "1e36"),
        (decimal(38, 2), "1e-999999999"),
        (decimal(3, -2), "123"),
        (decimal(2_000_000_000, 0), "1e999999999"),
        (decimal(2_000_000_000, 1_000_000_000), "1"),
        (
            avro("{'type':'fixed','name':'F','size':1,'logicalType':'decimal','precision':3}"),
            "128",
        ),
        (
            avro("{'type':'fixed','name':'F','size':99999999999999,'logicalType':'decimal','precision':3}"),
            "1",
        ),
    ] {
        assert!(encode(&schema, given, None).is_err(), "{given}");
        assert!(encode(&schema, &format!("\"{given}\""), None).is_err(), "{given}");
    }
    assert_eq!(
        encode(
            &avro("{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}"),
            "1.234",
            None
        )
        .unwrap_err(),
        "at /, 1.234 is not a value of the type decimal(4, 2)"
    );
}

#[test]
fn a_few_bytes_cannot_decode_to_endless_digits() {
    assert!(decode(&decimal(2_000_000_000, 1_000_000_000), &[2, 2, 1]).is_err());
    let bytes = avro("{'type':'bytes','logicalType':'decimal','precision':9}");
    assert!(decode(&bytes, &vec![1; 1 << 20]).is_err());
    let array = avro(
        "{'type':'array','items':{'type':'fixed','name':'F','size':1,'logicalType':'decimal','scale':9000}}",
    );
    assert!(
        decode(
            &array,
            &[&[0x80, 0x80, 0x08][..], &vec![1; 1 << 16], &[0]].concat()
        )
        .is_err()
    );
}

/// The bytes are those of Java's `BigDecimalConversion`.
#[test]
fn a_big_decimal_has_its_own_scale() {
    let schema = avro("{'type':'bytes','logicalType':'big-decimal'}");
    for (json, data) in [
        (r#""1.50""#, &[4, 0, 150, 4][..]),
        (r#""-1.28""#, &[2, 128, 4]),
        (r#""12e30""#, &[2, 12, 59]),
        (r#""0.00""#, &[2, 0, 4]),
        (r#""1e-999999999""#, &[2, 1, 0xfe, 0xa7, 0xd6, 0xb9, 0x07]),
    ] {
        assert_eq!(encode(&schema, json, None).unwrap(), data);
        assert_eq!(decode(&schema, data).unwrap(), json);
    }
    assert_eq!(
        round_trip(&schema, "0.12345678901234567890123").unwrap(),
        r#""0.12345678901234567890123""#
    );
}

#[test]
fn a_float_takes_no_number_that_it_would_change_beyond_its_fraction() {
    for (schema, given) in [
        ("'long'", "9007199254740993.0"),
        ("'long'", "9223372036854775808"),
        ("'double'", "9007199254740993"),
        ("['long','double']", "9007199254740993.0"),
        ("['long','double']", "18446744073709551617"),
        ("['int','float']", "3000000001"),
        ("'float'", "16777217"),
        ("'float'", "1e-60"),
        ("'double'", "1e-400"),
        ("'double'", "1e400"),
        ("'double'", r#""1e400""#),
    ] {
        assert!(encode(&avro(schema), given, None).is_err(), "{given} as {schema}");
    }
    for (schema, given, shown) in [
        ("'double'", "9007199254740992", "9007199254740992.0"),
        ("'double'", "18446744073709551616", "1.8446744073709552e+19"),
        ("'double'", "0.10000000000000001", "0.1"),
        ("'float'", "0.10000000149011612", "0.1"),
        ("'float'", "6.02214076e23", "6.0221406e+23"),
        // Rounding to a double first would give 1.0.
        ("'float'", "1.00000005960464477539062500001", "1.0000001"),
        ("'float'", "-0.0", "-0.0"),
        ("'float'", r#""NaN""#, r#""NaN""#),
        ("['null','double']", r#""-Infinity""#, r#""-Infinity""#),
    ] {
        assert_eq!(round_trip(&avro(schema), given).unwrap(), shown);
    }
}

#[test]
fn an_integer_is_not_taken_for_a_decimal_of_the_same_union() {
    let schema = avro("[{'type':'bytes','logicalType':'decimal','precision':9},'int']");
    assert_eq!(decode(&schema, &[2, 10]).unwrap(), r#"{"int":5}"#);
}
