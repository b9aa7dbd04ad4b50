//! `millrace profile`: stores the address and the credentials of a cluster under a name.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use cli_client::errors::collect_errors;
use cli_client::options::parse_client_config;
use cli_client::profiles::{self, BOOTSTRAP_KEY, NO_PROFILE, PROFILE_VARIABLE, ProfileStore, parse_name};
use cli_io::address::Address;
use cli_io::config_files::read_argument;
use cli_io::error::CliError;
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::terminal::list::join;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, eprint, print, print_dry_run, print_json, print_lines, print_result};
use ids::properties::{parse_properties, render_property};
use serde_json::json;

/// The variables that say how to connect. Each takes precedence over the current profile.
pub const CONNECTION_VARIABLES: [&str; 4] = [
    "MILLRACE_BOOTSTRAP",
    "MILLRACE_COMMAND_CONFIG",
    "MILLRACE_CONTROLLERS",
    "MILLRACE_CLIENT_BOOTSTRAP_SERVERS",
];

/// Profile subcommands.
#[derive(Debug, Subcommand)]
pub enum ProfileCommand {
    /// Store a cluster's address and a copy of its client configuration, in a file that only you can read.
    Create(CreateProfileArgs),
    /// List the profiles, without their secrets.
    #[command(visible_alias = "describe")]
    List {
        /// The profiles to show; by default, all.
        #[arg(value_parser = parse_name)]
        names: Vec<String>,
    },
    /// Choose the profile for commands that name no cluster, or `none`.
    Use(ProfileArgs),
    /// Delete a profile.
    Delete(ProfileArgs),
}

/// The profile that a command changes.
#[derive(Debug, Args)]
pub struct ProfileArgs {
    /// The name of the profile.
    #[arg(value_parser = parse_name)]
    name: String,
    /// Check the change without making it.
    #[arg(long)]
    dry_run: bool,
}

/// Options of `profile create`. They ignore the environment, which may belong to another cluster.
#[derive(Debug, Args)]
pub struct CreateProfileArgs {
    #[command(flatten)]
    profile: ProfileArgs,
    /// The brokers, as comma-separated HOST:PORT; by default, bootstrap.servers in --command-config.
    #[arg(
        short,
        long = "bootstrap",
        alias = "bootstrap-server",
        value_name = "HOST:PORT"
    )]
    brokers: Vec<CommaList<Address>>,
    /// A client.properties file with TLS and SASL settings; /dev/stdin reads standard input.
    #[arg(short = 'F', long = "command-config")]
    file: Option<PathBuf>,
    /// Replace the profile if it exists. None of its settings are kept.
    #[arg(long)]
    replace: bool,
}

/// Runs a `profile` subcommand.
///
/// # Errors
/// The profile is missing or invalid, or a file cannot be written.
pub fn run(command: &ProfileCommand, style: Style) -> Result<(), CliError> {
    let store = ProfileStore::locate()?;
    match command {
        ProfileCommand::List { names } if names.is_empty() => list(&store, &store.names()?, style),
        ProfileCommand::List { names } => list(&store, names, style),
        ProfileCommand::Create(args) => {
            let name = &args.profile.name;
            if name == NO_PROFILE {
                return Err(CliError::usage(format!(
                    "{NO_PROFILE} stands for no profile; choose another name"
                )));
            }
            if !args.replace && store.names()?.contains(name) {
                return Err(CliError::usage(format!(
                    "profile {name} exists; add --replace, or choose another name"
                )));
            }
            let text = render(args)?;
            let done =
                format!("created profile {name}; select it with --profile or `millrace profile use {name}`");
            args.profile
                .apply("create", || store.save(name, &text), &done, style)
        }
        ProfileCommand::Use(args @ ProfileArgs { name, .. }) => {
            if name != NO_PROFILE {
                store.load(name)?;
            }
            for variable in CONNECTION_VARIABLES.into_iter().chain([PROFILE_VARIABLE]) {
                if host::env_var(variable).is_some() {
                    eprint(&format!(
                        "warning: the current profile does not apply while {variable} is set"
                    ));
                }
            }
            args.apply(
                "use",
                || store.set_current(name),
                &format!("the current profile is {name}"),
                style,
            )
        }
        ProfileCommand::Delete(args @ ProfileArgs { name, .. }) => {
            store.require(name)?;
            args.apply(
                "delete",
                || store.delete(name),
                &format!("deleted profile {name}"),
                style,
            )
        }
    }
}

impl ProfileArgs {
    fn apply(
        &self,
        verb: &str,
        change: impl FnOnce() -> Result<(), CliError>,
        done: &str,
        style: Style,
    ) -> Result<(), CliError> {
        if self.dry_run {
            print_dry_run(&format!("{verb} profile {}", self.name), style);
            return Ok(());
        }
        change()?;
        print_result(style, &json!({ "profile": self.name }), [done]);
        Ok(())
    }
}

/// Returns the validated file of a profile. Placeholders stay, so a secret that is stored elsewhere is not copied.
fn render(args: &CreateProfileArgs) -> Result<String, CliError> {
    const SOURCE: &str = "--command-config";
    let given = args
        .file
        .as_deref()
        .map(read_argument)
        .transpose()?
        .unwrap_or_default();
    let mut brokers = parse_client_config(&given, SOURCE)?.brokers;
    if !args.brokers.is_empty() {
        brokers = flatten_lists(&args.brokers);
    }
    if brokers.is_empty() {
        return Err(CliError::usage(format!(
            "name the cluster with --bootstrap, or with {BOOTSTRAP_KEY} in {SOURCE}"
        )));
    }
    let pairs = parse_properties(&given).map_err(|error| CliError::usage(format!("{SOURCE}: {error}")))?;
    let mut keys = BTreeMap::from_iter(pairs);
    keys.insert(BOOTSTRAP_KEY.to_owned(), join(brokers, ","));
    // The profile is used from any directory.
    for (key, value) in &mut keys {
        if key.ends_with(".location")
            && !value.starts_with("${")
            && let Ok(path) = std::path::absolute(value.trim())
        {
            *value = path.display().to_string();
        }
    }
    Ok(keys
        .iter()
        .map(|(key, value)| render_property(key, value) + "\n")
        .collect())
}

fn list(store: &ProfileStore, names: &[String], style: Style) -> Result<(), CliError> {
    let current = profiles::current()?;
    let mut entries = Vec::new();
    let mut rows = Vec::new();
    let loaded = collect_errors(names.iter().map(|name| {
        let profile = store.load(name)?;
        let is_current = current.as_ref() == Some(name);
        let file = store.path(name).display().to_string();
        entries.push(json!({
            "profile": name, "current": is_current, "bootstrap": profile.bootstrap,
            "security_protocol": profile.security_protocol, "file": file,
        }));
        let mark = if is_current { "yes" } else { "-" };
        rows.push(vec![
            name.clone(),
            mark.to_owned(),
            profile.bootstrap,
            profile.security_protocol,
            file,
        ]);
        Ok(())
    }));
    match style {
        Style::Json => print_json(&entries),
        Style::Text if names.is_empty() => print("no profiles"),
        Style::Text => print_lines(table(
            &["profile", "current", "bootstrap", "protocol", "file"],
            &rows,
        )),
    }
    loaded
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn an_accepted_name_is_a_plain_file_name(text in "[aZ./\\\\ é\n-]{0,5}") {
            if let Ok(name) = parse_name(&text) {
                prop_assert!(!name.starts_with(['.', '-']) && !name.contains(['/', ' ', '\n']));
                prop_assert_eq!(parse_name(&name), Ok(name));
            }
        }
    }
}
