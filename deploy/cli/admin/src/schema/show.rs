//! `millrace schema list` and `show`.

use clap::Args;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::schemas::{Registry, Schema};
use cli_io::error::CliError;
use cli_io::terminal::table::{format_ids, table};
use cli_io::terminal::{Style, eprint, print_json, print_lines};
use serde_json::{Value, json};

use super::diff::readable_lines;
use super::source::{VersionArg, parse_version};

/// Options of `schema list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// List only the subjects whose names contain this text.
    filter: Option<String>,
    /// Include what is soft-deleted.
    #[arg(long)]
    deleted: bool,
}

/// Options of `schema describe`.
#[derive(Debug, Args)]
pub struct ShowArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The subject.
    #[arg(required_unless_present = "id", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    subject: Option<String>,
    /// The version. By default, the latest.
    #[arg(value_name = "VERSION", value_parser = parse_version)]
    number: Option<VersionArg>,
    /// Show the schema with this ID instead, and the subjects that have it.
    #[arg(long, value_name = "ID", conflicts_with = "subject")]
    id: Option<i32>,
}

/// Lists the subjects.
pub async fn list(args: &ListArgs, style: Style) -> Result<(), CliError> {
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    let mut subjects = Registry(&mut client).subjects(args.deleted).await?;
    subjects.retain(|summary| {
        summary
            .subject
            .contains(args.filter.as_deref().unwrap_or_default())
    });
    match style {
        Style::Json => print_json(&subjects),
        Style::Text if subjects.is_empty() => eprint("no subjects"),
        Style::Text => {
            let rows = subjects.into_iter().map(|summary| {
                let state = if summary.deleted { " (deleted)" } else { "" };
                vec![
                    summary.subject + state,
                    summary.schema_type.to_string(),
                    summary.version.to_string(),
                    summary.id.to_string(),
                    summary.compatibility,
                ]
            });
            print_lines(table(
                &["SUBJECT", "TYPE", "VERSION", "ID", "COMPATIBILITY"],
                &Vec::from_iter(rows),
            ));
        }
    }
    Ok(())
}

/// Prints a schema. What describes it goes to standard error, so that the output can be saved as a schema file.
pub async fn show(args: &ShowArgs, style: Style) -> Result<(), CliError> {
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    let mut registry = Registry(&mut client);
    let (heading, fields, schema) = match args.id {
        Some(id) => {
            let schema: Schema = registry.get(&format!("/schemas/ids/{id}")).await?;
            let uses: Vec<Value> = registry.get(&format!("/schemas/ids/{id}/versions")).await?;
            let names = uses.iter().map(|each| {
                format!(
                    ", {} version {}",
                    each["subject"].as_str().unwrap_or_default(),
                    each["version"]
                )
            });
            let mut fields = json!(schema);
            fields["id"] = id.into();
            fields["versions"] = json!(uses);
            (
                format!("ID {id}, {}{}", schema.schema_type, String::from_iter(names)),
                fields,
                schema,
            )
        }
        None => {
            let subject = args.subject.as_deref().unwrap_or_default();
            let version = registry
                .version(subject, args.number.unwrap_or_default().0)
                .await?;
            let numbers = registry.version_numbers(subject, version.deleted).await?;
            let state = if version.deleted { ", deleted" } else { "" };
            let heading = format!(
                "{subject}, version {} of {}{state}: ID {}, {}",
                version.version,
                format_ids(&numbers),
                version.id,
                version.schema.schema_type
            );
            let mut fields = json!(version);
            fields["versions"] = numbers.into();
            (heading, fields, version.schema)
        }
    };
    if style == Style::Json {
        print_json(&fields);
        return Ok(());
    }
    eprint(&heading);
    for reference in &schema.references {
        eprint(&format!(
            "reference {}={}:{}",
            reference.name, reference.subject, reference.version
        ));
    }
    print_lines(readable_lines(&schema));
    Ok(())
}
