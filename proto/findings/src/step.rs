//! A step that an operator can take, and what it costs.

use std::fmt::Display;

use serde::Serialize;

/// The price of a step, from the lowest to the highest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Cost {
    None,
    /// Clients wait or fail for a while.
    Outage,
    /// Records or metadata are given up.
    Data,
}

/// One way to clear a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// An imperative sentence, with its commands between backticks.
    pub text: String,
    /// The first of those commands.
    pub command: Option<String>,
    pub cost: Cost,
}

impl Step {
    /// The programs whose names start a command. Other text between backticks is an option or a key.
    const PROGRAMS: [&str; 5] = ["millrace ", "sudo ", "kubectl ", "du ", "df "];

    /// Creates a step. Names that a client chose must be quoted for the shell, which also removes their backticks.
    pub fn new(cost: Cost, text: impl Into<String>) -> Self {
        let text = text.into();
        let is_command = |quoted: &&str| Self::PROGRAMS.iter().any(|program| quoted.starts_with(program));
        let command = text
            .split('`')
            .skip(1)
            .step_by(2)
            .find(is_command)
            .map(str::to_owned);
        Self { text, command, cost }
    }

    /// Creates a step that gives up data, and says what.
    pub fn giving_up(text: impl Display, given_up: impl Display) -> Self {
        Self::new(Cost::Data, format!("{text}. This gives up {given_up}"))
    }

    /// Returns alternatives in one line.
    pub fn join(steps: &[Self]) -> String {
        text::list::join(steps.iter().map(|step| &step.text), "; ")
    }
}
