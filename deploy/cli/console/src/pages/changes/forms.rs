//! The forms for changes, and the command that each of them builds.

use crate::command_line::CommandLine;
use crate::request::Params;
use crate::ui::form::{Control, Field};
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

/// All kinds of change.
pub const FORMS: [ChangeForm; 4] = [
    ChangeForm {
        path: "/change/topic",
        section: "/topics",
        title: "Create a topic",
        fields: topic_fields,
        command: topic_command,
    },
    ChangeForm {
        path: "/change/config",
        section: "/topics",
        title: "Change a configuration",
        fields: config_fields,
        command: config_command,
    },
    ChangeForm {
        path: "/change/record",
        section: "/topics",
        title: "Produce a record",
        fields: record_fields,
        command: record_command,
    },
    ChangeForm {
        path: "/change/offsets",
        section: "/groups",
        title: "Reset offsets",
        fields: offsets_fields,
        command: offsets_command,
    },
];

fn lines<'a>(params: &'a Params, name: &str) -> impl Iterator<Item = &'a str> {
    params
        .get(name)
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
}

fn topic_fields(params: &Params) -> Vec<Field> {
    vec![
        params.field("name", "Name").required(),
        params
            .field("partitions", "Partitions")
            .placeholder("the cluster's default"),
        params
            .field("replicas", "Replication factor")
            .placeholder("the cluster's default"),
        params
            .field("configs", "Configuration")
            .control(Control::Lines)
            .placeholder("retention.ms=86400000")
            .hint("One KEY=VALUE on each line."),
    ]
}

fn topic_command(params: &Params) -> Result<CommandLine, PageError> {
    Ok(CommandLine::new("topic create", [params.get("name").trim()])
        .option("partitions", params.get("partitions").trim())
        .option("replication-factor", params.get("replicas").trim())
        .each("config", lines(params, "configs")))
}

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
    let deleted = params
        .get("delete")
        .split([',', ' '])
        .filter(|key| !key.is_empty());
    Ok(CommandLine::new(
        "config set",
        std::iter::once(params.get("target").trim()).chain(lines(params, "set")),
    )
    .each("delete", deleted))
}

fn record_fields(params: &Params) -> Vec<Field> {
    vec![
        params.field("topic", "Topic").required(),
        params
            .field("partition", "Partition")
            .placeholder("chosen by the key"),
        params.field("key", "Key").placeholder("none"),
        params.field("value", "Value").control(Control::Lines),
        params
            .field("headers", "Headers")
            .control(Control::Lines)
            .hint("One NAME=VALUE on each line."),
    ]
}

fn record_command(params: &Params) -> Result<CommandLine, PageError> {
    Ok(CommandLine::new("produce", [params.get("topic").trim()])
        .option("partition", params.get("partition").trim())
        .option("key", params.get("key"))
        .each("value", [params.get("value")])
        .each("header", lines(params, "headers")))
}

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
