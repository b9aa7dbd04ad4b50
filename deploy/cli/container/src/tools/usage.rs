//! Parses a tool's options, and names the `millrace` command for those that it lacks.

use clap::{Arg, Args, Command};
use cli_io::error::CliError;

/// Each line has a tool and the `millrace` command that replaces it. `deploy/image/dev/install` reads it too.
const NAMES: &str = include_str!("names.txt");

/// A call of a tool.
pub struct Tool<'a> {
    pub name: &'static str,
    replacement: &'static str,
    arguments: &'a [String],
}

impl<'a> Tool<'a> {
    /// Fails if Kafka has no such tool.
    pub fn find(name: &str, arguments: &'a [String]) -> Result<Self, CliError> {
        let mut tools = NAMES
            .lines()
            .map(|line| line.split_at(line.find(' ').unwrap_or(line.len())));
        let unknown = || CliError::usage(format!("unknown tool {name:?}; see `millrace --help`"));
        let (name, replacement) = tools.find(|(known, _)| *known == name).ok_or_else(unknown)?;
        Ok(Self {
            name,
            replacement,
            arguments,
        })
    }

    /// Parses the tool's own options.
    pub fn parse<T: Args>(&self) -> Result<T, CliError> {
        let command = T::augment_args(Command::new(self.name));
        let words = self.arguments.iter().map(|word| normalise(word, &command));
        self.parse_words(&Vec::from_iter(words))
    }

    /// Parses the options of the tool, or those that it passes to a `millrace` command.
    pub fn parse_words<T: Args>(&self, words: &[String]) -> Result<T, CliError> {
        let command = T::augment_args(Command::new(self.name))
            .no_binary_name(true)
            .bin_name(self.name)
            .about(format!(
                "Has the common options of Kafka's tool. For others, use `millrace{}`.",
                self.replacement
            ))
            .infer_long_args(true);
        let parsed = command
            .try_get_matches_from(words)
            .and_then(|matches| T::from_arg_matches(&matches));
        parsed.map_err(|error| {
            if !error.use_stderr() {
                error.exit();
            }
            if words.iter().any(|word| word.starts_with("--zookeeper")) {
                return self.without_zookeeper();
            }
            let text = error.to_string();
            let summary: Vec<&str> = text
                .lines()
                .take_while(|line| !line.is_empty())
                .map(str::trim)
                .collect();
            self.unsupported(summary.join(" ").trim_start_matches("error: "))
        })
    }

    /// Returns the error for `--zookeeper`.
    pub fn without_zookeeper(&self) -> CliError {
        self.unsupported("Millrace does not use ZooKeeper, so pass a broker to --bootstrap-server")
    }

    /// Returns a usage error.
    pub fn unsupported(&self, reason: &str) -> CliError {
        CliError::Usage(vec![
            format!("{}: {reason}", self.name),
            format!(
                "this image has only the common options of Kafka's tools; see `millrace{} --help`",
                self.replacement
            ),
        ])
    }
}

/// Kafka's parser also takes a long option with one dash.
fn normalise(word: &str, command: &Command) -> String {
    let name = word.strip_prefix('-').and_then(|option| option.split('=').next());
    let is_named = |option: &Arg| {
        let aliases = option.get_all_aliases().unwrap_or_default();
        option
            .get_long()
            .into_iter()
            .chain(aliases)
            .any(|long| Some(long) == name)
    };
    if command.get_arguments().any(is_named) {
        return format!("-{word}");
    }
    word.to_owned()
}
