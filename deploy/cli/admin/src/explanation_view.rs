//! An explanation as text, and as its released JSON.

use cli_client::advice;
use findings::explain::{Explanation, Health};
use findings::{Fact, Finding, finding_lines};
use serde::Serialize;

/// An explanation in its output form. `causes` and `next` repeat the findings for older scripts.
#[derive(Clone, Debug, Serialize)]
pub struct ExplanationView {
    health: Health,
    state: Fact,
    causes: Vec<Fact>,
    next: Option<String>,
    findings: Vec<Finding>,
    /// Present if a group is explained and its coordinator has described it.
    #[serde(skip_serializing_if = "Option::is_none")]
    group: Option<serde_json::Value>,
    #[serde(skip)]
    facts: Vec<Fact>,
    #[serde(skip)]
    hint: Option<String>,
}

impl ExplanationView {
    /// Converts an explanation, with commands that reach this cluster.
    pub fn new(mut explanation: Explanation) -> Self {
        advice::complete_steps(&mut explanation.findings);
        let next = explanation.next();
        Self {
            health: explanation.health,
            causes: explanation.causes(),
            // The steps of a problem come first.
            hint: explanation
                .hint
                .filter(|hint| next.as_ref() == Some(hint))
                .map(|hint| advice::complete(&hint)),
            next: next.map(|next| advice::complete(&next)),
            state: explanation.state,
            findings: explanation.findings,
            facts: explanation.facts,
            group: None,
        }
    }

    /// Adds what a group's coordinator has reported.
    pub fn with_group(self, report: Option<impl Serialize>) -> Self {
        let group = report.map(|report| serde_json::json!(report));
        Self { group, ..self }
    }

    /// Returns the state, one line per fact, and the findings.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.state.line()];
        lines.extend(
            self.facts
                .iter()
                .map(|fact| format!("  - {}", advice::complete(&fact.line()))),
        );
        lines.extend(self.hint.iter().map(|hint| format!("next: {hint}")));
        lines.extend(finding_lines(&self.findings));
        lines
    }
}
