//! Rules about the levels of tests: every process test declares one, and `.ci/run` runs the tests of the bug cases.

use crate::source::{File, Tree};

const LEVELS: [&str; 3] = [
    "#![cfg(feature = \"ci\")]",
    "#![cfg(all(feature = \"ci\", feature = \"librdkafka\"))]",
    "#![cfg(feature = \"nightly\")]",
];
const CASES: &str = "tests/README.md";

/// Returns violations for process tests that `cargo test` would run although they are not smoke tests.
pub fn undeclared_levels(tree: &Tree) -> Vec<String> {
    let lacks_level = |file: &&File| {
        let has_level = LEVELS.iter().any(|level| file.text.contains(level));
        file.code.contains("test]") && !has_level && !file.path.ends_with("/smoke.rs")
    };
    tree.rust_below(&["tests/process/"])
        .filter(lacks_level)
        .map(|file| {
            format!(
                "{}: declare the level, such as `#![cfg(feature = \"ci\")]`",
                file.path
            )
        })
        .collect()
}

/// Returns violations for the files and tests in the table of cases that do not exist.
pub fn cases_without_a_test(tree: &Tree) -> Vec<String> {
    let page = tree.files.iter().filter(|file| file.path == CASES);
    let rows = page
        .flat_map(|file| file.text.lines())
        .filter(|line| line.starts_with("| BC-"));
    let mut violations = Vec::new();
    for row in rows {
        // The last column has paths in backticks, each followed by the names of its tests.
        let column = row.rsplit('|').nth(1).unwrap_or_default();
        let parts: Vec<&str> = column.split('`').skip(1).collect();
        if parts.is_empty() {
            violations.push(format!("{CASES}: no test in {row}"));
        }
        for [path, names] in parts.as_chunks().0 {
            let path = path
                .strip_prefix("../")
                .map_or_else(|| format!("tests/{path}"), str::to_owned);
            let Some(file) = tree.files.iter().find(|file| file.path == path) else {
                violations.push(format!("{CASES}: there is no {path}"));
                continue;
            };
            let names = names.split([',', ' ']).filter(|name| !name.is_empty());
            let absent = names.filter(|name| !has_test(file, name));
            violations.extend(absent.map(|name| format!("{CASES}: {path} has no test {name}")));
        }
    }
    violations
}

/// `.ci/run` runs every test function, because no test may be ignored and it builds the files of all levels.
fn has_test(file: &File, name: &str) -> bool {
    let Some((before, _)) = file.code.split_once(&format!("fn {name}(")) else {
        return false;
    };
    before
        .rsplit('}')
        .next()
        .is_some_and(|attributes| attributes.contains("test]"))
}
