//! What is said about one resource.

use serde::Serialize;
use text::amounts::pluralize;

use crate::code::Severity;
use crate::filter::{Filter, Focus};
use crate::finding::{Fact, Finding, Reach};
use crate::rules;
use crate::snapshot::Snapshot;

/// The state of a resource, from best to worst. The names in the JSON are released.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Health {
    #[serde(rename = "well")]
    Healthy,
    /// Available, but with a problem.
    Degraded,
    /// Writes with `acks=all` are rejected.
    ReadOnly,
    /// Unavailable or nonexistent.
    Down,
}

impl From<Severity> for Health {
    fn from(severity: Severity) -> Self {
        match severity {
            Severity::Risk | Severity::Notice | Severity::Application => Self::Healthy,
            Severity::Warning | Severity::Degraded => Self::Degraded,
            Severity::ReadOnly => Self::ReadOnly,
            Severity::Unavailable => Self::Down,
        }
    }
}

/// A resource, with its findings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    pub health: Health,
    pub state: Fact,
    /// What is true of it besides, whether or not anything is wrong.
    pub facts: Vec<Fact>,
    /// What an operator may want to do, although nothing is wrong.
    pub hint: Option<String>,
    pub findings: Vec<Finding>,
}

impl Explanation {
    /// Creates an explanation without findings.
    pub fn new(health: Health, state: Fact) -> Self {
        Self {
            health,
            state,
            facts: Vec::new(),
            hint: None,
            findings: Vec::new(),
        }
    }

    /// Starts with the findings of a resource. The caller sets the state.
    pub(super) fn of(snapshot: &Snapshot<'_>, filter: &Filter<'_>) -> Self {
        let findings = rules::current(snapshot, filter);
        let health = |finding: &Finding| match (finding.reach, filter.focus) {
            (_, Focus::Controller(_)) => finding.severity.into(),
            // Brokers keep serving without the controllers.
            (Reach::Everything, _) => Health::Degraded,
            _ => finding.severity.into(),
        };
        Self {
            health: findings.iter().map(health).max().unwrap_or(Health::Healthy),
            findings,
            ..Self::new(Health::Healthy, Fact::new(""))
        }
    }

    /// Counts the findings that keep the resource from being healthy, if there are any.
    pub(super) fn problems(&self) -> Option<String> {
        let problems = self
            .findings
            .iter()
            .filter(|finding| Severity::Warning <= finding.severity);
        Some(problems.count())
            .filter(|count| *count > 0)
            .map(|count| pluralize(count, "problem"))
    }

    /// Says in the state that the resource has problems.
    pub(super) fn with_state(mut self, mut state: Fact) -> Self {
        if let Some(problems) = self.problems() {
            state.text += &format!(", and has {problems}");
        }
        self.state = state;
        self
    }

    /// Returns the facts, and then the summary and the causes of each finding. A summary has the origin of its first cause.
    pub fn causes(&self) -> Vec<Fact> {
        let mut causes = self.facts.clone();
        for finding in crate::listed(&self.findings).0 {
            let summary = Fact {
                text: finding.summary.clone(),
                since: finding.causes.iter().find_map(|cause| cause.since.clone()),
            };
            for cause in [summary].iter().chain(&finding.causes) {
                if !causes.contains(cause) {
                    causes.push(cause.clone());
                }
            }
        }
        causes
    }

    /// Returns the steps of the first problem, or else the hint, or else the steps of any other finding.
    pub fn next(&self) -> Option<String> {
        let first = self.findings.first();
        let problem = first.filter(|finding| Severity::Warning <= finding.severity);
        problem
            .and_then(Finding::advice)
            .or_else(|| self.hint.clone())
            .or_else(|| first?.advice())
    }
}
