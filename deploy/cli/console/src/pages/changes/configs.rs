//! The form that changes a configuration.

use super::form::{ChangeForm, lines};
use crate::command_line::CommandLine;
use crate::request::Params;
use crate::ui::form::{Control, Field};
use crate::ui::page::PageError;

/// The form of `config set`.
pub const SET: ChangeForm = ChangeForm {
    path: "/change/config",
    section: "/topics",
    title: "Change a configuration",
    fields: config_fields,
    command: config_command,
};

fn config_fields(params: &Params) -> Vec<Field> {
    vec![
        params
            .field("target", "Resource")
            .required()
            .hint("topic:NAME, group:NAME, broker:ID, or brokers for all."),
        params
            .field("set", "Values to set")
            .control(Control::Lines)
            .placeholder("retention.bytes=10GiB")
            .hint("One KEY=VALUE on each line."),
        params
            .field("delete", "Overrides to remove")
            .hint("Keys, separated by commas."),
    ]
}

fn config_command(params: &Params) -> Result<CommandLine, PageError> {
    // Spaces can be part of a group's name.
    let target = params.get("target").trim_start();
    let target = if target.starts_with("group:") {
        target
    } else {
        target.trim_end()
    };
    let deleted = params
        .get("delete")
        .split([',', ' '])
        .filter(|key| !key.is_empty());
    Ok(
        CommandLine::new("config set", std::iter::once(target).chain(lines(params, "set")))
            .each("delete", deleted),
    )
}
