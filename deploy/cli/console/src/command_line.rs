//! The command lines behind the forms. A form builds the arguments of a `millrace` command, and the CLI's own parser
//! reads them, so the command that a page shows is the one that it runs.

use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use cli_admin::acl::AclCommand;
use cli_admin::config::ConfigCommand;
use cli_admin::group::GroupCommand;
use cli_admin::schema::SchemaCommand;
use cli_admin::topic::TopicCommand;
use cli_client::options::with_lenient_options;
use cli_io::terminal::shell_quote;
use cli_records::produce::args::ProduceArgs;
use cli_records::replay::ReplayArgs;

use super::ui::page::PageError;

/// The commands that forms can build. Their connection options are not used.
#[derive(Debug, Parser)]
#[command(name = "millrace", no_binary_name = true)]
pub enum FormCommand {
    #[command(subcommand)]
    Topic(TopicCommand),
    #[command(subcommand)]
    Config(ConfigCommand),
    #[command(subcommand)]
    Group(GroupCommand),
    #[command(subcommand)]
    Acl(AclCommand),
    #[command(subcommand)]
    Schema(SchemaCommand),
    Produce(ProduceArgs),
    Replay(ReplayArgs),
}

/// The arguments of a command. No value can be mistaken for an option.
#[derive(Clone, Debug, Default)]
pub struct CommandLine {
    subcommand: &'static str,
    operands: Vec<String>,
    options: Vec<String>,
}

impl CommandLine {
    /// Returns the subcommand and the topic or group that it names, without any value of a config or a record.
    pub fn subject(&self) -> (&'static str, &str) {
        let operands = self
            .operands
            .iter()
            .map(String::as_str)
            .filter(|operand| !operand.contains('='));
        let topics = self
            .options
            .windows(2)
            .filter(|pair| pair[0] == "--topic")
            .map(|pair| pair[1].as_str());
        (self.subcommand, operands.chain(topics).next().unwrap_or_default())
    }

    /// Starts a command such as `topic create`.
    pub fn new(subcommand: &'static str, operands: impl IntoIterator<Item = impl ToString>) -> Self {
        Self {
            subcommand,
            operands: operands.into_iter().map(|operand| operand.to_string()).collect(),
            options: Vec::new(),
        }
    }

    /// Adds an option without a value.
    pub fn flag(mut self, name: &str) -> Self {
        self.options.push(format!("--{name}"));
        self
    }

    /// Adds an option once for each value.
    pub fn each<'a>(mut self, name: &str, values: impl IntoIterator<Item = &'a str>) -> Self {
        for value in values {
            if value.starts_with('-') {
                self.options.push(format!("--{name}={value}"))
            } else {
                self.options.extend([format!("--{name}"), value.to_owned()])
            }
        }
        self
    }

    /// Adds an option unless its value is empty.
    pub fn option(self, name: &str, value: &str) -> Self {
        self.each(name, Some(value).filter(|value| !value.is_empty()))
    }

    fn words(&self) -> Vec<&str> {
        let operands = self.operands.iter().map(String::as_str);
        let options = self.options.iter().map(String::as_str);
        let subcommand = self.subcommand.split(' ');
        if self.operands.iter().any(|operand| operand.starts_with('-')) {
            subcommand.chain(options).chain(["--"]).chain(operands).collect()
        } else {
            subcommand.chain(operands).chain(options).collect()
        }
    }

    /// Parses the command.
    ///
    /// # Errors
    /// The parser's message about the first invalid argument.
    pub fn parse(&self) -> Result<FormCommand, PageError> {
        let matches = with_lenient_options(FormCommand::command()).try_get_matches_from(self.words());
        matches
            .and_then(|matches| FormCommand::from_arg_matches(&matches))
            .map_err(|error| {
                let message = error.to_string();
                PageError::invalid(
                    message
                        .split("\n\n")
                        .next()
                        .unwrap_or_default()
                        .trim_start_matches("error: "),
                )
            })
    }

    /// Formats the command for a shell.
    pub fn shell_text(&self) -> String {
        format!(
            "millrace {}",
            Vec::from_iter(self.words().into_iter().map(quote)).join(" ")
        )
    }
}

/// A shell gives `=` a meaning only in the first word, or at the start of one.
fn quote(word: &str) -> String {
    let plain = word.replace('=', "");
    if !word.starts_with('=') && shell_quote(&plain) == plain {
        word.to_owned()
    } else {
        shell_quote(word)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn no_value_is_mistaken_for_an_option(topic in "[-a-z=]{1,8}|--help|--dry-run", value in "[-a-z= \n]{0,8}|--dry-run") {
            let line = CommandLine::new("produce", [&topic]).each("value", [value.as_str()]);
            let FormCommand::Produce(args) = line.parse().unwrap() else { panic!("it is a produce command") };
            prop_assert_eq!((args.topic, args.value, args.dry_run), (topic, Some(value), false));
        }
    }
}
