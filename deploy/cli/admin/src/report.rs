//! The result of a change or of its dry run, for the terminal and the console.

use std::collections::BTreeMap;

use cli_client::errors::check_failures;
use cli_io::error::CliError;
use cli_io::terminal::{Style, print_result};
use serde_json::Value;

/// The things that a change destroys or disrupts, by their description. Each has a number that grows with the harm.
pub type Losses = BTreeMap<String, u64>;

/// The parts of a change that succeeded, and the errors of the others.
#[derive(Debug)]
pub struct ChangeReport {
    lines: Vec<String>,
    json: Value,
    failures: Vec<String>,
    /// Empty except after the dry run of a deletion.
    pub losses: Losses,
}

impl ChangeReport {
    /// Creates a report without failures.
    pub(crate) const fn new(lines: Vec<String>, json: Value) -> Self {
        Self {
            lines,
            json,
            failures: Vec::new(),
            losses: Losses::new(),
        }
    }

    /// Creates the report of a change whose JSON form is a list, from a sentence and an entry for each item.
    pub(crate) fn from_items(items: impl IntoIterator<Item = Result<(String, Value), CliError>>) -> Self {
        let mut done = Vec::new();
        let mut failures = Vec::new();
        for item in items {
            match item {
                Ok(item) => done.push(item),
                Err(error) => failures.push(error.to_string()),
            }
        }
        let (lines, entries) = done.into_iter().unzip();
        Self::new(lines, Value::Array(entries)).with_failures(failures)
    }

    pub(crate) fn with_failures(mut self, failures: impl IntoIterator<Item = String>) -> Self {
        self.failures.extend(failures);
        self
    }

    /// Describes what was done, or would be.
    pub fn lines(&self) -> Vec<String> {
        self.lines.clone()
    }

    /// Returns the JSON entry of each item that succeeded.
    pub fn entries(&self) -> &[Value] {
        self.json.as_array().map_or(&[], Vec::as_slice)
    }

    /// Turns a partial success into an error that also says what was done.
    ///
    /// # Errors
    /// A part has failed.
    pub fn into_result(self) -> Result<Self, CliError> {
        if self.failures.is_empty() {
            return Ok(self);
        }
        Err(CliError::Failed([self.failures, self.lines].concat().join("\n")))
    }

    /// Prints the parts that succeeded.
    ///
    /// # Errors
    /// The errors of the other parts.
    pub fn print(&self, style: Style) -> Result<(), CliError> {
        print_result(style, &self.json, &self.lines);
        check_failures(&self.failures)
    }
}
