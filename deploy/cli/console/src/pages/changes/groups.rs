//! The forms that change groups.

use super::form::ChangeForm;
use crate::command_line::CommandLine;
use crate::request::Params;
use crate::ui::form::Field;
use crate::ui::page::PageError;

/// The options of `group reset-offsets` that choose the new offset: the name, the label, and whether it takes a value.
const RESET_TARGETS: [(&str, &str, bool); 6] = [
    ("to-earliest", "The earliest record", false),
    ("to-latest", "The end of the log", false),
    ("to-offset", "An offset", true),
    ("to-datetime", "A time, such as 2026-03-01T14:30", true),
    ("by-duration", "Some time ago, such as 90m", true),
    (
        "shift-by",
        "A number of records from the committed offset, such as -10",
        true,
    ),
];

/// The form of `group reset-offsets`.
pub const RESET_OFFSETS: ChangeForm = ChangeForm {
    path: "/change/offsets",
    section: "/groups",
    title: "Reset offsets",
    fields: offsets_fields,
    command: offsets_command,
};

fn offsets_fields(params: &Params) -> Vec<Field> {
    vec![
        params.field("group", "Group").required(),
        params
            .field("topics", "Topics")
            .placeholder("all with a committed offset")
            .hint("Separated by spaces. orders:0,1 selects partitions."),
        params
            .field("target", "Reset to")
            .options(RESET_TARGETS.map(|(option, label, _)| (option, label))),
        params.field("value", "Offset, time or number"),
    ]
}

fn offsets_command(params: &Params) -> Result<CommandLine, PageError> {
    let topics = params
        .get("topics")
        .split_whitespace()
        .map(|topic| topic.trim_end_matches(','));
    let line = CommandLine::new("group reset-offsets", [params.get("group")]).each("topic", topics);
    let target = RESET_TARGETS
        .into_iter()
        .find(|(option, ..)| *option == params.get("target"));
    match (target, params.get("value").trim()) {
        (Some((option, _, false)), "") => Ok(line.flag(option)),
        (Some((option, _, true)), value) if !value.is_empty() => Ok(line.each(option, [value])),
        (Some((_, _, false)), _) => Err(PageError::invalid(
            "This target takes no value. Clear the last field, or choose another target.",
        )),
        _ => Err(PageError::invalid(
            "Choose what to reset to, and enter its offset, time or number.",
        )),
    }
}

/// The form of `group delete`.
pub const DELETE: ChangeForm = ChangeForm {
    path: "/change/delete-group",
    section: "/groups",
    title: "Delete a group",
    fields: delete_fields,
    command: delete_command,
};

fn delete_fields(params: &Params) -> Vec<Field> {
    vec![params.field("group", "Group").required()]
}

fn delete_command(params: &Params) -> Result<CommandLine, PageError> {
    Ok(CommandLine::new("group delete", [params.get("group")]))
}
