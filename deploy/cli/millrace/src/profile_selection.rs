//! Applies a profile to a command line, as the default values of `--bootstrap` and `--command-config`.
//!
//! A profile's credentials must not be combined with brokers from anywhere else.

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use cli_admin::profile::CONNECTION_VARIABLES;
use cli_client::profiles::{self, NO_PROFILE, PROFILE_VARIABLE, ProfileStore, parse_name};
use cli_io::error::CliError;
use cli_io::terminal::eprint;

const PROFILE: &str = "profile";
const BOOTSTRAP: &str = "bootstrap";
const COMMAND_CONFIG: &str = "command_config";
const CONTROLLERS: &str = "controllers";

/// The options that name a cluster of their own. The last two belong to `roll run`, `drill` and `cluster apply`.
const CLUSTER_OPTIONS: [&str; 3] = [BOOTSTRAP, "dir", "pods"];

/// Adds `--profile` to the commands that connect to a cluster, except for those that run in its pods.
pub fn with_profile_option(command: Command) -> Command {
    if command.get_name() == "kubernetes" {
        return command;
    }
    let command = command.mut_subcommands(with_profile_option);
    let Some(neighbour) = command
        .get_arguments()
        .find(|option| option.get_id() == COMMAND_CONFIG)
    else {
        return command;
    };
    let option = Arg::new(PROFILE)
        .long(PROFILE)
        .value_name("NAME")
        .value_parser(parse_name)
        .display_order(neighbour.get_display_order())
        .help("The profile to connect with, or `none`; by default, MILLRACE_PROFILE or the current profile");
    command.arg(option)
}

/// Returns the profile that applies to a parsed line and the parser with its settings, or `None` if no profile does.
///
/// # Errors
/// The profile is missing or invalid, or the environment is ambiguous.
pub fn apply(parser: Command, mut matches: &ArgMatches) -> Result<Option<(String, Command)>, CliError> {
    let mut command = &parser;
    while let Some((name, inner)) = matches.subcommand() {
        command = command
            .find_subcommand(name)
            .expect("this parser has matched the subcommand");
        matches = inner;
    }
    if command.get_arguments().all(|option| option.get_id() != PROFILE) {
        return Ok(None);
    }
    let Some(name) = select(matches)?.filter(|name| name != NO_PROFILE) else {
        return Ok(None);
    };
    let store = ProfileStore::locate()?;
    // The parser takes only static defaults.
    let bootstrap = store.load(&name)?.bootstrap.leak();
    let file = store.path(&name).display().to_string().leak();
    Ok(Some((name, with_defaults(parser, bootstrap, file))))
}

fn select(matches: &ArgMatches) -> Result<Option<String>, CliError> {
    let is_given = |id: &str| {
        matches.ids().any(|present| present == id)
            && matches.value_source(id) == Some(ValueSource::CommandLine)
    };
    let named = matches.get_one::<String>(PROFILE);
    if let Some(option) = CLUSTER_OPTIONS.into_iter().find(|id| is_given(id)) {
        if let Some(name) = named.filter(|name| *name != NO_PROFILE) {
            eprint(&format!(
                "warning: --{option} names the cluster, so profile {name} and its credentials are not used"
            ));
        }
        return Ok(None);
    }
    if named.is_some() || is_given(COMMAND_CONFIG) || is_given(CONTROLLERS) {
        return Ok(named.cloned());
    }
    let invalid = |reason| CliError::usage(format!("{PROFILE_VARIABLE}: {reason}"));
    let named = host::env_var(PROFILE_VARIABLE).map(|name| parse_name(&name).map_err(invalid));
    let variable = CONNECTION_VARIABLES
        .into_iter()
        .find(|variable| host::env_var(variable).is_some());
    match (named.transpose()?, variable) {
        (None, None) => profiles::current(),
        (Some(name), Some(variable)) if name != NO_PROFILE => Err(invalid(format!(
            "{variable} is set too; unset one of them, or use --profile"
        ))),
        (named, _) => Ok(named),
    }
}

fn with_defaults(command: Command, bootstrap: &'static str, file: &'static str) -> Command {
    command
        .mut_args(|option| match option.get_id().as_str() {
            BOOTSTRAP => option.env(None).default_value(bootstrap),
            COMMAND_CONFIG => option.env(None).default_value(file),
            CONTROLLERS => option.env(None),
            _ => option,
        })
        .mut_subcommands(|subcommand| with_defaults(subcommand, bootstrap, file))
}
