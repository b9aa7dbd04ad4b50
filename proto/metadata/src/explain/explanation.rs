//! What an explanation consists of.

use std::fmt::{self, Display};
use std::sync::Arc;

use crate::history::Origin;

/// How bad it is, the worst last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    /// Nothing is wrong.
    Healthy,
    /// It serves, and is not as it should be.
    Degraded,
    /// Writes with `acks=all` are refused.
    ReadOnly,
    /// It does not serve, or is not there.
    Down,
}

/// One fact, and where in the log it began.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// A sentence.
    pub text: String,
    /// `None` where the history does not go back so far, or no record made it so.
    pub origin: Option<Arc<Origin>>,
}

impl Finding {
    pub(super) fn new(text: impl Into<String>, origin: Option<&Arc<Origin>>) -> Self {
        Self {
            text: text.into(),
            origin: origin.cloned(),
        }
    }

    /// With the reason that the controller wrote beside the change.
    pub(super) fn with_reason(text: impl Display, origin: Option<&Arc<Origin>>) -> Self {
        match origin
            .map(|it| it.provenance.reason.as_str())
            .filter(|reason| !reason.is_empty())
        {
            Some(reason) => Self::new(format!("{text}: {reason}"), origin),
            None => Self::new(text.to_string(), origin),
        }
    }
}

/// A state, its causes, and what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// How bad.
    pub health: Health,
    /// How it is.
    pub state: Finding,
    /// How it came to that.
    pub causes: Vec<Finding>,
    /// The cheapest step, where one is needed.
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

    /// Takes what is said of a part for causes, and its step unless there is one.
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

/// In one line, for refusals.
impl Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.state.text)?;
        let causes = self.causes.iter().map(|cause| &cause.text);
        causes
            .chain(&self.next_step)
            .try_for_each(|text| write!(f, "; {text}"))
    }
}

/// `1,2`; `none`.
pub(super) fn format_list(items: &[impl Display]) -> String {
    let items: Vec<String> = items.iter().map(ToString::to_string).collect();
    match items.is_empty() {
        true => "none".to_owned(),
        false => items.join(","),
    }
}

/// `1 partition`, `2 partitions`.
pub(super) fn pluralize(count: usize, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}
