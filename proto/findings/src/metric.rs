//! The series of the metric that counts findings.

use crate::code::{Code, Exporter};
use crate::finding::Finding;

/// The metric's name.
pub const NAME: &str = "millrace_findings";
/// Its help text.
pub const HELP: &str = "The findings of `millrace status` that this process knows of, by code.";

/// Returns the labels and the value of each series. A node leaves out the codes for which it lacks the other nodes' reports.
pub fn series(
    findings: &[Finding],
    exporter: Exporter,
) -> impl Iterator<Item = ([(&'static str, &'static str); 2], usize)> {
    let is_known = move |code: &&Code| {
        exporter == Exporter::Console || [exporter, Exporter::Node].contains(&code.exporter())
    };
    Code::ALL.iter().filter(is_known).map(|code| {
        let count = findings.iter().filter(|finding| finding.code == *code).count();
        (
            [("code", code.name()), ("severity", code.severity().name())],
            count,
        )
    })
}
