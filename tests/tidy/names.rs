//! Rules about names and doc comments: no retired or vague names, and a doc comment on every public type and function.

use std::collections::BTreeSet;

use crate::source::Tree;

const RETIRED: &str = include_str!("retired_names.txt");

const VAGUE_MODULES: &[&str] = &["utils", "util", "data", "common", "helpers", "misc", "manager"];

/// The keywords that define a type.
const TYPE_KEYWORDS: &[&str] = &["struct", "enum", "trait", "type"];

/// Violations for files, folders and types with a retired name.
pub fn retired_names(tree: &Tree) -> Vec<String> {
    let lines = RETIRED.lines().filter(|line| !line.starts_with('#'));
    let retired: BTreeSet<&str> = lines.flat_map(str::split_whitespace).collect();
    let is_retired = |name: &str| retired.contains(name);
    let found = find_names(tree, is_retired, is_retired).into_iter();
    found
        .map(|name| format!("{name} is retired: use the term that Kafka, Raft or Rust has"))
        .collect()
}

/// Violations for names that do not say what a module or a type is for.
pub fn vague_names(tree: &Tree) -> Vec<String> {
    let found = find_names(
        tree,
        |name| VAGUE_MODULES.contains(&name),
        |name| name.ends_with("Util"),
    );
    found
        .iter()
        .map(|name| format!("{name} does not say what it is for"))
        .collect()
}

/// Returns `location: name` for each module and type that matches.
fn find_names(
    tree: &Tree,
    module_matches: impl Fn(&str) -> bool,
    type_matches: impl Fn(&str) -> bool,
) -> Vec<String> {
    let mut found = Vec::new();
    for file in tree.files.iter().filter(|file| file.is_rust()) {
        let path = file.path.trim_end_matches(".rs").split('/');
        found.extend(
            path.filter(|name| module_matches(name))
                .map(|name| format!("{}: {name}", file.path)),
        );
        for (line, text) in (1..).zip(file.code.lines()) {
            let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
            let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
            let definitions = words.windows(2).filter(|pair| match pair[0] {
                "mod" => module_matches(pair[1]),
                keyword => TYPE_KEYWORDS.contains(&keyword) && type_matches(pair[1]),
            });
            found.extend(definitions.map(|pair| format!("{}:{line}: {}", file.path, pair[1])));
        }
    }
    found
}

/// Violations for public types and functions without a doc comment. rustc's `missing_docs` would also demand one for every
/// field and variant, where it only repeats the name.
pub fn undocumented_items(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for file in tree
        .files
        .iter()
        .filter(|file| file.is_rust() && file.path.contains("/src/"))
    {
        let text: Vec<&str> = file.text.lines().map(str::trim).collect();
        for (index, code) in file.shipped.lines().enumerate() {
            if is_public_item(code) && !has_doc_comment(&text[..index]) {
                violations.push(format!("{}:{}: add a doc comment", file.path, index + 1));
            }
        }
    }
    violations
}

fn is_public_item(line: &str) -> bool {
    let mut words = line.split_whitespace();
    let is_qualifier = |word: &&str| ["const", "async", "unsafe"].contains(word);
    words.next() == Some("pub")
        && words
            .find(|word| !is_qualifier(word))
            .is_some_and(|word| word == "fn" || TYPE_KEYWORDS.contains(&word))
}

/// Looks upwards from an item, past its attributes.
fn has_doc_comment(lines_before: &[&str]) -> bool {
    let lines = lines_before.iter().rev();
    let mut prefix = lines
        .take_while(|line| line.starts_with("//") || !(line.is_empty() || line.ends_with(['{', '}', ';'])));
    prefix.any(|line| line.starts_with("///") || line.starts_with("$(#[$doc]"))
}
