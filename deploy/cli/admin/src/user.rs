//! `millrace user`: manages SCRAM users.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use cli_client::client::Client;
use cli_client::options::BootstrapArgs;
use cli_client::permissions;
use cli_client::users::{self, Credentials};
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, eprint, print, print_dry_run, print_json, print_lines};
use config::Secret;
use metadata::security::{ITERATIONS_MAX, ITERATIONS_MIN, Operation, ScramMechanism};
use serde_json::json;

/// User subcommands.
#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// Create a user or change its password. The password comes from a prompt, a file or a variable.
    Set(SetUserArgs),
    /// List the users and their mechanisms.
    List {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
    },
    /// Delete a user. Its open connections, ACLs and quotas remain.
    Delete(DeleteUserArgs),
}

/// Options of `user delete`.
#[derive(Debug, Args)]
pub struct DeleteUserArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The user name.
    #[arg(value_parser = parse_name)]
    name: String,
    /// Succeed even if the user does not exist.
    #[arg(long)]
    if_exists: bool,
    /// Check the change without making it.
    #[arg(long)]
    dry_run: bool,
}

/// Options of `user set`.
#[derive(Debug, Args)]
pub struct SetUserArgs {
    #[command(flatten)]
    at: BootstrapArgs,
    /// The user name.
    #[arg(value_parser = parse_name)]
    name: String,
    /// Read the password from this file; /dev/stdin reads standard input.
    #[arg(long, value_name = "FILE", conflicts_with = "password_env")]
    password_file: Option<PathBuf>,
    /// Read the password from this environment variable.
    #[arg(long, value_name = "NAME")]
    password_env: Option<String>,
    /// SCRAM-SHA-256 or SCRAM-SHA-512; by default, both.
    #[arg(long, value_parser = parse_mechanism)]
    mechanism: Option<ScramMechanism>,
    /// The number of times that the password is hashed.
    #[arg(long, value_name = "N", default_value_t = ITERATIONS_MIN,
        value_parser = clap::value_parser!(i32).range(i64::from(ITERATIONS_MIN)..=i64::from(ITERATIONS_MAX)))]
    iterations: i32,
    /// Check the change without making it.
    #[arg(long)]
    dry_run: bool,
}

/// Runs a `user` subcommand.
///
/// # Errors
/// Fails if there is no password, or the cluster is unreachable or rejects the request.
pub fn run(command: &UserCommand, style: Style) -> CommandFuture<'_> {
    match command {
        UserCommand::Set(args) => Box::pin(set(args, style)),
        UserCommand::List { at } => Box::pin(list(at, style)),
        UserCommand::Delete(args) => Box::pin(delete(args, style)),
    }
}

async fn set(args: &SetUserArgs, style: Style) -> Result<(), CliError> {
    let password = match (&args.password_file, &args.password_env) {
        (Some(path), _) => password_from_file(path),
        (None, Some(name)) => password_from_variable(name),
        (None, None) => password_from_prompt(),
    };
    let password = password.map_err(CliError::usage)?;
    let chosen = ScramMechanism::ALL
        .into_iter()
        .filter(|mechanism| args.mechanism.is_none_or(|only| only == *mechanism));
    let credentials: Credentials = chosen.map(|mechanism| (mechanism, args.iterations)).collect();
    let mut client = Client::connect(&args.at.conn_config()?).await?;
    let name = &args.name;
    let names = mechanism_names(&credentials);
    if args.dry_run {
        permissions::check_cluster(&mut client, Operation::Alter).await?;
        print_dry_run(
            &format!("set the password of {name} for {}", names.join(" and ")),
            style,
        );
        return Ok(());
    }
    users::set(&mut client, name, &credentials, &password).await?;
    // The password is set, so a failed query is not an error.
    let stored = users::describe(&mut client)
        .await
        .ok()
        .and_then(|mut all| all.remove(name));
    for other in stored
        .unwrap_or_default()
        .keys()
        .filter(|mechanism| !credentials.contains_key(mechanism))
    {
        eprint(&format!(
            "warning: the earlier password of {name} still works with {}",
            other.name()
        ));
    }
    match style {
        Style::Json => print_json(&json!({ "user": name, "mechanisms": names })),
        Style::Text => print(&format!("set the password of {name} for {}", names.join(" and "))),
    }
    Ok(())
}

async fn list(at: &BootstrapArgs, style: Style) -> Result<(), CliError> {
    let client = &mut Client::connect(&at.conn_config()?).await?;
    let all = users::describe(client).await?;
    let each = all
        .iter()
        .map(|(name, credentials)| (name, mechanism_names(credentials)));
    match style {
        Style::Json => print_json(
            &each
                .map(|(name, names)| json!({ "user": name, "mechanisms": names }))
                .collect::<Vec<_>>(),
        ),
        Style::Text => {
            let rows: Vec<_> = each
                .map(|(name, names)| vec![name.clone(), names.join(",")])
                .collect();
            print_lines(table(&["user", "mechanisms"], &rows));
        }
    }
    Ok(())
}

async fn delete(args: &DeleteUserArgs, style: Style) -> Result<(), CliError> {
    let name = &args.name;
    let client = &mut Client::connect(&args.at.conn_config()?).await?;
    let stored = users::describe(client).await?.remove(name);
    let mechanisms: Vec<ScramMechanism> = stored.unwrap_or_default().into_keys().collect();
    if mechanisms.is_empty() && !args.if_exists {
        return Err(CliError::Failed(format!(
            "there is no user {name:?}; `millrace user list` lists the users"
        )));
    }
    if args.dry_run && !mechanisms.is_empty() {
        permissions::check_cluster(client, Operation::Alter).await?;
        print_dry_run(&format!("delete user {name}"), style);
        return Ok(());
    }
    users::delete(client, name, &mechanisms).await?;
    match style {
        Style::Json => print_json(&json!({ "user": name, "deleted": !mechanisms.is_empty() })),
        Style::Text if mechanisms.is_empty() => print(&format!("no such user: {name}")),
        Style::Text => print(&format!("deleted user {name}")),
    }
    Ok(())
}

/// Returns the names of a user's mechanisms.
pub fn mechanism_names(credentials: &Credentials) -> Vec<&'static str> {
    credentials.keys().map(|mechanism| mechanism.name()).collect()
}

/// Parses a user name. ACLs name the same user as `User:NAME`, which is a likely mistake here.
///
/// # Errors
/// Returns a message with the expected form.
pub fn parse_name(text: &str) -> Result<String, String> {
    match text.strip_prefix("User:") {
        Some(name) => Err(format!("a user name has no prefix; write {name:?}")),
        None if text.is_empty() => Err("the user name must not be empty".to_owned()),
        None => Ok(text.to_owned()),
    }
}

/// Parses the name of a SCRAM mechanism.
///
/// # Errors
/// Returns a message with the valid names.
pub fn parse_mechanism(text: &str) -> Result<ScramMechanism, String> {
    let found = ScramMechanism::ALL
        .into_iter()
        .find(|mechanism| mechanism.name().eq_ignore_ascii_case(text.trim()));
    found.ok_or_else(|| format!("unknown mechanism {text:?}; expected SCRAM-SHA-256 or SCRAM-SHA-512"))
}

/// Reads a password from a file, without the line break at its end.
///
/// # Errors
/// Returns a message that does not contain the password.
pub fn password_from_file(path: &Path) -> Result<Secret, String> {
    let text = host::read_config_file(path).map_err(|error| error.to_string());
    let password = text.and_then(|text| to_password(text.trim_end_matches(['\r', '\n'])));
    password.map_err(|reason| format!("{}: {reason}", path.display()))
}

/// Reads a password from an environment variable.
///
/// # Errors
/// Returns a message that does not contain `name`, which may be the password by mistake.
pub fn password_from_variable(name: &str) -> Result<Secret, String> {
    to_password(
        &host::env_var(name)
            .ok_or("the variable for the password is not set; give its name, not its value")?,
    )
}

fn password_from_prompt() -> Result<Secret, String> {
    if !std::io::stdin().is_terminal() {
        return Err(
            "there is no terminal to ask for the password; use --password-file or --password-env".to_owned(),
        );
    }
    let ask = |prompt| {
        rpassword::prompt_password(prompt).map_err(|error| format!("cannot read the password: {error}"))
    };
    let password = ask("Password: ")?;
    if password == ask("Repeat the password: ")? {
        to_password(&password)
    } else {
        Err("the two passwords differ".to_owned())
    }
}

fn to_password(text: &str) -> Result<Secret, String> {
    if text.is_empty() || text.contains(['\r', '\n']) {
        Err("the password must be one line and must not be empty".to_owned())
    } else {
        Ok(Secret::new(text))
    }
}
