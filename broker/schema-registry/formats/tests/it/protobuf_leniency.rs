//! Protobuf schemas that `protoc` rejects, and that Confluent's clients send or its registry has stored.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use schema_formats::{Budget, Normalization, ParsedSchema, SchemaType};

use super::{decode, encode, parse_with, verdict};

/// What Connect's converter builds for a table. It imports the types, but not `confluent/meta.proto`. It drops the docs and
/// defaults of columns, and its maps are lists of ordinary messages.
const CONNECT: &str = r#"syntax = "proto3";
package shop.public.orders;

import "confluent/type/decimal.proto";
import "google/type/date.proto";
import "google/type/timeofday.proto";
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";

message Value {
  int32 flags = 1 [(confluent.field_meta) = {
    params: [
      {
        key: "connect.type",
        value: "int8"
      }
    ]
  }];
  google.protobuf.Int32Value quantity = 2 [(confluent.field_meta) = {
    params: [
      {
        key: "connect.type",
        value: "int16"
      }
    ]
  }];
  confluent.type.Decimal price = 3 [(confluent.field_meta) = {
    params: [
      {
        value: "10",
        key: "precision"
      },
      {
        value: "2",
        key: "scale"
      }
    ]
  }];
  google.type.Date day = 4;
  google.type.TimeOfDay time = 5;
  google.protobuf.Timestamp created = 6;
  optional string note = 7;
  repeated ConnectDefault2Entry labels = 8;
  State state = 9;
  Size size = 10;

  message ConnectDefault2Entry {
    string key = 1;
    string value = 2;
  }
  enum State {
    UNKNOWN = 0;
    OPEN = 1;
  }
  enum Size {
    LARGE = 0;
    UNKNOWN = 1;
  }
}
"#;

fn parse(text: &str) -> ParsedSchema {
    parse_with(SchemaType::Protobuf, text, &[]).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// Returns the served text, which must be stable and have a valid descriptor.
fn served(text: &str) -> String {
    let schema = parse(text);
    for form in [Normalization::On, Normalization::Off] {
        let stored = parse(&schema.print(form));
        assert_eq!(stored.print(form), schema.print(form));
        assert_eq!(verdict(&stored, &schema), "");
        parse(&stored.descriptor().unwrap());
    }
    schema.print(Normalization::Off)
}

fn registered(text: &str) -> String {
    parse(text).check_new(&mut Budget::default()).unwrap();
    served(text)
}

#[test]
fn connect_uses_confluents_options_without_their_import() {
    let text = registered(CONNECT);
    assert!(text.contains(
        r#"price = 3 [(confluent.field_meta) = { params: { key: "precision" value: "10" } params: { key: "scale" value: "2" } }];"#
    ));
    assert!(!text.contains("meta.proto"));
    let schema = parse(&text);
    assert_eq!(
        parse(&schema.descriptor().unwrap()).print(Normalization::Off),
        text
    );
    let json = r#"{"flags":1,"quantity":0,"price":{"value":"BNI=","precision":4,"scale":2},"labels":[],"state":"UNKNOWN","size":"UNKNOWN"}"#;
    assert_eq!(
        decode(&schema, &encode(&schema, json, None).unwrap()).unwrap(),
        json
    );
}

#[test]
fn an_undeclared_option_is_kept_wherever_it_stands() {
    for option in [
        "(a.b) = 1",
        "(.a.b).c.(d) = -inf",
        "unheard_of = a.B.C",
        "(a) = 123456789012345678901234567890.123456789",
        r#"(a) = "\d+ // é""#,
        r#"(a) = [ 1, "two", { b: 3 } ]"#,
        "(a) = { b: [ { c: true } ], [ d.e ]: 0x10 }",
        "(confluent.field_meta) = { unheard_of: 1 }",
        "deprecated = 1",
    ] {
        let text = registered(&format!(
            "option {option}; message M {{ option {option}; optional int32 a = 1 [{option}]; extensions 5 [{option}];
             oneof o {{ option {option}; int32 b = 2; }} extend M {{ optional int32 c = 5 [{option}]; }} }}
             enum E {{ option {option}; A = 0 [{option}]; }}
             service S {{ option {option}; rpc R(M) returns (M) {{ option {option}; }} }}"
        ));
        assert_eq!(text.matches(option).count(), 10, "{text}");
    }
}

#[test]
fn the_layout_of_an_undeclared_option_does_not_count() {
    assert_eq!(
        registered("option (a)={b:1,/*c*/d:[2]# it's\n};"),
        registered("option ( a ) = {\n  b : 1 ,\n  d : [ 2 ]\n};")
    );
}

#[test]
fn a_malformed_option_is_rejected() {
    for option in [
        "a",
        "a =",
        "= 1",
        "a b = 1",
        "(a = 1",
        "a..b = 1",
        "a = 1 2",
        "a = { b: [ } ]",
        "a = 'b",
        "a = {",
    ] {
        let error = parse_with(SchemaType::Protobuf, &format!("\noption {option};"), &[]).unwrap_err();
        assert!(error.to_string().starts_with("line 2:"), "{option}: {error}");
    }
}

#[test]
fn a_default_keeps_its_value() {
    for (kind, written, printed) in [
        ("double", "1e30", "1e30"),
        ("double", "-1000000000000000000000000000000", "-1e30"),
        ("float", "3.4028235e+38", "3.4028235e38"),
        ("double", "1e10", "10000000000"),
        ("double", "-0.0", "-0"),
        ("double", "-inf", "-inf"),
        ("float", "nan", "nan"),
        ("double", "0x10", "16"),
        ("int32", "-017", "-15"),
        ("uint64", "0xFFFFFFFFFFFFFFFF", "18446744073709551615"),
        ("string", r#"'a\n' "\x41\"""#, r#""a\012A\"""#),
        ("bytes", r#""\xff\0""#, r#""\377\000""#),
        // Java's serializer writes bytes without quotes.
        ("bytes", "abc", r#""abc""#),
    ] {
        let text = format!("message M {{ optional {kind} a = 1 [default = {written}]; }}");
        assert!(
            registered(&text).contains(&format!("[default = {printed}]")),
            "{text}"
        );
        assert_eq!(registered(&parse(&text).descriptor().unwrap()), registered(&text));
    }
    assert!(
        registered("syntax = 'proto3'; message M { int32 a = 1 [default = 5]; }").contains("[default = 5]")
    );
}

#[test]
fn a_comment_ends_at_a_carriage_return() {
    assert_eq!(
        registered("syntax = 'proto3';\r// An order.\rmessage M {\r  int32 a = 1; /* /* */ // Its ID.\r}\r"),
        registered("syntax = 'proto3'; message M { int32 a = 1; }")
    );
}

#[test]
fn fields_may_have_the_same_json_name() {
    let text = "syntax = 'proto3'; message M { int32 a_b = 1; int32 aB = 2; repeated int32 AB = 3; }";
    let schema = parse(&registered(text));
    assert_eq!(
        encode(&schema, r#"{"a_b":0,"aB":2,"AB":[3]}"#, None).unwrap(),
        b"\x00\x10\x02\x1a\x01\x03"
    );
    assert_eq!(
        decode(&schema, b"\x00\x10\x02").unwrap(),
        r#"{"a_b":0,"aB":2,"AB":[]}"#
    );
    assert!(
        !registered("message M { optional int32 a_b = 1; optional int32 aB = 2; }").contains("json_name")
    );
}

#[test]
fn harmless_oddities_are_accepted() {
    registered("import 'google/type/date.proto'; import 'google/type/date.proto';");
    registered("syntax = 'proto3'; message M { optional int32 a = 1; oneof _a {} }");
    assert!(registered("message M { extensions 1, 5 to max [(a) = 1]; }").contains("5 to max [(a) = 1];"));
    assert!(
        registered("message M { option message_set_wire_format = true; extensions 4 to max; }")
            .contains("4 to max")
    );
    assert!(registered("import weak 'google/type/date.proto';").contains("import weak"));
    let imports = [
        ("a", "message A {}"),
        ("b", "import public 'a';"),
        ("c", "import public 'b';"),
    ];
    let schema = parse_with(
        SchemaType::Protobuf,
        "import 'c'; message M { optional A a = 1; }",
        &imports,
    );
    schema.unwrap().check_new(&mut Budget::default()).unwrap();
}

#[test]
fn a_stored_schema_may_have_flaws_that_a_new_one_may_not() {
    for (body, kept) in [
        (
            "import 'rules.proto'; message M { int32 a = 1 [(rules.min) = 1]; }",
            "import \"rules.proto\";",
        ),
        (
            "message M { google.protobuf.Timestamp a = 1; google.type.TimeOfDay b = 2; }",
            ".google.type.TimeOfDay b",
        ),
        (
            "package io.confluent; import 'confluent/type/decimal.proto'; message M { confluent.type.Decimal a = 1; }",
            " .confluent.type.Decimal",
        ),
        ("message M { reserved 1; int32 a = 1; }", "reserved 1;"),
        ("enum E { A = 1; B = 1; }", "B = 1;"),
        ("enum E {}", "enum E {\n}"),
    ] {
        let text = format!("syntax = 'proto3'; {body}");
        assert!(served(&text).contains(kept), "{text}");
        assert!(parse(&text).check_new(&mut Budget::default()).is_err(), "{text}");
    }
    for kind in ["int32", "E"] {
        let text = format!("enum E {{ A = 0; }} message M {{ optional {kind} a = 1 [default = B]; }}");
        assert!(served(&text).contains("[default = B]"));
        assert!(parse(&text).check_new(&mut Budget::default()).is_err());
    }
}

#[test]
fn the_name_of_an_option_is_served_so_that_protoc_finds_it() {
    let text = registered(
        "package io.confluent; import 'confluent/meta.proto'; option (.confluent.file_meta).doc = 'a';",
    );
    assert!(text.contains("option (.confluent.file_meta) = "), "{text}");
    let text = registered(
        "import 'google/protobuf/descriptor.proto'; extend google.protobuf.FieldOptions { optional int32 size = 5000; }
         message M { optional int32 size = 1 [(.size) = 2]; } message N { optional int32 a = 1 [(.size) = 3]; }",
    );
    assert!(
        text.contains("[(.size) = 2]") && text.contains("[(size) = 3]"),
        "{text}"
    );
}

#[test]
fn an_extension_inside_an_option_may_have_a_relative_name() {
    let text = registered(
        "package p; import 'google/protobuf/descriptor.proto'; message M { extensions 1; }
         extend M { optional string more = 1; } extend google.protobuf.FileOptions { optional M m = 5000; }
         option (m) = { [more]: '[ more ]:' };",
    );
    assert!(
        text.contains(r#"option (p.m) = { [p.more]: "[ more ]:" };"#),
        "{text}"
    );
}

#[test]
fn a_descriptor_that_no_text_can_declare_is_rejected() {
    let message = |name: &str, reserved: &str| DescriptorProto {
        name: Some(name.to_owned()),
        reserved_name: vec![reserved.to_owned()],
        ..Default::default()
    };
    for message in [message("A {} message B", "a"), message("A", "a b")] {
        let file = FileDescriptorProto {
            message_type: vec![message],
            ..Default::default()
        };
        assert!(parse_with(SchemaType::Protobuf, &STANDARD.encode(file.encode_to_vec()), &[]).is_err());
    }
}

#[test]
fn a_full_name_has_a_limit_because_each_declaration_repeats_it() {
    let parse = |text: String| ParsedSchema::parse(SchemaType::Protobuf, &text, &[], &mut Budget::default());
    let name = "p".repeat(600);

    assert!(parse(format!("package {name}; message M {{}}")).is_ok());
    for text in [
        format!("package {name}{name};"),
        format!("package {name}; message {name} {{}}"),
    ] {
        assert!(parse(text).unwrap_err().to_string().contains("1024 bytes"));
    }
}
