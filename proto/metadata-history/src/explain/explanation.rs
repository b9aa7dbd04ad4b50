//! The types that make up an explanation.

use std::fmt::{self, Display};
use std::sync::Arc;

use crate::history::Origin;

/// The severity of a state, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    Healthy,
    /// Available, but with a problem.
    Degraded,
    /// Writes with `acks=all` are rejected.
    ReadOnly,
    /// Unavailable or nonexistent.
    Down,
}

/// One fact, and the metadata change that caused it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// A sentence.
    pub text: String,
    /// `None` if the history does not reach back far enough, or no record caused the fact.
    pub origin: Option<Arc<Origin>>,
}

impl Finding {
    pub(super) fn new(text: impl Into<String>, origin: Option<&Arc<Origin>>) -> Self {
        Self {
            text: text.into(),
            origin: origin.cloned(),
        }
    }

    /// Creates a finding, followed by the reason that the controller recorded with the change.
    pub(super) fn with_reason(text: impl Display, origin: Option<&Arc<Origin>>) -> Self {
        match origin
            .map(|origin| origin.provenance.reason.as_str())
            .filter(|reason| !reason.is_empty())
        {
            Some(reason) => Self::new(format!("{text}: {reason}"), origin),
            None => Self::new(text.to_string(), origin),
        }
    }
}

/// A state, its causes and the next step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    pub health: Health,
    pub state: Finding,
    pub causes: Vec<Finding>,
    /// The least costly remedy, if one is needed.
    pub next_step: Option<String>,
}

impl Explanation {
    pub(super) fn new(health: Health, state: Finding) -> Self {
        Self {
            health,
            state,
            causes: Vec::new(),
            next_step: None,
        }
    }

    /// Adds the state and causes of `part` as causes, and adopts its next step if there is none yet.
    pub(super) fn merge(&mut self, part: Self) {
        for cause in std::iter::once(part.state).chain(part.causes) {
            if !self.causes.contains(&cause) {
                self.causes.push(cause);
            }
        }
        self.health = self.health.max(part.health);
        self.next_step = self.next_step.take().or(part.next_step);
    }
}

/// Formats the explanation on one line, for error messages.
impl Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.state.text)?;
        let causes = self.causes.iter().map(|cause| &cause.text);
        causes
            .chain(&self.next_step)
            .try_for_each(|text| write!(f, "; {text}"))
    }
}

/// Formats a list as `1,2`, or `none` if it is empty.
pub(super) fn format_list(items: &[impl Display]) -> String {
    let items: Vec<String> = items.iter().map(ToString::to_string).collect();
    if items.is_empty() {
        "none".to_owned()
    } else {
        items.join(",")
    }
}

/// Formats a count as `1 partition` or `2 partitions`.
pub(super) fn pluralize(count: usize, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}
