//! The description of a form for a change.

use crate::command_line::CommandLine;
use crate::request::Params;
use crate::ui::form::Field;
use crate::ui::page::PageError;

/// A kind of change.
#[derive(Debug)]
pub struct ChangeForm {
    pub path: &'static str,
    pub section: &'static str,
    pub title: &'static str,
    pub fields: fn(&Params) -> Vec<Field>,
    /// Builds the command that makes the change.
    pub command: fn(&Params) -> Result<CommandLine, PageError>,
}

/// Returns the lines of a field that are not blank.
pub fn lines<'a>(params: &'a Params, name: &str) -> impl Iterator<Item = &'a str> {
    params
        .get(name)
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
}
