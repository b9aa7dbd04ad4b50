//! Generated Avro and JSON schemas and records keep their values. The expected texts and bytes are built without the crate.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use schema_formats::{Normalization, SchemaType};

use super::{decode, encode, parse_with};

/// An Avro type with the data of one value. Each `@` in the type stands for a name that is not chosen yet.
#[derive(Clone, Debug)]
struct Datum {
    schema: String,
    data: Vec<u8>,
}

fn datum(schema: impl Into<String>, data: impl Into<Vec<u8>>) -> Datum {
    Datum {
        schema: schema.into().replace('\'', "\""),
        data: data.into(),
    }
}

fn long(value: i64) -> Vec<u8> {
    let mut bits = ((value << 1) ^ (value >> 63)).cast_unsigned();
    let mut data = Vec::new();
    while bits > 127 {
        data.push(bits as u8 | 128);
        bits >>= 7;
    }
    data.push(bits as u8);
    data
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    [&long(bytes.len() as i64), bytes].concat()
}

/// Returns an integer in two's complement, without a needless first byte.
fn unscaled() -> impl Strategy<Value = Vec<u8>> {
    (1..255_u8, vec(any::<u8>(), 0..40)).prop_map(|(first, rest)| [vec![first], rest].concat())
}

fn scalar() -> impl Strategy<Value = Datum> {
    let decimal = |scale: i32| format!("'logicalType':'decimal','precision':100,'scale':{scale}");
    prop_oneof![
        Just(datum("'null'", [])),
        (0..2_u8).prop_map(|value| datum("'boolean'", [value])),
        any::<i32>().prop_map(|value| datum("'int'", long(value.into()))),
        any::<i64>().prop_map(|value| datum("'long'", long(value))),
        prop_oneof![prop::num::f32::ANY, any::<i64>().prop_map(|whole| whole as f32)]
            .prop_map(|value| if value.is_nan() { f32::NAN } else { value })
            .prop_map(|value| datum("'float'", value.to_le_bytes())),
        prop_oneof![prop::num::f64::ANY, any::<i64>().prop_map(|whole| whole as f64)]
            .prop_map(|value| if value.is_nan() { f64::NAN } else { value })
            .prop_map(|value| datum("'double'", value.to_le_bytes())),
        "NaN|1|A|\\PC{0,4}".prop_map(|text| datum("'string'", sized(text.as_bytes()))),
        vec(any::<u8>(), 0..4).prop_map(|bytes| datum("'bytes'", sized(&bytes))),
        (0..2_i64).prop_map(|index| datum("{'type':'enum','name':'@','symbols':['A','NaN']}", long(index))),
        any::<[u8; 2]>().prop_map(|bytes| datum("{'type':'fixed','name':'@','size':2}", bytes)),
        (unscaled(), -3..90).prop_map(move |(bytes, scale)| datum(
            format!("{{'type':'bytes',{}}}", decimal(scale)),
            sized(&bytes)
        )),
        (vec(any::<u8>(), 1..40), -3..90).prop_map(move |(bytes, scale)| {
            datum(
                format!(
                    "{{'type':'fixed','name':'@','size':{},{}}}",
                    bytes.len(),
                    decimal(scale)
                ),
                bytes,
            )
        }),
        (unscaled(), prop_oneof![-50..50_i32, any::<i32>()]).prop_map(|(bytes, scale): (Vec<u8>, i32)| {
            datum(
                "{'type':'bytes','logicalType':'big-decimal'}",
                sized(&[sized(&bytes), long(scale.into())].concat()),
            )
        }),
    ]
}

fn record(fields: &[Datum]) -> Datum {
    let field = |(index, field): (usize, &Datum)| format!("{{'name':'f{index}','type':{}}}", field.schema);
    let listed = Vec::from_iter(fields.iter().enumerate().map(field)).join(",");
    let data = Vec::from_iter(fields.iter().flat_map(|field| field.data.clone()));
    datum(
        format!("{{'type':'record','name':'@','fields':[{listed}]}}"),
        data,
    )
}

fn union(candidates: Vec<Datum>, choice: usize) -> Datum {
    let mut branches = Vec::new();
    let mut unnamed = Vec::new();
    for candidate in candidates {
        let branch = if candidate.schema.starts_with('[') {
            record(&[candidate])
        } else {
            candidate
        };
        let kind = branch
            .schema
            .split('"')
            .find(|word| !["", "{", "type", ":"].contains(word))
            .unwrap()
            .to_owned();
        if ["record", "enum", "fixed"].contains(&kind.as_str()) || !unnamed.contains(&kind) {
            unnamed.push(kind);
            branches.push(branch);
        }
    }
    let index = choice % branches.len();
    let listed = Vec::from_iter(branches.iter().map(|branch| branch.schema.as_str())).join(",");
    datum(
        format!("[{listed}]"),
        [long(index as i64), branches[index].data.clone()].concat(),
    )
}

fn avro_record() -> impl Strategy<Value = Datum> {
    let any_type = scalar().prop_recursive(3, 16, 4, |inner| {
        let key = select(&["k", "string", "map", "T1"][..]);
        prop_oneof![
            vec(inner.clone(), 0..3).prop_map(|fields| record(&fields)),
            (vec(inner.clone(), 1..5), 0..60_usize).prop_map(|(branches, choice)| union(branches, choice)),
            inner.clone().prop_map(|item| {
                datum(
                    format!("{{'type':'array','items':{}}}", item.schema),
                    [&[4], &*item.data, &item.data, &[0]].concat(),
                )
            }),
            (key, inner).prop_map(|(key, value)| {
                let data = [vec![2], sized(key.as_bytes()), value.data, vec![0]].concat();
                datum(format!("{{'type':'map','values':{}}}", value.schema), data)
            }),
        ]
    });
    vec(any_type, 1..3).prop_map(|fields| {
        let mut whole = record(&fields);
        for index in 0..whole.schema.matches('@').count() {
            whole.schema = whole.schema.replacen('@', &format!("T{index}"), 1);
        }
        whole
    })
}

fn number() -> impl Strategy<Value = String> {
    "-?(0|[1-9][0-9]{0,3}|[1-9][0-9]{14,40})(\\.[0-9]{1,3}|\\.[0-9]{14,30})?([eE][+-]?[0-9]{1,4})?"
}

/// Returns a text without blanks, whose members are sorted.
fn json_text() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![3 => number(), 1 => "null|true|\"(1e999|é|\\\\\"|\\\\n|\\\\\\\\|//){0,3}\""];
    leaf.prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            vec(inner.clone(), 0..3).prop_map(|items| format!("[{}]", items.join(","))),
            (inner.clone(), inner).prop_map(|(first, second)| format!(r#"{{"a":{first},"b":{second}}}"#)),
        ]
    })
}

/// Returns the tokens of a text, with one spelling for each number.
fn tokens(text: &str) -> Vec<String> {
    let token = |word: &str| {
        let (mantissa, exponent) = word.split_once(['e', 'E']).unwrap_or((word, "0"));
        let (Ok(_), Ok(exponent)) = (mantissa.parse::<f64>(), exponent.parse::<i64>()) else {
            return word.to_owned();
        };
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = format!("{whole}{fraction}");
        let digits = all.trim_start_matches(['-', '0']);
        let point = if digits.is_empty() {
            0
        } else {
            exponent + digits.len() as i64 - fraction.len() as i64
        };
        format!(
            "{} {} {point}",
            word.starts_with('-'),
            digits.trim_end_matches('0')
        )
    };
    text.split([',', ':', '[', ']', '{', '}']).map(token).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1000))]

    #[test]
    fn avro_data_survives_decoding_and_encoding(Datum { schema, data } in avro_record()) {
        let written = parse_with(SchemaType::Avro, &schema, &[]).unwrap();
        let served = parse_with(SchemaType::Avro, &written.print(Normalization::On), &[]).unwrap();
        let json = decode(&written, &data).unwrap();
        prop_assert_eq!(encode(&served, &json, None), Ok(data), "{}", json);
    }

    #[test]
    fn a_json_record_survives_decoding_and_encoding(text in json_text(), bound in number()) {
        let schema = parse_with(SchemaType::Json, &format!(r#"{{"maximum":{bound},"const":{text}}}"#), &[]).unwrap();
        let json = decode(&schema, text.as_bytes()).unwrap();
        prop_assert_eq!(encode(&schema, &json, None), Ok(text.into_bytes()));
    }

    #[test]
    fn a_printed_schema_has_the_same_defaults_and_numbers(
        Datum { schema, .. } in avro_record(), default in json_text(), property in json_text(), bound in number(),
    ) {
        let field_type = parse_with(SchemaType::Avro, &schema, &[]).unwrap().print(Normalization::On);
        let field = format!(r#"{{"name":"a","type":{field_type},"default":{default},"p":{property}}}"#);
        for (schema_type, text) in [
            (SchemaType::Avro, format!(r#"{{"type":"record","name":"R","fields":[{field}],"q":{bound}}}"#)),
            (SchemaType::Json, format!(r#"{{"default":{default},"enum":[{property}],"maximum":{bound}}}"#)),
        ] {
            for normalization in [Normalization::Off, Normalization::On] {
                let printed = parse_with(schema_type, &text, &[]).unwrap().print(normalization);
                prop_assert_eq!(tokens(&printed), tokens(&text));
                prop_assert_eq!(parse_with(schema_type, &printed, &[]).unwrap().print(normalization), printed);
            }
        }
    }
}
