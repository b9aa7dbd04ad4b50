//! Rules about text: headers, pages, names, sleeping tests, and words that do not belong in the project.

use crate::source::{File, Tree, lines_with};

/// The only place where a test may let time pass: between two questions.
const WAIT_MODULE: &str = "tests/src/wait.rs";

/// Pages that the workspace still owes. Entries only go.
pub const MISSING_READMES_ALLOWED: &[&str] = &[];

/// Complaints about Rust files that do not open by saying what they are for.
pub fn modules_without_a_header(tree: &Tree) -> Vec<String> {
    let lacks_header = |file: &&File| file.is_rust() && !file.text.trim_start().starts_with("//!");
    tree.files
        .iter()
        .filter(lacks_header)
        .map(|file| format!("{}: opens without `//!`", file.path))
        .collect()
}

/// Complaints about libraries that do not deny `unwrap`. The workspace's lint table cannot exempt integration tests.
pub fn libraries_that_may_unwrap(tree: &Tree) -> Vec<String> {
    let libraries = tree
        .files
        .iter()
        .filter(|file| file.path.ends_with("/src/lib.rs"));
    libraries
        .filter(|file| !file.code.contains("#![deny(clippy::unwrap_used)]"))
        .map(|file| format!("{}: add `#![deny(clippy::unwrap_used)]`", file.path))
        .collect()
}

/// Complaints about tests that sleep or never run.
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
        // Under a paused or simulated clock a sleep is an event, not a wait.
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

/// Complaints about text that speaks of how or where the project is made, or of work left undone.
pub fn banned_words(tree: &Tree) -> Vec<String> {
    // Put together here, so that this file does not complain about itself.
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

/// Complaints about top folders without a page.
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
