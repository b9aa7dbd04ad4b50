//! Protobuf.

use schema_formats::{Budget, Normalization, ParsedSchema, SchemaType};

use super::{check_verdicts, decode, encode, parse_with};

const EVERYTHING: &str = r#"syntax = "proto2";
package shop;
import "confluent/meta.proto";
import public "google/protobuf/timestamp.proto";
option java_package = "com.\"shop\"";

message Order {
  option deprecated = true;
  reserved 20 to 29;
  reserved "old";
  extensions 100 to max;
  required string id = 1 [default = "a\012", json_name = "ID", (confluent.field_meta) = { params: { key: "a" value: "1" } params: { key: "b" value: "2" } tags: "PII" }];
  message First {
  }
  map<string, .shop.Order.First> by_name = 2;
  oneof payment {
    .google.protobuf.Timestamp paid = 3;
    bytes token = 4 [default = "\001"];
  }
  repeated group Line = 5 {
    optional double price = 1 [default = inf];
  }
  message Last {
    optional .shop.State state = 1 [default = DONE];
  }
}

enum State {
  OPEN = 0;
  DONE = 1 [deprecated = true];
}

extend .shop.Order {
  repeated sint32 extra = 100 [packed = true];
}

service Orders {
  rpc Watch(.shop.Order) returns (stream .shop.Order) {
  }
}
"#;

fn parse(text: &str) -> ParsedSchema {
    parse_with(SchemaType::Protobuf, text, &[]).unwrap()
}

fn message(body: &str) -> ParsedSchema {
    parse(&format!(
        "syntax = 'proto3'; message M {{ {body} }} message Other {{}}"
    ))
}

#[test]
fn every_declaration_survives_printing_and_its_descriptor() {
    let schema = parse(EVERYTHING);
    assert_eq!(schema.print(Normalization::Off), EVERYTHING);
    let submitted = parse(&schema.descriptor().unwrap());
    assert_eq!(
        submitted.print(Normalization::On),
        schema.print(Normalization::On)
    );
    // The producer of a descriptor counts the map's entry, so the text must declare it.
    let served = submitted.print(Normalization::Off);
    assert!(served.contains("message ByNameEntry"));
    assert_eq!(
        parse(&served).print(Normalization::On),
        schema.print(Normalization::On)
    );
}

#[test]
fn normalization_orders_the_fields() {
    let [one, other] = [
        "int32 a = 1; optional Other b = 2;",
        "optional .Other b = 2; /* first */ int32 a = 1;",
    ]
    .map(message);
    assert_ne!(one.print(Normalization::Off), other.print(Normalization::Off));
    assert_eq!(one.print(Normalization::On), other.print(Normalization::On));
}

#[test]
fn every_common_type_can_be_imported() {
    let files = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text money month \
                 phone_number postal_address quaternion timeofday";
    let imports: String = files
        .split(' ')
        .map(|file| format!("import 'google/type/{file}.proto';"))
        .collect();
    parse(&format!(
        "syntax = 'proto3'; {imports} import 'confluent/types/decimal.proto'; import 'confluent/type/variant.proto';
         message M {{ google.type.Money price = 1; confluent.type.Decimal tax = 2; }}"
    ));
}

#[test]
fn an_import_is_never_read_from_a_file() {
    let schema = parse("syntax = 'proto3';\nimport 'Cargo.toml';");
    let error = schema.check_new(&mut Budget::default()).unwrap_err();
    assert_eq!(
        error.to_string(),
        "line 2:1: import 'Cargo.toml' not found; add a reference with that name"
    );
}

#[test]
fn fields_match_by_number() {
    check_verdicts(
        message,
        &[
            (
                "int64 renamed = 1; string added = 2;",
                "bool a = 1; Other removed = 3;",
                "",
            ),
            (
                "sint32 a = 1;",
                "int32 a = 1;",
                "at /M/a, the reader's sint32 cannot read the writer's int32 in field 1",
            ),
            ("bytes a = 1;", "string a = 1;", ""),
            (
                "string a = 1;",
                "bytes a = 1;",
                "at /M/a, the reader's string rejects",
            ),
            ("M a = 1;", "Other a = 1;", "at /M/a, the reader's .M cannot read"),
            (
                "int32 a = 1;",
                "repeated int32 a = 1;",
                "at /M/a, only one side repeats",
            ),
            ("map<string, int64> renamed = 1;", "map<string, int32> a = 1;", ""),
            (
                "map<string, float> a = 1;",
                "map<string, int32> a = 1;",
                "at /M/a/value",
            ),
            (
                "",
                "message Inner {}",
                "at /M.Inner, the reader lacks this message",
            ),
            ("oneof o { int32 a = 1; int32 b = 2; }", "int32 a = 1;", ""),
            (
                "oneof o { int32 a = 1; int32 b = 2; }",
                "int32 a = 1; int32 b = 2;",
                "at /M/o, the writer may set both",
            ),
            (
                "oneof o { int32 a = 1; }",
                "oneof o { int32 a = 1; int32 b = 2; }",
                "at /M/b, the reader lacks this member",
            ),
        ],
    );
}

#[test]
fn required_fields_and_the_package_must_stay() {
    check_verdicts(
        parse,
        &[
            (
                "message M { required int32 a = 1; }",
                "message M { optional int32 a = 1; }",
                "at /M/a, the reader requires",
            ),
            (
                "message M {}",
                "message M { required int32 a = 1; }",
                "at /M/a, the writer requires",
            ),
            (
                "package a; message M {}",
                "package b; message M {}",
                "at /, the reader has the package",
            ),
        ],
    );
}

#[test]
fn data_starts_with_the_position_of_its_message() {
    let schema = message("int32 the_id = 1; message A {} message B { string s = 1; }");
    assert_eq!(
        encode(&schema, r#"{"theId":150}"#, None).unwrap(),
        b"\x00\x08\x96\x01"
    );
    assert_eq!(decode(&schema, b"\x00\x08\x96\x01").unwrap(), r#"{"the_id":150}"#);
    assert_eq!(
        encode(&schema, r#"{"s":"x"}"#, Some("M.B")).unwrap(),
        b"\x04\x00\x02\x0a\x01x"
    );
    assert_eq!(decode(&schema, b"\x04\x00\x02\x0a\x01x").unwrap(), r#"{"s":"x"}"#);
    assert_eq!(
        encode(&schema, "{}", Some("C")).unwrap_err(),
        "the schema has no message C; it has M, Other"
    );
    assert_eq!(
        encode(&parse(EVERYTHING), "{}", None).unwrap_err(),
        "the required field shop.Order.id is missing"
    );
}

#[test]
fn an_undefined_type_is_reported_with_its_line() {
    let text = "syntax = 'proto3';\r/* a\n */ option (a) = {\n};\nmessage M { Absent a = 1; }";
    let error = parse_with(SchemaType::Protobuf, text, &[]).unwrap_err();
    assert_eq!(error.to_string(), "line 5:13: name 'Absent' is not defined");
}
