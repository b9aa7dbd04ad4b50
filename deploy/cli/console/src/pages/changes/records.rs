//! The forms that write records.

use super::encoding;
use super::form::{ChangeForm, lines};
use super::limits::fixed_position;
use crate::command_line::CommandLine;
use crate::request::Params;
use crate::ui::form::{Control, Field};
use crate::ui::page::PageError;

/// The form of `produce`.
pub const PRODUCE: ChangeForm = ChangeForm {
    path: "/change/record",
    section: "/topics",
    title: "Produce a record",
    fields: record_fields,
    command: record_command,
};

fn record_fields(params: &Params) -> Vec<Field> {
    [
        params.field("topic", "Topic").required(),
        params
            .field("partition", "Partition")
            .placeholder("chosen by the key")
            .hint("Keys are hashed as in Java. A tombstone for a key from librdkafka needs its partition."),
        params.field("key", "Key").placeholder("none"),
        params.field("kind", "Kind").options([
            ("", "A record with a value"),
            (
                "tombstone",
                "A tombstone, which deletes its key from a compacted topic",
            ),
        ]),
        params.field("value", "Value").control(Control::Lines),
        params
            .field("headers", "Headers")
            .control(Control::Lines)
            .hint("One NAME=VALUE on each line."),
    ]
    .into_iter()
    .chain(encoding::fields(params))
    .collect()
}

fn record_command(params: &Params) -> Result<CommandLine, PageError> {
    let line = CommandLine::new("produce", [params.get("topic").trim()])
        .option("partition", params.get("partition").trim())
        .option("key", params.get("key"));
    let line = match (params.get("kind"), params.get("value")) {
        ("tombstone", "") => line.flag("tombstone"),
        ("tombstone", _) => return Err(PageError::invalid("A tombstone has no value. Clear that field.")),
        (_, value) => line.each("value", [value]),
    };
    Ok(line.each("header", lines(params, "headers")))
}

/// The form of `produce --copy-of`.
pub const RESEND: ChangeForm = ChangeForm {
    path: "/change/resend",
    section: "/topics",
    title: "Resend a record",
    fields: resend_fields,
    command: resend_command,
};

fn resend_fields(params: &Params) -> Vec<Field> {
    vec![
        params.field("topic", "Topic").required(),
        params.field("partition", "Partition").required(),
        params.field("offset", "Offset").required(),
        params
            .field("to", "Send to topic")
            .placeholder("the same topic and partition")
            .hint("The copy has the same key, value and headers."),
    ]
}

fn resend_command(params: &Params) -> Result<CommandLine, PageError> {
    let [topic, partition, offset, to] =
        ["topic", "partition", "offset", "to"].map(|name| params.get(name).trim());
    let line = if to.is_empty() || to == topic {
        CommandLine::new("produce", [topic]).option("partition", partition)
    } else {
        CommandLine::new("produce", [to])
    };
    Ok(line.option("copy-of", &format!("{topic}:{partition}:{offset}")))
}

/// The form of `replay`.
pub const REPLAY: ChangeForm = ChangeForm {
    path: "/change/replay",
    section: "/topics",
    title: "Replay dead letters",
    fields: replay_fields,
    command: replay_command,
};

fn replay_fields(params: &Params) -> Vec<Field> {
    vec![
        params.field("topic", "Dead-letter topic").required(),
        params
            .field("group", "Only those of the group")
            .placeholder("all"),
        params.field("partition", "Partition").placeholder("all"),
        params.field("offset", "From offset").placeholder("beginning"),
        params.field("until", "Before offset").placeholder("end"),
        params
            .field("to", "Send to topic")
            .placeholder("the topic that each came from"),
    ]
}

fn replay_command(params: &Params) -> Result<CommandLine, PageError> {
    Ok(CommandLine::new("replay", [params.get("topic").trim()])
        .option("group", params.get("group"))
        .option("partition", params.get("partition").trim())
        .option("offset", &fixed_position(params.get("offset")))
        .option("until", &fixed_position(params.get("until")))
        .option("to", params.get("to").trim()))
}
