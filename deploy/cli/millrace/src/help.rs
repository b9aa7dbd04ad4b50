//! Arranges the help: the commands in groups, examples, and the connection options last.

use std::fmt::Write as _;

use clap::{Arg, Command};

/// The headings of the top-level commands. A command that is in no group is not listed.
pub const GROUPS: [(&str, &str); 7] = [
    ("Getting started", "up console profile"),
    (
        "Topics and records",
        "topic produce consume search replay schema group transaction",
    ),
    ("Finding problems", "status explain clients audit loss log"),
    (
        "Access and settings",
        "config acl user quota policy apply export certificates",
    ),
    (
        "Running a cluster",
        "cluster container broker controller partition roll ready features metadata mirror store",
    ),
    ("Measuring", "bench drill"),
    ("Reference", "keys completion"),
];

const FOOTER: &str = "Run `millrace COMMAND --help` for its options and examples.
--bootstrap, --command-config, --controllers and --profile may also precede the command.";

/// The IDs of the connection options.
const CONNECTION_OPTIONS: [&str; 4] = ["bootstrap", "command_config", "controllers", "profile"];
/// After all options of a command, and before `--help`.
const CONNECTION_ORDER: usize = 900;

/// Command lines without the program. Each is shown in the help of its command, and the first also in that of its parent.
pub const EXAMPLES: &str = include_str!("examples.txt");

/// Returns the parser with its help arranged.
pub fn arrange(parser: Command) -> Command {
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\nCommands:\n{}\nOptions:\n{{options}}{{after-help}}",
        command_list(&parser)
    );
    parser
        .help_template(template)
        .after_help(FOOTER)
        .mut_subcommands(|command| arrange_command(command, ""))
}

fn command_list(parser: &Command) -> String {
    let mut list = String::new();
    for (heading, names) in GROUPS {
        let _ = writeln!(list, "\n {heading}:");
        for command in names.split(' ').filter_map(|name| parser.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(list, "  {:<13} {about}", command.get_name());
        }
    }
    list
}

fn arrange_command(mut command: Command, parent: &str) -> Command {
    let path = format!("{parent}{} ", command.get_name());
    if command.get_after_help().is_none()
        && let Some(examples) = examples(&command, &path)
    {
        command = command.after_help(examples);
    }
    // `up --controllers` is a number of nodes.
    let connects = command
        .get_arguments()
        .any(|option| option.get_id() == "command_config");
    let move_last = |option: Arg| match CONNECTION_OPTIONS.iter().position(|id| option.get_id() == id) {
        Some(index) if connects => option.display_order(CONNECTION_ORDER + index),
        _ => option,
    };
    command
        .mut_args(move_last)
        .mut_subcommands(|inner| arrange_command(inner, &path))
}

fn examples(command: &Command, path: &str) -> Option<String> {
    let mut lines = Vec::from_iter(
        EXAMPLES
            .lines()
            .filter(|line| format!("{line} ").starts_with(path)),
    );
    if command.is_subcommand_required_set() {
        lines.dedup_by_key(|line| line.split(' ').nth(1));
    }
    if lines.is_empty() {
        return None;
    }
    let mut text = "Examples:".to_owned();
    for line in lines {
        let _ = write!(text, "\n  millrace {line}");
    }
    Some(text)
}
