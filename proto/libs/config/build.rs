//! Generates a typed constant for each node, topic and group key in the catalogue's tables.

use std::path::PathBuf;
use std::{env, fs, io};

const TABLES: [&str; 2] = [include_str!("src/kafka.tsv"), include_str!("src/millrace.tsv")];
const STATES: &str = include_str!("src/states.tsv");

fn main() -> io::Result<()> {
    // The tables are compiled into this script, so a change to them reruns it too.
    println!("cargo::rerun-if-changed=build.rs");
    let code = [
        module("keys", "broker", "NodeKey"),
        module("topic_keys", "topic", "TopicKey"),
        module("group_keys", "group", "GroupKey"),
    ];
    let dir = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR"));
    fs::write(dir.join("keys.rs"), code.concat())
}

fn module(module: &str, scope: &str, key_type: &str) -> String {
    let own_defaults: Vec<_> = rows(STATES)
        .filter(|row| row.len() > 6 && row[1] == scope)
        .collect();
    let mut code = format!("/// Every [`{key_type}`].\npub mod {module} {{\nuse super::*;\n");
    for row in TABLES.into_iter().flat_map(rows).filter(|row| row[0] == scope) {
        let name = row[1];
        let own_default = own_defaults.iter().find(|state| state[2] == name);
        let value_type = rust_type(row[2], own_default.map_or(row[3], |state| state[6]));
        let constant = name.to_ascii_uppercase().replace('.', "_");
        code += &format!("pub const {constant}: {key_type}<{value_type}> = TypedKey::new({name:?});\n");
    }
    code + "}\n"
}

fn rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    table.lines().map(|line| line.split('\t').collect())
}

fn rust_type(value_type: &str, default: &str) -> &'static str {
    let has_default = !matches!(default, "null" | "required");
    match value_type {
        "boolean" if has_default => "bool",
        "double" if has_default => "Decimal",
        "short" | "int" | "long" if has_default => "i64",
        "short" | "int" | "long" => "Option<i64>",
        "string" | "class" | "password" => "Option<String>",
        "list" => "Vec<String>",
        _ => panic!("no Rust type for a {value_type} key with the default {default}"),
    }
}
