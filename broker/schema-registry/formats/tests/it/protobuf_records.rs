//! Protobuf records keep their values on the way to JSON and back.

use proptest::prelude::*;
use proptest::sample::select;
use prost_reflect::prost::encoding::{self, WireType};
use schema_formats::{ParsedSchema, SchemaType};

use super::{decode, encode, parse_with};

const SCHEMA: &str = "syntax = 'proto3'; import 'google/protobuf/any.proto'; import 'google/protobuf/struct.proto';
    import 'google/protobuf/timestamp.proto'; import 'google/protobuf/duration.proto'; import 'google/protobuf/wrappers.proto';
    import 'google/protobuf/field_mask.proto'; import 'old.proto';
    message M {
      optional int32 i32 = 1; optional int64 i64 = 2; optional uint32 u32 = 3; optional uint64 u64 = 4;
      optional sint32 s32 = 5; optional sint64 s64 = 6; optional E e = 7; optional sfixed32 x32 = 8; optional fixed64 x64 = 9;
      float f = 10; double d = 11; optional string text = 12 [json_name = 'blob']; optional bytes blob = 13 [json_name = 'b'];
      repeated sint64 packed = 14; repeated M children = 15; map<int64, string> names = 16;
      google.protobuf.Any any = 17; google.protobuf.Timestamp time = 18; google.protobuf.Duration duration = 19;
      google.protobuf.DoubleValue wrapped = 20; google.protobuf.Value value = 21; google.protobuf.FieldMask mask = 22;
      Old old = 23; oneof choice { bool yes = 24; google.protobuf.NullValue nothing = 25; }
    }
    enum E { A = 0; B = 1; }";
const OLD: &str = "message Old { optional group G = 1 { optional int32 a = 1; } extensions 2; }
    extend Old { repeated int32 more = 2; }";

fn schema() -> ParsedSchema {
    parse_with(SchemaType::Protobuf, SCHEMA, &[("old.proto", OLD)]).unwrap()
}

fn varint(number: u32, value: u64) -> Vec<u8> {
    let mut out = Vec::new();
    encoding::uint64::encode(number, &value, &mut out);
    out
}

fn delimited(number: u32, bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    encoding::bytes::encode(number, &bytes.to_vec(), &mut out);
    out
}

fn fixed(number: u32, bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    let wire_type = if bytes.len() == 4 {
        WireType::ThirtyTwoBit
    } else {
        WireType::SixtyFourBit
    };
    encoding::encode_key(number, wire_type, &mut out);
    [&out, bytes].concat()
}

fn any_of(name: &str, payload: &[u8]) -> Vec<u8> {
    let payload = if payload.is_empty() {
        Vec::new()
    } else {
        delimited(2, payload)
    };
    delimited(
        17,
        &[delimited(1, format!("example.com/{name}").as_bytes()), payload].concat(),
    )
}

#[test]
fn an_any_of_an_unknown_type_keeps_its_bytes() {
    let data = [vec![0], varint(1, 7), any_of("shop.Order", b"\x08\x01")].concat();
    let json = decode(&schema(), &data).unwrap();
    assert!(json.starts_with(r#"{"i32":7,"#), "{json}");
    assert!(
        json.contains(r#""any":{"@type":"example.com/shop.Order","@value":"CAE="}"#),
        "{json}"
    );
    assert_eq!(encode(&schema(), &json, None).unwrap(), data);
}

#[test]
fn an_any_inside_itself_does_not_overflow_the_stack() {
    let nested = (0..2000).fold(Vec::new(), |inner, _| any_of("M", &inner));
    let data = [vec![0], nested].concat();
    assert_eq!(
        encode(&schema(), &decode(&schema(), &data).unwrap(), None).unwrap(),
        data
    );
}

#[test]
fn json_in_any_spelling_keeps_its_value() {
    let schema = schema();
    for (written, read) in [
        (r#""i64":9007199254740993"#, r#""i64":"9007199254740993""#),
        (r#""i64":9007199254740993.0"#, r#""i64":"9007199254740993""#),
        (
            r#""i64":-9.223372036854775807e18"#,
            r#""i64":"-9223372036854775807""#,
        ),
        (r#""u64":1e18"#, r#""u64":"1000000000000000000""#),
        (
            r#""u64":"1844674407370955161.5E1""#,
            r#""u64":"18446744073709551615""#,
        ),
        (r#""i32":-0.0"#, r#""i32":0"#),
        (r#""e":-7"#, r#""e":-7"#),
        (r#""f":3.4028235e38"#, r#""f":3.4028235e+38"#),
        (r#""f":0.1"#, r#""f":0.1"#),
        (r#""d":-0.0"#, r#""d":-0.0"#),
        (r#""d":18446744073709551616"#, r#""d":1.8446744073709552e+19"#),
        (r#""wrapped":"NaN""#, r#""wrapped":"NaN""#),
        (r#""b":"-_8""#, r#""blob":"+/8=""#),
        (
            r#""time":"1970-01-01T01:00:00.5+01:00""#,
            r#""time":"1970-01-01T00:00:00.500Z""#,
        ),
        (
            r#""value":{"a":[null,1.5,"b"]}"#,
            r#""value":{"a":[null,1.5,"b"]}"#,
        ),
        (
            r#""any":{"value":"1s","@type":"a/google.protobuf.Duration"}"#,
            r#""any":{"@type":"a/google.protobuf.Duration","value":"1s"}"#,
        ),
        (r#""any":{}"#, r#""any":{}"#),
    ] {
        let data = encode(&schema, &format!("{{{written}}}"), None).unwrap();
        let json = decode(&schema, &data).unwrap();
        assert!(json.contains(read), "{written}: {json}");
    }
}

#[test]
fn a_value_that_its_field_cannot_hold_is_rejected() {
    let schema = schema();
    for written in [
        r#""i64":9223372036854775808.0"#,
        r#""i64":-9223372036854775809"#,
        r#""u64":18446744073709551616"#,
        r#""i64":9007199254740992.5"#,
        r#""i32":1.00000000000000000001"#,
        r#""i32":"1e999999999999999999999""#,
        r#""u32":-1"#,
        r#""e":2147483648"#,
        r#""e":"C""#,
        r#""f":1e39"#,
        r#""f":"1e39""#,
        r#""f":1e-50"#,
        r#""f":16777217"#,
        r#""d":"1e400""#,
        r#""d":9007199254740993"#,
        r#""value":{"id":9007199254740993}"#,
        r#""time":"2020-01-01T00:00:00.1234567891Z""#,
        r#""duration":"0.1234567891s""#,
        r#""names":{"1":"a","01":"b"}"#,
        r#""b":"","blob":"""#,
        r#""yes":true,"nothing":null"#,
        r#""packed":[null]"#,
        r#""text":1"#,
        r#""absent":1"#,
        r#""@unknown":"CAE=""#,
        r#""any":{"@type":"a/Absent","a":1}"#,
    ] {
        assert!(
            encode(&schema, &format!("{{{written}}}"), None).is_err(),
            "{written}"
        );
    }
}

#[test]
fn a_record_that_json_would_change_is_not_decoded() {
    for value in [Vec::new(), fixed(2, &f64::NAN.to_le_bytes())] {
        assert!(decode(&schema(), &[vec![0], delimited(21, &value)].concat()).is_err());
    }
}

/// Returns any number, except that all NaNs are the same value.
fn double() -> impl Strategy<Value = f64> {
    prop_oneof![
        any::<u64>()
            .prop_map(f64::from_bits)
            .prop_filter("NaN", |number| !number.is_nan()),
        select(vec![
            -0.0,
            f64::NAN,
            f64::NEG_INFINITY,
            f64::MAX,
            5e-324,
            2_f64.powi(70)
        ]),
    ]
}

fn scalar_fields() -> Vec<BoxedStrategy<Vec<u8>>> {
    let float = prop_oneof![
        (1..0x7f80_0001_u32).prop_map(f32::from_bits),
        select(vec![-0.0, f32::NAN, f32::MIN, 2_f32.powi(90)])
    ];
    let int32 = |number| {
        any::<i32>()
            .prop_map(move |value| varint(number, i64::from(value) as u64))
            .boxed()
    };
    let uint32 = |number| {
        any::<u32>()
            .prop_map(move |value| varint(number, value.into()))
            .boxed()
    };
    let uint64 = |number| any::<u64>().prop_map(move |value| varint(number, value)).boxed();
    vec![
        int32(1),
        uint64(2),
        uint32(3),
        uint64(4),
        uint32(5),
        uint64(6),
        prop_oneof![int32(7), Just(varint(7, 1))].boxed(),
        any::<[u8; 4]>().prop_map(|bytes| fixed(8, &bytes)).boxed(),
        any::<[u8; 8]>().prop_map(|bytes| fixed(9, &bytes)).boxed(),
        float.prop_map(|number| fixed(10, &number.to_le_bytes())).boxed(),
        double()
            .prop_map(|number| fixed(11, &number.to_le_bytes()))
            .boxed(),
        ".{0,4}".prop_map(|text| delimited(12, text.as_bytes())).boxed(),
        any::<[u8; 5]>().prop_map(|bytes| delimited(13, &bytes)).boxed(),
        (0..128_u8)
            .prop_map(|byte| delimited(14, &[byte, 0xff, 1]))
            .boxed(),
    ]
}

fn message_fields() -> Vec<BoxedStrategy<Vec<u8>>> {
    let time = |number| {
        let parts = (
            prop_oneof![1..1_i64 << 33, -9..-1_i64, Just(i64::MAX)],
            prop_oneof![1..i32::MAX, -9..-1],
        );
        let fields = |(seconds, nanos): (i64, i32)| {
            [varint(1, seconds as u64), varint(2, i64::from(nanos) as u64)].concat()
        };
        parts
            .prop_map(move |parts| delimited(number, &fields(parts)))
            .boxed()
    };
    let finite = double().prop_filter("finite", |number| number.is_finite());
    let value = prop_oneof![
        finite.prop_map(|number| fixed(2, &number.to_le_bytes())),
        Just(varint(1, 0))
    ];
    let in_struct = |value: Vec<u8>| {
        let list = delimited(6, &delimited(1, &value));
        delimited(
            5,
            &delimited(1, &[delimited(1, b"k"), delimited(2, &list)].concat()),
        )
    };
    vec![
        time(18),
        time(19),
        double()
            .prop_map(|number| delimited(20, &fixed(1, &number.to_le_bytes())))
            .boxed(),
        value
            .prop_map(move |value| delimited(21, &in_struct(value)))
            .boxed(),
        "[aB_,.]{0,4}"
            .prop_map(|path| delimited(22, &delimited(1, path.as_bytes())))
            .boxed(),
        Just(delimited(23, b"\x0b\x08\x00\x0c\x10\x01\x10\x02\x18\x03")).boxed(),
        select(vec![varint(24, 0), varint(25, 0), varint(25, 3)]).boxed(),
        any::<u64>()
            .prop_map(|value| [varint(90, value), delimited(91, b"x")].concat())
            .boxed(),
    ]
}

/// Returns a message with its fields in the order of their numbers, so that equal values have equal bytes.
fn record() -> impl Strategy<Value = Vec<u8>> {
    let some = |fields: Vec<BoxedStrategy<Vec<u8>>>| {
        let optional: Vec<_> = fields.into_iter().map(prop::option::of).collect();
        optional.prop_map(|fields| fields.into_iter().flatten().flatten().collect::<Vec<u8>>())
    };
    some(scalar_fields()).prop_recursive(3, 8, 2, move |inner| {
        let entry = |(key, name): (u64, String)| [varint(1, key), delimited(2, name.as_bytes())].concat();
        let packed = (select(&["M", "Absent"][..]), inner.clone());
        let nested = vec![
            inner.prop_map(|child| delimited(15, &child).repeat(2)).boxed(),
            (any::<u64>(), "a?")
                .prop_map(move |parts| delimited(16, &entry(parts)))
                .boxed(),
            prop_oneof![
                packed.prop_map(|(name, payload)| any_of(name, &payload)),
                Just(any_of("M", b"\xff"))
            ]
            .boxed(),
        ];
        some([scalar_fields(), nested, message_fields()].concat())
    })
}

proptest! {
    #[test]
    fn decoding_and_encoding_a_record_gives_the_same_value(record in record()) {
        let schema = schema();
        let data = [vec![0], record].concat();
        let json = decode(&schema, &data).unwrap();
        prop_assert_eq!(encode(&schema, &json, None), Ok(data), "{}", json);
    }
}

#[test]
fn a_leap_second_is_not_moved_to_the_second_before_it() {
    let text = "syntax = 'proto3'; import 'google/protobuf/timestamp.proto'; message M { google.protobuf.Timestamp at = 1; }";
    let schema = super::parse_with(SchemaType::Protobuf, text, &[]).unwrap();

    assert!(
        schema
            .encode(r#"{"at":"2016-12-31T23:59:60Z"}"#, None, &mut Vec::new())
            .is_err()
    );
}
