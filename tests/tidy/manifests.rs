//! Rules about Cargo manifests: no test is switched off, and `dist` optimises every crate.

use std::collections::BTreeMap;

use crate::source::{File, Tree};

/// Returns violations for tests in a library whose manifest says that it has none.
pub fn tests_that_never_run(tree: &Tree) -> Vec<String> {
    let mut violations = Vec::new();
    for manifest in &tree.files {
        let Some(dir) = manifest.path.strip_suffix("Cargo.toml") else {
            continue;
        };
        let library = section(&manifest.text, "[lib]");
        let sources = format!("{dir}src/");
        for file in tree.rust_below(&[&sources]) {
            if library.contains(&"test = false") && file.code.contains("test]") {
                violations.push(format!("{}: {} turns its tests off", file.path, manifest.path));
            }
            if library.contains(&"doctest = false") && has_doctest(file) {
                violations.push(format!("{}: {} turns its doctests off", file.path, manifest.path));
            }
        }
    }
    violations
}

fn has_doctest(file: &File) -> bool {
    let comments = file.text.lines().filter_map(|line| {
        let line = line.trim_start();
        line.strip_prefix("///").or(line.strip_prefix("//!"))
    });
    let fences = comments.filter_map(|comment| comment.trim().strip_prefix("```"));
    // Every second fence closes a block.
    fences.step_by(2).any(|language| language != "text")
}

/// Returns violations for crates that `release` does not optimise fully and `dist`, which inherits from it, does not override.
pub fn unoptimised_in_dist(tree: &Tree) -> Vec<String> {
    let Some(manifest) = tree.files.iter().find(|file| file.path == "Cargo.toml") else {
        return vec!["Cargo.toml: missing".to_owned()];
    };
    let levels = |table: &str| {
        let lines = section(&manifest.text, table).into_iter();
        lines.filter_map(|line| line.split_once(".opt-level = "))
    };
    let mut in_dist = BTreeMap::from_iter(levels("[profile.release.package]"));
    in_dist.extend(levels("[profile.dist.package]"));
    in_dist.retain(|_, level| *level != "3");
    in_dist
        .keys()
        .map(|name| format!("Cargo.toml: add `{name}.opt-level = 3` to [profile.dist.package]"))
        .collect()
}

/// Returns the lines of a table.
fn section<'a>(manifest: &'a str, header: &str) -> Vec<&'a str> {
    let after = manifest.lines().skip_while(|line| *line != header).skip(1);
    after.take_while(|line| !line.starts_with('[')).collect()
}
