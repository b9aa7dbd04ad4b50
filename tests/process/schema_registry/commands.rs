//! `millrace schema`, and the other commands and the console's pages that know schemas.
#![cfg(feature = "ci")]

use std::fs;

use harness::clients::{millrace_command, run};
use harness::console::Console;

use super::fixture::RegistryCluster;

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}"#;
const ORDER_WITH_NOTE: &str = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string","default":"<b>"}]}"#;

fn with_input(registry: &RegistryCluster, line: &str, input: &str) -> anyhow::Result<String> {
    Ok(String::from_utf8(run(
        millrace_command(&registry.cluster.bootstrap(), line)?,
        input.as_bytes(),
    )?)?)
}

#[test]
fn a_subject_is_registered_checked_compared_exported_and_deleted() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    let register = |options: &str, text| {
        with_input(&registry, &format!("schema register a/b -{options}"), text).unwrap()
    };
    assert_eq!(
        register(" --dry-run", ORDER),
        "would register version 1 of a/b with the ID 1\n"
    );
    assert_eq!(register("", ORDER), "registered version 1 of a/b with the ID 1\n");
    assert_eq!(
        register("", ORDER),
        "a/b has this schema already, as version 1 with the ID 1\n"
    );
    let incompatible = ORDER.replace("long", "int");
    assert!(
        with_input(&registry, "schema check a/b -", &incompatible)
            .unwrap_err()
            .to_string()
            .contains("exit status: 3")
    );
    assert_eq!(
        with_input(&registry, "schema check a/b -", ORDER_WITH_NOTE).unwrap(),
        "compatible with a/b\n"
    );
    register("", ORDER_WITH_NOTE);

    assert!(
        registry
            .millrace("schema diff a/b")
            .unwrap()
            .contains("\n+      \"name\": \"note\",\n")
    );
    assert_eq!(
        registry.millrace("schema show a/b 1").unwrap(),
        registry.millrace("schema show --id 1").unwrap()
    );
    assert_eq!(
        registry
            .millrace("schema compatibility a/b --set full-transitive")
            .unwrap(),
        "subject a/b: FULL_TRANSITIVE\n"
    );
    let list = registry.millrace("schema list").unwrap();
    assert_eq!(
        Vec::from_iter(list.lines().last().unwrap().split_whitespace()),
        ["a/b", "AVRO", "2", "2", "FULL_TRANSITIVE"]
    );
    check_export_and_deletion(&registry);
}

/// Exports the two versions of `a/b`, deletes them and imports them again.
fn check_export_and_deletion(registry: &RegistryCluster) {
    let export = registry.millrace("schema export").unwrap();
    assert_eq!(
        registry.millrace("schema mode --set readonly").unwrap(),
        "default: READONLY\n"
    );
    assert!(registry.millrace("schema delete a/b").is_err());
    assert_eq!(
        registry.millrace("schema mode --reset").unwrap(),
        "default: READWRITE\n"
    );
    assert_eq!(
        registry.millrace("schema delete a/b 2").unwrap(),
        "soft-deleted version 2 of a/b\n"
    );
    registry.millrace("schema delete a/b").unwrap();
    assert_eq!(
        registry.millrace("schema delete a/b --permanent").unwrap(),
        "removed versions 1,2 of a/b\n"
    );
    let cut = &export[..export.trim_end().rfind('\n').unwrap()];
    assert!(
        with_input(registry, "schema import -", cut)
            .unwrap_err()
            .to_string()
            .contains("incomplete")
    );
    assert_eq!(
        with_input(registry, "schema import -", &export).unwrap(),
        "2 versions added\n"
    );
    assert_eq!(registry.millrace("schema export").unwrap(), export);
}

#[test]
fn records_of_all_three_formats_are_encoded_decoded_and_searched() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    let json_schema =
        r#"{"type":"object","properties":{"id":{"$ref":"id.json"},"unchecked":{"pattern":"^(?!a)"}}}"#;
    with_input(
        &registry,
        "schema register id - --type json",
        r#"{"type":"integer"}"#,
    )
    .unwrap();
    with_input(
        &registry,
        "schema register json - --reference id.json=id",
        json_schema,
    )
    .unwrap();
    with_input(
        &registry,
        "schema register protobuf -",
        "syntax = 'proto3'; message Order { int32 id = 1; }",
    )
    .unwrap();
    with_input(&registry, "schema register orders-key -", "\"string\"").unwrap();
    with_input(&registry, "schema register orders-value -", ORDER).unwrap();
    with_input(&registry, "schema register orders-value -", ORDER_WITH_NOTE).unwrap();
    registry.millrace("topic create orders --partitions 1").unwrap();

    for (index, options) in ["--subject json", "--subject protobuf", "--schema-version 1"]
        .into_iter()
        .enumerate()
    {
        let input = format!("{{\"id\":{index}}}\n\n{{\"id\":\"x\"}}\n");
        let error = with_input(&registry, &format!("produce orders --encode {options}"), &input)
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("line 3: the value does not match schema"),
            "{error}"
        );
    }
    with_input(
        &registry,
        "produce orders --encode --encode-key --key-separator =",
        "\"k\"={\"id\":31415}",
    )
    .unwrap();
    registry.millrace("produce orders --value text").unwrap();

    let read = |options| {
        registry
            .millrace(&format!(
                "consume orders --from-beginning --exit-at-end --decode {options}"
            ))
            .unwrap()
    };
    assert_eq!(
        read("--format %k%v;"),
        r#"{"id":0};{"id":1};{"id":2};"k"{"id":31415,"note":"<b>"};text;"#
    );
    let line: serde_json::Value = serde_json::from_str(read("--json").lines().nth(3).unwrap()).unwrap();
    assert!(
        line["key"] == "k" && line["value"]["id"] == 31415 && line["value_schema"] == 6,
        "{line}"
    );
    check_import(&registry, &line.to_string());
    check_console(&registry);
}

/// Writes a decoded record back, first with its original bytes and then edited.
fn check_import(registry: &RegistryCluster, line: &str) {
    registry.millrace("topic create copy --partitions 1").unwrap();
    with_input(registry, "produce copy --from-json", line).unwrap();
    let encode = "produce copy --from-json --encode --subject orders-value";
    with_input(registry, encode, &line.replace("31415", "7")).unwrap();
    let from_windows = "\u{feff}{\r\n  \"id\": 8, \"note\": \"\"\r\n}\r\n";
    with_input(
        registry,
        "produce copy --encode --subject orders-value --value-file -",
        from_windows,
    )
    .unwrap();
    assert_eq!(
        registry
            .millrace("consume copy --until end --decode -f %k%v;")
            .unwrap(),
        r#""k"{"id":31415,"note":"<b>"};"k"{"id":7,"note":"<b>"};{"id":8,"note":""};"#
    );
    let found = registry.millrace("search copy --key k --field id=7").unwrap();
    assert!(
        found.starts_with("copy:0:1 ") && found.lines().count() == 1,
        "{found}"
    );
}

/// Searches the decoded records of `orders`, and compares the versions of its subject.
fn check_console(registry: &RegistryCluster) {
    let console = Console::start(&registry.cluster.bootstrap(), &[]).unwrap();
    let session = console.session().unwrap();
    let found = session
        .wait_for("/records?topic=orders&value=31415", "decoded with schema 6")
        .unwrap();
    assert!(found.contains("record-0-3") && !found.contains("record-0-2"));
    session
        .wait_for("/schemas", "/subject?name=orders-value")
        .unwrap();
    let page = session
        .wait_for("/subject?name=orders-value", "from version 1 to 2")
        .unwrap();
    assert!(
        page.contains(r#"<span class="good">+"#) && !page.contains("<b>"),
        "{page}"
    );
}

#[test]
fn a_cluster_file_declares_subjects_and_leaves_the_registrys_topic_alone() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    let file = registry.cluster.dir().join("cluster.yaml");
    let order = "syntax = 'proto3'; import 'price.proto'; message Order { Price price = 1; }";
    let subjects = format!(
        "topics: []\nsubjects:\n  - name: orders-value\n    compatibility: full\n    schema: \"{order}\"\n    \
         references: [{{name: price.proto, subject: price}}]\n  - name: price\n    schema-file: price.proto\n"
    );
    let set_price = |fields| {
        fs::write(
            file.with_file_name("price.proto"),
            format!("syntax = 'proto3'; message Price {{ {fields} }}"),
        )
        .unwrap()
    };
    let apply = |text: &str| {
        fs::write(&file, text).unwrap();
        registry.millrace(&format!("apply --prune -f {}", file.display()))
    };
    set_price("int32 cents = 1;");
    assert_eq!(
        apply(&subjects).unwrap(),
        "+ subject price: version 1\n+ subject orders-value: compatibility=FULL\n+ subject orders-value: version 1\n3 changes made\n"
    );
    assert_eq!(apply(&subjects).unwrap(), "no changes\n");
    set_price("float cents = 1;");
    assert!(
        apply(&subjects)
            .unwrap_err()
            .to_string()
            .contains("at /Price/cents")
    );
    set_price("int64 cents = 1;");
    assert_eq!(
        apply(&subjects).unwrap(),
        "+ subject price: version 2\n+ subject orders-value: version 2\n2 changes made\n"
    );

    set_price("int32 cents = 1;");
    assert!(
        apply(&subjects)
            .unwrap_err()
            .to_string()
            .contains("version 1, but the latest is 2")
    );

    registry.millrace("schema mode --set readonly").unwrap();
    let exported = registry.millrace("export").unwrap();
    assert!(
        exported.contains("int64 cents = 1;") && !exported.contains("_schemas"),
        "{exported}"
    );
    assert_eq!(apply(&exported).unwrap(), "no changes\n");
    registry.millrace("schema mode --reset").unwrap();
    assert_eq!(
        apply("subjects: []").unwrap(),
        "- subject orders-value, with compatibility=FULL\n- subject price\n2 changes made\n"
    );
}
