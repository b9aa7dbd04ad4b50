//! The forms that create and delete ACLs.

use super::form::ChangeForm;
use crate::command_line::CommandLine;
use crate::pages::security::{resource_type_field, with_resource};
use crate::request::Params;
use crate::ui::form::Field;
use crate::ui::page::PageError;

/// The form of `acl create`.
pub const CREATE: ChangeForm = ChangeForm {
    path: "/change/acl",
    section: "/security",
    title: "Create an ACL",
    fields,
    command: create_command,
};

/// The form of `acl delete`.
pub const DELETE: ChangeForm = ChangeForm {
    path: "/change/delete-acl",
    section: "/security",
    title: "Delete an ACL",
    fields,
    command: delete_command,
};

fn fields(params: &Params) -> Vec<Field> {
    vec![
        params
            .field("permission", "Permission")
            .options([("allow", "allow"), ("deny", "deny")]),
        params
            .field("principal", "Principal")
            .placeholder("User:alice")
            .required(),
        params
            .field("operations", "Operations")
            .placeholder("read, describe")
            .required()
            .hint("read, write, create, delete, alter, describe, describe-configs, alter-configs, or all."),
        resource_type_field(params),
        params
            .field("name", "Resource name")
            .hint("orders-* is a prefix, and * matches every name."),
        params.field("from", "Client address").placeholder("any"),
        Field::hidden("literal", params.get("literal")),
    ]
}

fn create_command(params: &Params) -> Result<CommandLine, PageError> {
    command(
        "acl create",
        params,
        params.get("principal").trim(),
        params.get("name").trim(),
    )
}

/// An ACL with a stray space must be deleted, and not its neighbour without one.
fn delete_command(params: &Params) -> Result<CommandLine, PageError> {
    command("acl delete", params, params.get("principal"), params.get("name"))
}

fn command(
    subcommand: &'static str,
    params: &Params,
    principal: &str,
    name: &str,
) -> Result<CommandLine, PageError> {
    let permission @ ("allow" | "deny") = params.get("permission") else {
        return Err(PageError::invalid("Choose allow or deny."));
    };
    let operations = params
        .get("operations")
        .split([',', ' '])
        .filter(|operation| !operation.is_empty());
    let line = CommandLine::new(subcommand, None::<&str>)
        .option(permission, principal)
        .option("to", &Vec::from_iter(operations).join(","));
    let line = with_resource(line, params.get("type"), name)?.option("from", params.get("from").trim());
    if params.get("literal") == "true" {
        Ok(line.flag("literal"))
    } else {
        Ok(line)
    }
}
