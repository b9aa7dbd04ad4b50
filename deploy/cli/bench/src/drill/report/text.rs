//! Formats the report as text.

use cli_io::terminal::escape_control;
use cli_io::terminal::table::table;

use super::results::{COLUMNS, Phase, Report, format_seconds};

/// Returns each step with its events, then the phase table, then the audit result.
pub fn lines(report: &Report) -> Vec<String> {
    let mut lines = vec![report.heading()];
    for step in &report.steps {
        lines.extend([String::new(), format!("Round {}: {}", step.round, step.what)]);
        let events = step
            .events
            .iter()
            .map(|event| (event.at_ms, escape_control(&event.what)));
        let phases = step.phases_ms.range(Phase::Committed..=Phase::Written);
        let mut all: Vec<_> = events
            .chain(phases.map(|(phase, at)| (*at, phase.label().to_owned())))
            .collect();
        all.sort_by_key(|(at, _)| *at);
        lines.extend(
            all.iter()
                .map(|(at, what)| format!("{:>9}  {what}", format_seconds(*at))),
        );
    }
    if !report.steps.is_empty() {
        lines.push(String::new());
        lines.extend(table(&COLUMNS, &report.rows()));
    }
    lines.extend([String::new(), format!("{}.", report.verdict())]);
    lines
}
