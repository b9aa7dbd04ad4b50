//! Rules about names and doc comments: no vague names, and a doc comment on every public type and function.

use crate::source::Tree;

const VAGUE_MODULES: &[&str] = &["utils", "util", "data", "common", "helpers", "misc", "manager"];

/// The keywords that define a type.
const TYPE_KEYWORDS: &[&str] = &["struct", "enum", "trait", "type"];

/// Violations for names that do not say what a module or a type is for.
pub fn vague_names(tree: &Tree) -> Vec<String> {
    let mut found = Vec::new();
    for file in tree.files.iter().filter(|file| file.is_rust()) {
        let path = file.path.trim_end_matches(".rs").split('/');
        found.extend(
            path.filter(|name| VAGUE_MODULES.contains(name))
                .map(|name| format!("{}: {name}", file.path)),
        );
        for (line, text) in (1..).zip(file.code.lines()) {
            let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
            let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
            let definitions = words.windows(2).filter(|pair| match pair[0] {
                "mod" => VAGUE_MODULES.contains(&pair[1]),
                keyword => TYPE_KEYWORDS.contains(&keyword) && pair[1].ends_with("Util"),
            });
            found.extend(definitions.map(|pair| format!("{}:{line}: {}", file.path, pair[1])));
        }
    }
    found
        .iter()
        .map(|name| format!("{name} does not say what it is for"))
        .collect()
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
