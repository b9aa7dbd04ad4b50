//! The forms that change topics.

use metadata::tiering::INTERNAL_TOPICS;

use super::form::{ChangeForm, lines};
use super::limits::fixed_position;
use crate::command_line::CommandLine;
use crate::request::Params;
use crate::ui::form::{Control, Field};
use crate::ui::page::PageError;

/// The form of `topic create`.
pub const CREATE: ChangeForm = ChangeForm {
    path: "/change/topic",
    section: "/topics",
    title: "Create a topic",
    fields: create_fields,
    command: create_command,
};

fn create_fields(params: &Params) -> Vec<Field> {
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
            .placeholder("retention.ms=7d")
            .hint("One KEY=VALUE on each line."),
    ]
}

fn create_command(params: &Params) -> Result<CommandLine, PageError> {
    Ok(CommandLine::new("topic create", [params.get("name").trim()])
        .option("partitions", params.get("partitions").trim())
        .option("replication-factor", params.get("replicas").trim())
        .each("config", lines(params, "configs")))
}

/// The form of `topic alter`.
pub const ADD_PARTITIONS: ChangeForm = ChangeForm {
    path: "/change/partitions",
    section: "/topics",
    title: "Add partitions",
    fields: partitions_fields,
    command: partitions_command,
};

fn partitions_fields(params: &Params) -> Vec<Field> {
    vec![
        params.field("topic", "Topic").required(),
        params
            .field("partitions", "New number of partitions")
            .required()
            .hint("Keys then map to other partitions, and partitions cannot be removed."),
    ]
}

fn partitions_command(params: &Params) -> Result<CommandLine, PageError> {
    Ok(CommandLine::new("topic alter", [params.get("topic").trim()])
        .option("partitions", params.get("partitions").trim()))
}

/// The form of `topic delete-records`.
pub const DELETE_RECORDS: ChangeForm = ChangeForm {
    path: "/change/delete-records",
    section: "/topics",
    title: "Delete records",
    fields: delete_records_fields,
    command: delete_records_command,
};

fn delete_records_fields(params: &Params) -> Vec<Field> {
    vec![
        params.field("topic", "Topic").required(),
        params.field("partition", "Partition").placeholder("all"),
        params
            .field("before", "Delete the records before")
            .required()
            .hint("An offset, a UTC time such as 2026-03-01T14:30, an age such as 7d, or end for all."),
    ]
}

fn delete_records_command(params: &Params) -> Result<CommandLine, PageError> {
    Ok(
        CommandLine::new("topic delete-records", [params.get("topic").trim()])
            .option("partition", params.get("partition").trim())
            .option("before", &fixed_position(params.get("before"))),
    )
}

/// The form of `topic delete`.
pub const DELETE: ChangeForm = ChangeForm {
    path: "/change/delete-topic",
    section: "/topics",
    title: "Delete a topic",
    fields: delete_fields,
    command: delete_command,
};

fn delete_fields(params: &Params) -> Vec<Field> {
    vec![params.field("topic", "Topic").required()]
}

fn delete_command(params: &Params) -> Result<CommandLine, PageError> {
    let name = params.get("topic").trim();
    if INTERNAL_TOPICS.contains(&name) {
        return Err(PageError::invalid(format!(
            "{name} has the state of all groups or transactions, so the console does not delete it."
        )));
    }
    Ok(CommandLine::new("topic delete", [name]))
}
