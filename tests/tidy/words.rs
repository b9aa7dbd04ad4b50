//! Rules about text: module headers, READMEs, `unwrap` lints, sleeping tests and banned words.

use crate::source::{File, Tree, lines_with};

/// The only module in which tests may sleep.
const WAIT_MODULE: &str = "tests/harness/wait.rs";

/// READMEs that are still missing. Do not add entries.
pub const MISSING_READMES_ALLOWED: &[&str] = &[];

/// Returns violations for Rust files that do not start with a `//!` header.
pub fn modules_without_a_header(tree: &Tree) -> Vec<String> {
    let lacks_header = |file: &&File| file.is_rust() && !file.text.trim_start().starts_with("//!");
    tree.files
        .iter()
        .filter(lacks_header)
        .map(|file| format!("{}: opens without `//!`", file.path))
        .collect()
}

/// Returns violations for libraries that do not deny `unwrap`. The workspace's lint table cannot exempt integration
/// tests.
pub fn libraries_that_may_unwrap(tree: &Tree) -> Vec<String> {
    let libraries = tree.files.iter().filter(|file| file.path.ends_with("/lib.rs"));
    libraries
        .filter(|file| !file.code.contains("#![deny(clippy::unwrap_used)]"))
        .map(|file| format!("{}: add `#![deny(clippy::unwrap_used)]`", file.path))
        .collect()
}

/// Returns violations for tests that sleep or are ignored.
pub fn sleeps_and_ignored_tests(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for file in tree
        .files
        .iter()
        .filter(|file| file.is_rust() && file.path != WAIT_MODULE)
    {
        for line in lines_with(&file.code, "#[ignore") {
            violations.push(format!("{}:{line}: a test that never runs", file.path));
        }
        // With a paused or simulated clock, a sleep takes no real time.
        let simulated = file.code.contains("start_paused") || file.code.contains("turmoil");
        let tests = file.test_code();
        for name in ["thread::sleep", "time::sleep", "sleep_until"]
            .iter()
            .filter(|_| !simulated)
        {
            for line in lines_with(&tests, name) {
                violations.push(format!("{}:{line}: ask again instead of sleeping", file.path));
            }
        }
    }
    violations
}

/// Returns violations for text that mentions the development environment or unfinished work.
pub fn banned_words(tree: &Tree) -> Vec<String> {
    // Split in halves so that this file does not violate the rule.
    let banned = [
        ["/wo", "rk/"],
        ["work", "tree"],
        ["sub", "agent"],
        ["Cla", "ude"],
        ["Anth", "ropic"],
        ["issues ", "show"],
        ["TO", "DO"],
        ["FIX", "ME"],
        ["XX", "X"],
        ["/home", "/"],
        ["/ro", "ot/"],
    ]
    .map(|halves| halves.concat());
    let mut violations = Vec::new();
    for file in &tree.files {
        for word in &banned {
            for line in lines_with(&file.text, word) {
                violations.push(format!("{}:{line}: {word}", file.path));
            }
        }
    }
    violations
}

/// Returns violations for top-level directories without a README.
pub fn missing_readmes(tree: &Tree, allowed: &[&str]) -> Vec<String> {
    let has = |path: &str| tree.files.iter().any(|file| file.path == path);
    let dirs = ["proto", "controller", "broker", "deploy", "tests"];
    let present = |dir: &&&str| {
        tree.files
            .iter()
            .any(|file| file.path.starts_with(&format!("{dir}/")))
    };
    let pages = std::iter::once("README.md".to_owned())
        .chain(dirs.iter().filter(present).map(|dir| format!("{dir}/README.md")));
    pages
        .filter(|page| !has(page) && !allowed.contains(&page.as_str()))
        .map(|page| format!("{page}: missing"))
        .collect()
}
