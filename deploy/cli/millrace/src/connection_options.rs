//! The connection options of a command line, which the commands that it advises need too.
//!
//! Variables and the current profile apply to the next command by themselves, unless that command turns the profile off.

use clap::parser::ValueSource;
use clap::{ArgMatches, Command};
use cli_io::terminal::{shell_option, shell_quote};

const PROFILE: &str = "profile";
/// The `--controllers` of this command is a number.
const UP: &str = "up";
/// The ID and the name of each option that names a cluster or its credentials.
const OPTIONS: [(&str, &str); 3] = [
    ("bootstrap", "bootstrap"),
    ("command_config", "command-config"),
    ("controllers", "controllers"),
];

/// The options in use.
#[derive(Debug, Default)]
pub struct ConnectionOptions {
    /// The name and the value of each that was typed.
    given: Vec<(&'static str, String)>,
    /// The profile that applies, whether or not it was typed.
    profile: Option<String>,
    /// True if only `--controllers` names the cluster.
    lacks_brokers: bool,
}

impl ConnectionOptions {
    /// Reads the options of a parsed line.
    pub fn new(mut matches: &ArgMatches, profile: Option<String>) -> Self {
        if matches.subcommand_name() == Some(UP) {
            return Self::default();
        }
        while let Some((_, inner)) = matches.subcommand() {
            matches = inner;
        }
        let typed = |(id, name): (&str, &'static str)| {
            let is_typed = matches.ids().any(|present| present == id)
                && matches.value_source(id) == Some(ValueSource::CommandLine);
            let values = if is_typed {
                matches.get_raw(id)?
            } else {
                return None;
            };
            Some((
                name,
                Vec::from_iter(values.map(|value| value.to_string_lossy())).join(","),
            ))
        };
        let has = |id: &str| {
            matches.ids().any(|present| present == id)
                && matches.value_source(id) != Some(ValueSource::DefaultValue)
        };
        Self {
            lacks_brokers: has("controllers")
                && !has("bootstrap")
                && !has("command_config")
                && profile.is_none(),
            given: OPTIONS
                .into_iter()
                .chain([(PROFILE, PROFILE)])
                .filter_map(typed)
                .collect(),
            profile,
        }
    }

    /// Returns the options that an advised command accepts and lacks.
    pub fn missing_from(&self, parser: &Command, words: &[&str]) -> Vec<String> {
        if words.first() == Some(&UP) {
            return Vec::new();
        }
        let mut command = parser;
        for word in words {
            match command.find_subcommand(word) {
                Some(subcommand) => command = subcommand,
                None => break,
            }
        }
        let has = |name: &str| {
            words.iter().any(|word| {
                word.strip_prefix("--")
                    .is_some_and(|option| option.split('=').next() == Some(name))
            })
        };
        let lacks = |name: &str| {
            !has(name)
                && command
                    .get_arguments()
                    .any(|option| option.get_long() == Some(name))
        };
        let given = self.given.iter().filter(|(name, _)| lacks(name));
        let mut missing = Vec::from_iter(given.map(|(name, value)| shell_option(name, value)));
        // Without it, the command would reach the cluster of the current profile, which `--controllers` has turned off.
        if self.lacks_brokers && lacks("bootstrap") && !has("controllers") && !lacks("controllers") {
            missing.push("--bootstrap BROKER:PORT".to_owned());
        }
        let is_typed = self.given.iter().any(|(name, _)| *name == PROFILE);
        if let Some(profile) = &self.profile
            && !is_typed
            && lacks(PROFILE)
            && (has("controllers") || has("command-config"))
        {
            missing.push(format!("--{PROFILE} {}", shell_quote(profile)));
        }
        missing
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::Cli;

    fn missing(line: &str, profile: Option<&str>, advised: &str) -> String {
        let matches = Cli::parser().try_get_matches_from(line.split(' ')).unwrap();
        let options = ConnectionOptions::new(&matches, profile.map(str::to_owned));
        options
            .missing_from(&Cli::parser(), &Vec::from_iter(advised.split(' ')))
            .join(" ")
    }

    #[test]
    fn typed_options_are_repeated_where_the_command_accepts_them() {
        let line = "millrace status -b a:1 -b b:1 -F my$.properties --controllers c:2";
        assert_eq!(
            missing(line, None, "explain"),
            "--bootstrap a:1,b:1 --command-config 'my$.properties' --controllers c:2"
        );
        assert_eq!(
            missing(line, None, "topic list"),
            "--bootstrap a:1,b:1 --command-config 'my$.properties'"
        );
        assert_eq!(missing(line, None, "log dump x"), "");
        assert_eq!(missing(line, None, "up"), "");
        assert_eq!(missing("millrace up --controllers 1", None, "status"), "");
    }

    #[test]
    fn a_command_for_brokers_cannot_be_pasted_if_only_the_controllers_were_named() {
        let line = "millrace explain --controllers staging:9093";
        assert_eq!(missing(line, None, "topic delete t"), "--bootstrap BROKER:PORT");
        assert_eq!(missing(line, None, "explain"), "--controllers staging:9093");
    }

    #[test]
    fn the_current_profile_is_named_if_the_advised_command_would_turn_it_off() {
        assert_eq!(
            missing(
                "millrace explain",
                Some("prod"),
                "controller recover --controllers c:2"
            ),
            "--profile prod"
        );
        assert_eq!(missing("millrace explain", Some("prod"), "topic list"), "");
        assert_eq!(
            missing("millrace explain --profile prod", Some("prod"), "topic list"),
            "--profile prod"
        );
    }
}
