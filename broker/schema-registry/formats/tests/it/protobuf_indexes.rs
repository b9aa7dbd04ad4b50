//! A record names its Protobuf message by position, so the served schema must have each message where its producer counted it.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;
use proptest::sample::select;
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{DescriptorPool, DynamicMessage, Value};
use protox::file::{File, FileResolver, GoogleFileResolver};
use schema_formats::{Normalization, ParsedSchema, SchemaType};

use super::{decode, encode, parse_with};

/// What Java's serializer sends for a generated class with a map.
const DECLARED_ENTRY: &str = "syntax = 'proto3'; message Event { repeated .Event.LabelsEntry labels = 1;
    message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }
    message Paid { int64 cents = 1; } message Refunded { int64 refund = 1; } }";
const MAP_FIRST: &str = "syntax = 'proto3'; message Event { map<string, string> labels = 1;
    message Paid { int64 cents = 1; } message Refunded { int64 refund = 1; string why = 2; } }";

fn parse(text: &str) -> ParsedSchema {
    parse_with(SchemaType::Protobuf, text, &[]).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// Returns the index of each message as Java's clients find it: among the declarations in the text.
fn declared_indexes(text: &str) -> BTreeMap<String, usize> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let mut counts = vec![0];
    let mut indexes = BTreeMap::new();
    for (at, word) in words.iter().enumerate() {
        match *word {
            "message" => {
                let count = counts.last_mut().unwrap();
                indexes.insert(words[at + 1].to_owned(), *count);
                *count += 1;
            }
            "{" => counts.push(0),
            "}" | "};" | "}];" | "}," => {
                counts.pop();
            }
            _ => {}
        }
    }
    indexes.retain(|name, _| !name.ends_with("Entry"));
    indexes
}

#[test]
fn a_declared_map_entry_keeps_its_position() {
    let served = parse(DECLARED_ENTRY).print(Normalization::Off);
    assert_eq!(declared_indexes(&served)["Paid"], 1);
    let schema = parse(&served);
    assert_eq!(
        decode(&schema, b"\x04\x00\x02\x08\x05").unwrap(),
        r#"{"cents":"5"}"#
    );
    assert_eq!(
        encode(&schema, "{}", Some("Event.Refunded")).unwrap(),
        b"\x04\x00\x04"
    );
    assert_eq!(decode(&schema, b"\x00").unwrap(), r#"{"labels":{}}"#);
}

#[test]
fn normalization_drops_declared_entries_as_java_skips_them() {
    let served = parse(DECLARED_ENTRY).print(Normalization::On);
    assert_eq!(declared_indexes(&served)["Paid"], 0);
    assert_eq!(
        decode(&parse(&served), b"\x04\x00\x00\x08\x05").unwrap(),
        r#"{"cents":"5"}"#
    );
}

#[test]
fn an_entry_after_all_messages_is_served_as_a_map() {
    let written = parse("syntax = 'proto3'; message M { message A {} map<string, int32> tags = 1; }");
    for entry in ["TagsEntry", "tagsEntry"] {
        let declared = parse(&format!(
            "syntax = 'proto3'; message M {{ repeated {entry} tags = 1; message A {{}}
             message {entry} {{ option map_entry = true; string key = 1; int32 value = 2; }} }}"
        ));
        assert_eq!(
            declared.print(Normalization::Off),
            written.print(Normalization::Off)
        );
    }
}

#[test]
fn an_entry_that_no_map_can_declare_is_kept() {
    for (field, entry) in [
        ("repeated AEntry a = 1;", "string key = 1;"),
        ("repeated AEntry a = 1;", "M key = 1; string value = 2;"),
        (
            "repeated AEntry a = 1;",
            "string key = 1; string value = 2 [deprecated = true];",
        ),
        ("AEntry a = 1;", "string key = 1; string value = 2;"),
        ("", "string key = 1; string value = 2;"),
    ] {
        let schema = parse(&format!(
            "syntax = 'proto3'; message M {{ {field} message AEntry {{ option map_entry = true; {entry} }} }}"
        ));
        assert!(schema.print(Normalization::On).contains("message AEntry"));
        assert!(decode(&schema, b"\x00\x0a\x00").is_ok());
    }
}

#[test]
fn an_index_that_clients_count_differently_is_not_guessed() {
    let schema = parse(MAP_FIRST);
    assert_eq!(
        decode(&schema, b"\x04\x00\x00\x08\x05").unwrap(),
        r#"{"cents":"5"}"#
    );
    assert_eq!(
        decode(&schema, b"\x04\x00\x04").unwrap(),
        r#"{"refund":"0","why":""}"#
    );
    let error = decode(&schema, b"\x04\x00\x02\x08\x05").unwrap_err();
    assert!(
        error.contains("Event.Paid") && error.contains("Event.Refunded"),
        "{error}"
    );
    let error = encode(&schema, "{}", Some("Event.Paid")).unwrap_err();
    assert!(error.contains("before the maps"), "{error}");
}

#[derive(Clone, Debug)]
enum Item {
    /// A declaration in which `#` stands for a unique number, and `?` for the label of a singular field.
    Plain(&'static str),
    Message(Vec<Placed>),
    Group(&'static str, Vec<Placed>),
}

/// An item, and the leading digit of its field number.
type Placed = (Item, usize);

const ANY_SYNTAX: &[&str] = &[
    "map<string, int64> m#_x = #;",
    "map<sint32, Note> m# = # [deprecated = true];",
    "repeated D#Entry d# = #; message D#Entry { option map_entry = true; ? bool key = 1; ? Note value = 2; }",
    "optional uint64 f# = # [json_name = 'j\\\"#'];",
    "repeated sint32 f# = # [packed = false];",
    "repeated double f# = # [packed = true, (ratio) = 1e30];",
    "? Note f# = # [(note) = { text: 'a\\n' numbers: [1, -2] next { blob: '\\377' } }];",
    "? string f# = # [(note).text = 'x', (note).numbers = 7, (tags) = 'b', (tags) = 'a'];",
    "oneof o# { string a# = 1#; int32 b# = #; }",
    "enum E# { option allow_alias = true; Z# = 0; B# = 2; C# = 2; A# = -1 [deprecated = true]; reserved 5 to max; }",
    "reserved #, 2#; reserved 'r#';",
];
const ONLY_PROTO2: &[&str] = &[
    "optional double f# = # [default = 1e30];",
    "optional double f# = # [default = -1.5e-30];",
    "optional float f# = # [default = -inf];",
    "required sint64 f# = # [default = -0x8000000000000000];",
    "optional fixed32 f# = # [default = 017];",
    "optional string f# = # [default = 'é\\'\\\"\\\\\\0\\r' '/*'];",
    "optional bytes f# = # [default = '\\xff\\0011\\\"'];",
    "extensions # to # [(width) = 3];",
    "extend Base { optional int32 x# = # [default = -1]; }",
];
const GROUPS: &[&str] = &[
    "optional group G# = # { @ }",
    "oneof o# { group G# = # { @ } }",
    "extend Base { repeated group G# = # { @ } }",
];
const OPTIONS: &str = "syntax = 'proto2'; package p; import 'google/protobuf/descriptor.proto';
    message Base { extensions 1 to max; }
    message Note { optional string text = 1; repeated int32 numbers = 2; optional Note next = 3; optional bytes blob = 4; }
    extend google.protobuf.FieldOptions { optional Note note = 5001; repeated string tags = 5002; optional double ratio = 5003; }
    extend google.protobuf.ExtensionRangeOptions { optional int32 width = 5001; }";

fn items(syntax: &'static str) -> impl Strategy<Value = Vec<Placed>> {
    let is_proto2 = syntax == "proto2";
    let plain = [
        ANY_SYNTAX,
        &ANY_SYNTAX[..3],
        if is_proto2 { ONLY_PROTO2 } else { &[] },
    ]
    .concat();
    let item = select(plain)
        .prop_map(Item::Plain)
        .prop_recursive(3, 24, 5, move |inner| {
            let body = prop::collection::vec((inner, 2..9_usize), 0..5);
            (body, 0..9_usize).prop_map(move |(body, choice)| match GROUPS.get(choice) {
                Some(group) if is_proto2 => Item::Group(group, body),
                _ => Item::Message(body),
            })
        });
    prop::collection::vec((item, 2..9_usize), 0..7)
}

fn render(items: &[Placed], count: &mut usize) -> String {
    let rendered = items.iter().map(|(item, digit)| {
        *count += 1;
        let number = (digit * 1000 + *count).to_string();
        match item {
            Item::Plain(text) => text.replace('#', &number),
            Item::Message(body) => format!("message N{number} {{ {} }}", render(body, count)),
            Item::Group(text, body) => text.replace('#', &number).replace('@', &render(body, count)),
        }
    });
    rendered.collect::<Vec<_>>().join("\n")
}

fn schema_text() -> impl Strategy<Value = String> {
    let file = |syntax: &'static str| (Just(syntax), items(syntax), items(syntax));
    prop_oneof![file("proto2"), file("proto3")].prop_map(|(syntax, first, second)| {
        let mut count = 0;
        let [first, second] = [first, second].map(|body| render(&body, &mut count));
        let (label, group) = match syntax {
            "proto2" => ("optional", "extend Base { optional group Top = 1 { } }"),
            _ => ("", ""),
        };
        let text = format!(
            "syntax = '{syntax}'; package p; import 'options.proto';
             message First {{ {first} }} {group} message Second {{ {second} }}"
        );
        text.replace('?', label)
    })
}

struct Files(String);

impl FileResolver for Files {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        match name {
            "default" => File::from_source(name, &self.0),
            "options.proto" => File::from_source(name, OPTIONS),
            _ => GoogleFileResolver::new().open_file(name),
        }
    }
}

/// Compiles a text without this crate.
fn compile(text: &str) -> (DescriptorPool, Vec<u8>) {
    let mut compiler = protox::Compiler::with_file_resolver(Files(text.to_owned()));
    compiler
        .open_file("default")
        .unwrap_or_else(|error| panic!("{error:?}\n{text}"));
    let pool = compiler.descriptor_pool();
    let bytes = pool.get_file_by_name("default").unwrap().encode_to_vec();
    (pool, bytes)
}

/// Returns all that a descriptor says. The order of declarations is left out, except that of the messages that records can name.
fn meaning(pool: &DescriptorPool, descriptor: &[u8]) -> String {
    let file_type = pool
        .get_message_by_name("google.protobuf.FileDescriptorProto")
        .unwrap();
    describe(&DynamicMessage::decode(file_type, descriptor).unwrap(), &[])
}

fn describe(message: &DynamicMessage, oneofs: &[Value]) -> String {
    let own_oneofs = message.get_field_by_name("oneof_decl");
    let own_oneofs = own_oneofs
        .as_ref()
        .and_then(|list| list.as_list())
        .unwrap_or_default();
    let is_float = message
        .get_field_by_name("type")
        .is_some_and(|kind| matches!(*kind, Value::EnumNumber(1 | 2)));
    let parts = message
        .fields()
        .map(|(field, value)| match (field.name(), value) {
            ("source_code_info", _) => String::new(),
            ("options", Value::Message(options)) => format!("options {options} "),
            ("oneof_index", Value::I32(index)) => {
                describe(oneofs[*index as usize].as_message().unwrap(), &[])
            }
            ("default_value", Value::String(number)) if is_float => format!("{:?} ", number.parse::<f64>()),
            (name, Value::List(items)) => {
                let described = items.iter().enumerate().map(|(index, item)| {
                    let Some(item) = item.as_message() else {
                        return format!("{item:?}");
                    };
                    let is_entry = item
                        .get_field_by_name("name")
                        .is_some_and(|name| name.as_str().unwrap().ends_with("Entry"));
                    let is_placed = (name.ends_with("_type") && !is_entry) || (name == "value" && index == 0);
                    format!("{:?} {}", is_placed.then_some(index), describe(item, own_oneofs))
                });
                let mut described: Vec<String> = described.collect();
                described.sort();
                format!("{name} [\n{}] ", described.join("\n"))
            }
            (name, value) => format!("{name} {value:?} "),
        });
    parts.collect()
}

/// Returns the indexes that a Java producer writes for the messages of a descriptor. It has no notion of a group.
fn java_indexes(messages: &[DescriptorProto], form: Normalization, indexes: &mut BTreeMap<String, usize>) {
    let is_skipped =
        |name: &str| name.starts_with(['G', 'T']) || (form == Normalization::On && name.ends_with("Entry"));
    for (index, message) in messages
        .iter()
        .filter(|message| !is_skipped(message.name()))
        .enumerate()
    {
        if !message.name().ends_with("Entry") {
            indexes.insert(message.name().to_owned(), index);
        }
    }
    for message in messages {
        java_indexes(&message.nested_type, form, indexes);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn a_schema_and_its_served_text_have_the_same_descriptor_and_indexes(text in schema_text()) {
        let parse = |text: &str| parse_with(SchemaType::Protobuf, text, &[("options.proto", OPTIONS)]).unwrap();
        let (pool, descriptor) = compile(&text);
        let expected = meaning(&pool, &descriptor);
        let messages = FileDescriptorProto::decode(descriptor.as_slice()).unwrap().message_type;
        for submitted in [text.clone(), STANDARD.encode(&descriptor)] {
            let schema = parse(&submitted);
            for form in [Normalization::Off, Normalization::On] {
                let served = schema.print(form);
                let stored = parse(&served);
                prop_assert_eq!(&stored.print(form), &served);
                prop_assert_eq!(&meaning(&pool, &compile(&served).1), &expected, "{}", served);
                let serialized = STANDARD.decode(stored.descriptor().unwrap()).unwrap();
                prop_assert_eq!(&meaning(&pool, &serialized), &expected, "{}", served);
                let mut written = declared_indexes(&text);
                if submitted != text || form == Normalization::On {
                    java_indexes(&messages, form, &mut written);
                }
                prop_assert_eq!(declared_indexes(&served), written, "{}", served);
            }
        }
    }
}
