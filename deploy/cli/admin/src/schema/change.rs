//! `millrace schema check`, `register` and `delete`.

use clap::Args;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::options::BootstrapArgs;
use cli_client::schemas::Schema;
use cli_client::schemas::{Registry, SchemaChange, parse_body, subject_path};
use cli_io::error::CliError;
use cli_io::terminal::print_result;
use cli_io::terminal::table::format_ids;
use cli_io::terminal::{Style, print, print_json, print_lines};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::source::{SourceArgs, VersionArg, parse_version};

/// Options of `schema check`.
#[derive(Debug, Args)]
pub struct CheckArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    #[command(flatten)]
    source: SourceArgs,
}

/// Options of `schema register`.
#[derive(Debug, Args)]
pub struct RegisterArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    #[command(flatten)]
    source: SourceArgs,
    /// Show the version and the ID that the schema would get, without registering it.
    #[arg(long)]
    dry_run: bool,
}

/// Options of `schema delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The subject.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    subject: String,
    /// The version. By default, all versions and the subject's settings.
    #[arg(value_name = "VERSION", value_parser = parse_version)]
    number: Option<VersionArg>,
    /// Remove what is already soft-deleted. Records that have its ID can then no longer be decoded.
    #[arg(long)]
    permanent: bool,
    /// Show what would be deleted, without deleting it.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize, Deserialize)]
struct CheckResult {
    is_compatible: bool,
    messages: Vec<String>,
}

/// Tests a schema as its registration would.
pub(super) async fn check(args: &CheckArgs, style: Style) -> Result<(), CliError> {
    let schema = args.source.read()?;
    let subject = &args.source.subject;
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    let mut registry = Registry(&mut client);
    let path = subject_path(subject);
    let result = test_compatibility(&mut registry, &args.source, &schema).await?;
    match style {
        Style::Json => print_json(&result),
        Style::Text if !result.is_compatible => {
            print(&format!("not compatible with {subject}"));
            print_lines(&result.messages);
        }
        // The name may have a typing mistake.
        Style::Text
            if registry
                .find::<Value>(&format!("{path}/versions"))
                .await?
                .is_none() =>
        {
            print(&format!("compatible, because {subject} has no versions yet"));
        }
        Style::Text => print(&format!("compatible with {subject}")),
    }
    if result.is_compatible {
        Ok(())
    } else {
        Err(CliError::Negative)
    }
}

async fn test_compatibility(
    registry: &mut Registry<'_>,
    source: &SourceArgs,
    schema: &Schema,
) -> Result<CheckResult, CliError> {
    let path = subject_path(&source.subject);
    let target = format!(
        "/compatibility{path}/versions?verbose=true&normalize={}",
        source.normalize
    );
    registry.send("POST", &target, schema).await
}

impl RegisterArgs {
    /// Returns the reasons why the subject would reject the schema.
    ///
    /// # Errors
    /// The schema is invalid, or the registry does not respond.
    pub async fn incompatibilities(&self, conn_config: &ConnectionConfig) -> Result<Vec<String>, CliError> {
        let mut client = Client::connect(conn_config).await?;
        let result =
            test_compatibility(&mut Registry(&mut client), &self.source, &self.source.read()?).await?;
        Ok(result.messages)
    }
}

/// The version that a schema has, or would get.
#[derive(Debug, Serialize)]
pub struct Registration {
    pub subject: String,
    version: Value,
    id: Value,
    new: bool,
    applied: bool,
}

impl Registration {
    /// Describes the result.
    pub fn line(&self) -> String {
        let Self {
            subject, version, id, ..
        } = self;
        if !self.new {
            return format!("{subject} has this schema already, as version {version} with the ID {id}");
        }
        let verb = if self.applied {
            "registered"
        } else {
            "would register"
        };
        format!("{verb} version {version} of {subject} with the ID {id}")
    }
}

/// Registers a schema, and prints its version.
pub(super) async fn print_registration(args: &RegisterArgs, style: Style) -> Result<(), CliError> {
    let registration = register(&args.at.conn_config()?, args).await?;
    print_result(style, &registration, [registration.line()]);
    Ok(())
}

/// Registers a schema.
///
/// # Errors
/// The registry rejects it, or does not respond.
pub async fn register(conn_config: &ConnectionConfig, args: &RegisterArgs) -> Result<Registration, CliError> {
    let subject = &args.source.subject;
    let change = SchemaChange {
        method: "POST",
        target: format!(
            "{}/versions?normalize={}",
            subject_path(subject),
            args.source.normalize
        ),
        body: json!(args.source.read()?).to_string(),
    };
    let (body, is_new) = make(conn_config, change, args.dry_run).await?;
    Ok(Registration {
        subject: subject.clone(),
        version: body["version"].clone(),
        id: body["id"].clone(),
        new: is_new,
        applied: !args.dry_run,
    })
}

/// Deletes a subject or a version.
pub(super) async fn delete(args: &DeleteArgs, style: Style) -> Result<(), CliError> {
    let subject = &args.subject;
    let version = match args.number {
        None => String::new(),
        Some(VersionArg(None)) => "/versions/latest".to_owned(),
        Some(VersionArg(Some(number))) => format!("/versions/{number}"),
    };
    let target = format!("{}{version}?permanent={}", subject_path(subject), args.permanent);
    let made = make(
        &args.at.conn_config()?,
        SchemaChange {
            method: "DELETE",
            target,
            body: String::new(),
        },
        args.dry_run,
    )
    .await;
    let (body, _) = made.map_err(|error| {
        CliError::Failed(error.to_string().replace("set permanent=true", "add --permanent"))
    })?;
    let numbers = body.as_array().map_or(std::slice::from_ref(&body), Vec::as_slice);
    let numbers: Vec<i32> = numbers
        .iter()
        .filter_map(|number| number.as_i64()?.try_into().ok())
        .collect();
    let verb = match (args.dry_run, args.permanent) {
        (true, true) => "would remove",
        (true, false) => "would soft-delete",
        (false, true) => "removed",
        (false, false) => "soft-deleted",
    };
    let noun = if numbers.len() == 1 { "version" } else { "versions" };
    match style {
        Style::Json => print_json(
            &json!({ "subject": subject, "versions": numbers, "permanent": args.permanent, "applied": !args.dry_run }),
        ),
        Style::Text => print(&format!("{verb} {noun} {} of {subject}", format_ids(&numbers))),
    }
    Ok(())
}

/// Returns the body of the response, and whether anything changes.
async fn make(
    conn_config: &ConnectionConfig,
    change: SchemaChange,
    is_dry_run: bool,
) -> Result<(Value, bool), CliError> {
    let mut client = Client::connect(conn_config).await?;
    let result = Registry(&mut client).change(&[change], is_dry_run).await?.pop();
    let result = result.ok_or_else(|| CliError::Failed("the schema registry sent no result".to_owned()))?;
    Ok((parse_body(result.body.as_bytes())?, result.changes))
}
