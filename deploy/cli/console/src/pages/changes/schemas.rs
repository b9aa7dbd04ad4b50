//! The form that checks and registers a schema.

use super::form::{ChangeForm, lines};
use crate::command_line::CommandLine;
use crate::request::Params;
use crate::ui::form::{Control, Field};
use crate::ui::page::PageError;

/// The form of `schema register`. Its dry run is the check.
pub const REGISTER: ChangeForm = ChangeForm {
    path: "/change/schema",
    section: "/schemas",
    title: "Check or register a schema",
    fields,
    command,
};

fn fields(params: &Params) -> Vec<Field> {
    let types = [
        ("", "As the text shows"),
        ("avro", "Avro"),
        ("protobuf", "Protobuf"),
        ("json", "JSON Schema"),
    ];
    vec![
        params.field("subject", "Subject").placeholder("orders-value").required(),
        params.field("type", "Type").options(types),
        params
            .field("schema", "Schema")
            .control(Control::Lines)
            .hint("The dry run checks it against the subject's versions, and lists what is incompatible.")
            .required(),
        params
            .field("references", "References")
            .control(Control::Lines)
            .hint("One NAME=SUBJECT or NAME=SUBJECT:VERSION on each line, for the schemas that this one imports."),
    ]
}

fn command(params: &Params) -> Result<CommandLine, PageError> {
    Ok(
        CommandLine::new("schema register", [params.get("subject").trim()])
            .option("type", params.get("type"))
            .each("reference", lines(params, "references"))
            .each("schema", [params.get("schema")]),
    )
}
