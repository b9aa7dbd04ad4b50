//! Checks that the manual lists every metric in the source.
//!
//! `tests/process/monitoring/metrics_page.rs` generates the list from a running cluster, so it misses a metric that exists only in a
//! state which that cluster does not reach. Many names are composed at run time, but each help text is a literal, so this
//! rule looks for both.

use crate::source::{File, Tree, lines_with};

const PAGE: &str = "deploy/docs/reference/metrics.md";

/// The crates of brokers and controllers.
const NODE_DIRS: &[&str] = &["broker/", "controller/", "proto/"];

const NAME_PREFIXES: &[&str] = &["kafka_", "millrace_", "process_"];

/// The beginnings of the calls that define a metric.
const DEFINITIONS: &[&str] = &[
    ".counter(",
    ".counter_with_",
    ".gauge(",
    ".gauge_with_",
    ".histogram(",
    ".histogram_vec(",
    ".add_alias(",
];

/// Returns violations for the names and help texts that the generated tables do not have.
pub fn missing_from_the_manual(tree: &Tree) -> Vec<String> {
    let page = tree.files.iter().find(|file| file.path == PAGE);
    let list = page.and_then(|page| page.text.split_once("\n## All metrics\n"));
    let lines = list.unwrap_or_default().1.lines();
    let rows: String = lines.filter(|line| line.starts_with('|')).collect();
    let mut violations = Vec::new();
    for file in tree.rust_below(NODE_DIRS).filter(|file| defines_metrics(file)) {
        let code: Vec<&str> = file.code.lines().collect();
        for (line, literal) in file.shipped_strings() {
            if expected_cell(&literal, code[line - 1]).is_some_and(|cell| !rows.contains(&cell)) {
                violations.push(format!(
                    "{}:{line}: {PAGE} lacks \"{literal}\"; make the cluster of tests/process/monitoring/metrics_page.rs export \
                     the metric, and run that test with MILLRACE_TRANSCRIPTS=write",
                    file.path
                ));
            }
        }
    }
    violations
}

fn defines_metrics(file: &File) -> bool {
    DEFINITIONS.iter().any(|call| file.shipped.contains(call))
        || !lines_with(&file.shipped, "Collected").is_empty()
}

/// Returns the table cell of a name or a help text, or the start of the cell if the literal is only a part. `code` is
/// the literal's line.
fn expected_cell(literal: &str, code: &str) -> Option<String> {
    let fixed = literal.split('{').next().unwrap_or_default();
    if NAME_PREFIXES.iter().any(|prefix| literal.starts_with(prefix)) {
        let is_whole = fixed == literal && !code.contains("PREFIX:");
        return Some(format!("| `{fixed}{}", if is_whole { "` |" } else { "" }));
    }
    // Log lines and errors begin in lower case, and label values are single words.
    let is_sentence = literal.starts_with(|first: char| first.is_ascii_uppercase() || first.is_ascii_digit())
        && (literal.contains(' ') || literal.ends_with('.'));
    is_sentence.then(|| format!("| {fixed}"))
}
