//! `millrace schema compatibility` and `mode`.

use clap::Args;
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::schemas::{Registry, SchemaChange, encode};
use cli_io::error::CliError;
use cli_io::terminal::{Style, print, print_dry_run, print_json};
use serde_json::{Value, json};

/// The scope of a setting.
#[derive(Debug, Args)]
struct ScopeArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The subject, or :.NAME: for a context. By default, the whole registry.
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    subject: Option<String>,
    /// Remove the setting, so that the default applies.
    #[arg(long, conflicts_with = "set")]
    reset: bool,
    /// Check the change without making it.
    #[arg(long)]
    dry_run: bool,
}

/// Options of `schema compatibility`.
#[derive(Debug, Args)]
pub struct CompatibilityArgs {
    #[command(flatten)]
    scope: ScopeArgs,
    /// NONE, BACKWARD, FORWARD or FULL. With _TRANSITIVE, the last three apply to all versions and not only the latest.
    #[arg(long, value_name = "LEVEL")]
    set: Option<String>,
    /// STRICT, or LENIENT to let a JSON Schema add and remove optional properties.
    #[arg(long, value_name = "POLICY", conflicts_with = "reset")]
    policy: Option<String>,
}

/// Options of `schema mode`.
#[derive(Debug, Args)]
pub struct ModeArgs {
    #[command(flatten)]
    scope: ScopeArgs,
    /// READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.
    #[arg(long, value_name = "MODE")]
    set: Option<String>,
    /// Set IMPORT although there are schemas.
    #[arg(long, requires = "set")]
    force: bool,
}

/// Changes the level if asked to, and prints the one that applies.
pub async fn compatibility(args: &CompatibilityArgs, style: Style) -> Result<(), CliError> {
    let is_changed = args.set.is_some() || args.policy.is_some();
    let body = is_changed.then(|| json!({ "compatibility": args.set.as_deref().map(constant_name), "compatibilityPolicy": args.policy }));
    if args.scope.dry_run {
        return validate(&args.scope, "config", body, false, style).await;
    }
    let config = update(&args.scope, "config", body, false).await?;
    let policy = if config["compatibilityPolicy"] == "LENIENT" {
        ", LENIENT"
    } else {
        ""
    };
    report(
        &args.scope,
        &config,
        &format!(
            "{}{policy}",
            config["compatibilityLevel"].as_str().unwrap_or_default()
        ),
        style,
    );
    Ok(())
}

/// Changes the mode if asked to, and prints the one that applies.
pub async fn mode(args: &ModeArgs, style: Style) -> Result<(), CliError> {
    let body = args
        .set
        .as_deref()
        .map(|mode| json!({ "mode": constant_name(mode) }));
    if args.scope.dry_run {
        return validate(&args.scope, "mode", body, args.force, style).await;
    }
    let mode = update(&args.scope, "mode", body, args.force).await?;
    report(
        &args.scope,
        &mode,
        mode["mode"].as_str().unwrap_or_default(),
        style,
    );
    Ok(())
}

/// Accepts `full-transitive` for `FULL_TRANSITIVE`.
pub fn constant_name(text: &str) -> String {
    text.trim().to_ascii_uppercase().replace(['-', ' '], "_")
}

async fn update(
    scope: &ScopeArgs,
    resource: &str,
    body: Option<Value>,
    is_forced: bool,
) -> Result<Value, CliError> {
    let mut client = Client::connect(&scope.at.conn_config()?).await?;
    let mut registry = Registry(&mut client);
    let path = format!(
        "/{resource}/{}",
        encode(scope.subject.as_deref().unwrap_or_default())
    );
    let effective = format!("{path}?defaultToGlobal=true");
    if let Some(mut body) = body {
        registry
            .send::<Value>("PUT", &format!("{path}?force={is_forced}"), &body)
            .await?;
        // The permission to change a setting does not include the one to read it.
        if let Some(level) = body.get("compatibility").cloned() {
            body["compatibilityLevel"] = level;
        }
        return Ok(registry.find_readable(&effective).await?.unwrap_or(body));
    }
    if scope.reset && registry.find::<Value>(&path).await?.is_some() {
        registry.send::<Value>("DELETE", &path, &()).await?;
    }
    registry.get(&effective).await
}

async fn validate(
    scope: &ScopeArgs,
    resource: &str,
    body: Option<Value>,
    is_forced: bool,
    style: Style,
) -> Result<(), CliError> {
    let mut client = Client::connect(&scope.at.conn_config()?).await?;
    let mut registry = Registry(&mut client);
    // A batch needs a scope, and the default context stands for the whole registry.
    let target = format!(
        "/{resource}/{}?force={is_forced}",
        encode(scope.subject.as_deref().unwrap_or(":.:"))
    );
    let setting = format!(
        "the {resource} of {}",
        scope.subject.as_deref().unwrap_or("the registry")
    );
    let (method, action) = if let Some(Value::Object(fields)) = &body {
        let values: Vec<&str> = fields.values().filter_map(Value::as_str).collect();
        ("PUT", format!("set {setting} to {}", values.join(", ")))
    } else if scope.reset && registry.find::<Value>(&target).await?.is_some() {
        ("DELETE", format!("reset {setting}"))
    } else {
        print_dry_run(&format!("not change {setting}"), style);
        return Ok(());
    };
    let body = body.unwrap_or_default().to_string();
    registry
        .change(&[SchemaChange { method, target, body }], true)
        .await?;
    print_dry_run(&action, style);
    Ok(())
}

fn report(scope: &ScopeArgs, fields: &Value, text: &str, style: Style) {
    match style {
        Style::Json => print_json(fields),
        Style::Text => print(&format!(
            "{}: {text}",
            scope
                .subject
                .as_deref()
                .map_or_else(|| "default".to_owned(), |name| format!("subject {name}"))
        )),
    }
}
