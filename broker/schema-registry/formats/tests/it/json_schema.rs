//! JSON Schema.

use schema_formats::{Budget, CompatibilityPolicy, ParsedSchema, SchemaType};

use super::{check_verdicts, parse_with, verdict};

fn parse(text: &str) -> ParsedSchema {
    parse_with(SchemaType::Json, &text.replace('\'', "\""), &[]).unwrap()
}

#[test]
fn constraints_may_only_loosen() {
    check_verdicts(
        parse,
        &[
            ("{'type':['number','null']}", "{'type':'integer'}", ""),
            (
                "{'type':'integer'}",
                "{'type':'number'}",
                "at /, the writer allows the type number",
            ),
            ("{'maxLength':5}", "{'type':'string','maxLength':4}", ""),
            (
                "{'maxLength':3}",
                "{'enum':['abc','abcd']}",
                "at /, the reader has maxLength 3",
            ),
            (
                "{'minimum':0,'multipleOf':2}",
                "{'exclusiveMinimum':0,'multipleOf':4}",
                "",
            ),
            (
                "{'exclusiveMinimum':0}",
                "{'minimum':0}",
                "at /, the reader has exclusiveMinimum",
            ),
            ("{'enum':[1,2]}", "{'const':1.0}", ""),
            (
                "{'enum':[1]}",
                "{'enum':[1,2]}",
                "at /, the writer allows the value 2",
            ),
            (
                "{'prefixItems':[{'type':'number'}]}",
                "{'items':[{'type':'integer'}],'additionalItems':false}",
                "",
            ),
            (
                "{'items':{'required':['a']}}",
                "{'items':{}}",
                "at /items/a, the reader requires this property",
            ),
            (
                "{'if':{'minimum':1},'then':false}",
                "{'if':{'minimum':2},'then':false}",
                "at /, a change that involves \"if\"",
            ),
        ],
    );
}

#[test]
fn properties_depend_on_whether_the_object_is_closed() {
    let closed = "{'properties':{'a':{}},'additionalProperties':false}";
    let closed_with_b = "{'properties':{'a':{},'b':{'type':'string'}},'additionalProperties':false}";
    let open_with_b = "{'properties':{'b':{'type':'string'}}}";
    check_verdicts(
        parse,
        &[
            (closed_with_b, closed, ""),
            (
                closed,
                closed_with_b,
                "at /b, only the writer declares this property",
            ),
            ("{}", open_with_b, ""),
            (open_with_b, "{}", "at /b, only the reader declares this property"),
            (
                closed,
                "{'properties':{'a':{}}}",
                "at /, the writer allows additional properties",
            ),
            (open_with_b, "{'patternProperties':{'^b':{'type':'string'}}}", ""),
        ],
    );
    let lenient = |reader, writer| {
        parse(reader).check_reads(
            &parse(writer),
            CompatibilityPolicy::Lenient,
            &mut Budget::default(),
        )
    };
    assert_eq!(lenient(open_with_b, "{}"), Ok(None));
    assert_eq!(lenient(closed, closed_with_b), Ok(None));
}

#[test]
fn a_new_branch_of_one_of_must_differ_from_the_others() {
    let event = |kind| {
        format!("{{'type':'object','properties':{{'kind':{{'const':'{kind}'}}}},'required':['kind']}}")
    };
    check_verdicts(
        parse,
        &[
            (
                "{'oneOf':[{'type':'null'},{'type':'string'}]}",
                "{'type':'string'}",
                "",
            ),
            (
                "{'anyOf':[{'type':'null'},{'type':'number'}]}",
                "{'type':['null','integer']}",
                "",
            ),
            (
                "{'oneOf':[{'type':'integer'},{'type':'number'}]}",
                "{'type':'integer'}",
                "at /, a value may match both",
            ),
            (
                &format!("{{'oneOf':[{},{}]}}", event("a"), event("b")),
                &format!("{{'oneOf':[{}]}}", event("a")),
                "",
            ),
        ],
    );
}

#[test]
fn references_are_followed_through_documents_and_cycles() {
    let tree = |value: &str| {
        let node = format!(
            r##"{{"$id":"https://shop.example/lib/node.json","properties":{{"value":{{"type":"{value}"}},"next":{{"$ref":"#"}}}}}}"##
        );
        let root = r#"{"$id":"https://shop.example/orders/root.json","items":{"$ref":"../lib/node.json#/properties/next"}}"#;
        parse_with(SchemaType::Json, root, &[("node", &node)]).unwrap()
    };
    assert_eq!(verdict(&tree("number"), &tree("integer")), "");
    assert!(verdict(&tree("integer"), &tree("number")).starts_with("at /items/next/value, "));
}

#[test]
fn a_reference_to_a_url_or_a_file_is_rejected() {
    for target in ["https://shop.example/a.json", "file:///a.json"] {
        let error = parse_with(SchemaType::Json, &format!(r#"{{"$ref":"{target}"}}"#), &[]).unwrap_err();
        assert!(error.to_string().contains("nothing is fetched"), "{error}");
    }
}

/// Confluent's registry loads these with Everit's library, as draft 7 unless they name another.
#[test]
fn a_reference_is_found_where_java_finds_it() {
    for reader in [
        "{'definitions':{'a':{'type':'null'}},'items':{'id':'row','allOf':[{'$ref':'#/definitions/a'}]}}",
        "{'definitions':{'a':{'type':'null'}},'items':{'$id':'/items','allOf':[{'$ref':'#/definitions/a'}]}}",
        "{'properties':{'default':{'$id':'#id1','type':'null'}},'items':{'$ref':'#id1'}}",
        "{'definitions':{'enum':{'$id':'#id1','type':'null'}},'items':{'$ref':'#id1'}}",
        "{'definitions':{'a b':{'type':'null'}},'items':{'$ref':'#/definitions/a+b'}}",
        "{'definitions':{'a':{'$id':'#/x/y','type':'null'}},'items':{'$ref':'#/x/y'}}",
        "{'type':['null','array'],'items':{'$ref':'#/'}}",
        "{'definitions':{'a':{'type':'null'}},'items':{'$ref':'#/definitions/a','required':true}}",
    ] {
        let writer = |item: &str| parse(&format!("{{'type':'array','items':{{'type':'{item}'}}}}"));
        assert_eq!(verdict(&parse(reader), &writer("null")), "", "{reader}");
        assert_ne!(verdict(&parse(reader), &writer("string")), "", "{reader}");
    }
}

#[test]
fn the_name_of_a_reference_is_relative_to_the_id() {
    for (name, root) in [
        ("./a.json", r#"{"$ref":"a.json"}"#),
        (
            "https://shop.example/a.json#",
            r#"{"$ref":"https://shop.example/a.json"}"#,
        ),
        (
            "a.json",
            r#"{"$id":"https://shop.example/root.json","$ref":"https://shop.example/a.json"}"#,
        ),
    ] {
        assert!(
            parse_with(SchemaType::Json, root, &[(name, "{}")]).is_ok(),
            "{name}"
        );
    }
}

#[test]
fn an_empty_list_of_branches_allows_no_value() {
    check_verdicts(
        parse,
        &[
            ("{'allOf':[]}", "{}", ""),
            (
                "{'anyOf':[]}",
                "{'type':'null'}",
                "at /, the writer allows the type null",
            ),
            ("false", "{'oneOf':[]}", ""),
        ],
    );
}

#[test]
fn a_later_keyword_is_only_checked_if_its_draft_is_named() {
    assert_eq!(
        verdict(&parse("{'prefixItems':5,'minContains':'x'}"), &parse("{}")),
        ""
    );
    let named = r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","prefixItems":5}"#;
    assert!(parse_with(SchemaType::Json, named, &[]).is_err());
    assert!(parse_with(SchemaType::Json, r#"{"required":true}"#, &[]).is_err());
}
