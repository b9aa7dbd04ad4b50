//! Lets command lines work that users know from `kubectl`, `rpk` and `kcat`, or says what to type instead.
//!
//! Only a line that the parser has rejected is rewritten, so no valid line changes its meaning.

use std::ffi::OsString;

use clap::Command;
use clap::error::{ContextKind, ErrorKind};

use crate::leading_options::command_position;

/// Other tools' names for our commands.
const ALIASES: [(&str, &[&str]); 14] = [
    ("list", &["ls"]),
    ("delete", &["rm"]),
    ("topic", &["topics"]),
    ("group", &["groups", "consumer-groups"]),
    ("schema", &["schemas", "registry"]),
    ("acl", &["acls"]),
    ("user", &["users"]),
    ("quota", &["quotas"]),
    ("broker", &["brokers"]),
    ("partition", &["partitions"]),
    ("transaction", &["transactions", "txn"]),
    ("mirror", &["mirrors"]),
    ("profile", &["profiles", "context"]),
    ("analyze", &["analyse"]),
];

/// The starts of command lines, each with the start that does the same here.
const SAME: [(&str, &str); 8] = [
    ("version", "--version"),
    ("topic consume", "consume"),
    ("topic produce", "produce"),
    ("topic search", "search"),
    ("cluster status", "status"),
    ("cluster health", "status"),
    ("cluster info", "status"),
    ("cluster-info", "status"),
];

/// The starts of command lines that do something else here, or that we would have to guess at.
const COMMAND_HINTS: [(&str, &str); 18] = [
    ("ls", "`millrace topic list` or `millrace group list`"),
    ("list", "`millrace topic list` or `millrace group list`"),
    (
        "get",
        "`millrace topic list`, `millrace group list` or `millrace config get topic:NAME`",
    ),
    (
        "describe",
        "`millrace topic describe NAME` or `millrace group describe NAME`",
    ),
    ("create", "`millrace topic create NAME`; the kind comes first"),
    (
        "delete",
        "`millrace topic delete NAME` or `millrace group delete NAME`; the kind comes first",
    ),
    (
        "logs",
        "`millrace consume TOPIC` for records, or `millrace metadata log` for changes",
    ),
    (
        "top",
        "`millrace topic traffic TOPIC` or `millrace topic list --sort-by size`",
    ),
    ("cluster logdirs", "`millrace topic list --sort-by size`"),
    (
        "cluster connections",
        "`millrace topic traffic TOPIC` or `millrace clients`",
    ),
    (
        "cluster metadata",
        "`millrace status` or `millrace topic describe`",
    ),
    ("cluster config", "`millrace config get brokers`"),
    (
        "topic add-partitions",
        "`millrace topic alter NAME --partitions TOTAL`",
    ),
    ("topic alter-config", "`millrace config set topic:NAME KEY=VALUE`"),
    (
        "topic trim-prefix",
        "`millrace topic delete-records NAME --before OFFSET`",
    ),
    ("group seek", "`millrace group reset-offsets GROUP`"),
    (
        "group offset-delete",
        "`millrace group delete-offsets GROUP --topic NAME`",
    ),
    ("group lag", "`millrace group describe GROUP`"),
];

/// Options that the parser has rejected.
const OPTION_HINTS: [(&str, &str); 11] = [
    ("-L", "`millrace topic describe`"),
    ("-C", "`millrace consume TOPIC`"),
    ("-P", "`millrace produce TOPIC`"),
    ("-G", "`millrace consume TOPIC --group GROUP`"),
    (
        "-Q",
        "`millrace topic describe TOPIC`, or `millrace consume TOPIC --offset TIME`",
    ),
    (
        "-X",
        "--command-config FILE, which takes the keys of Java and of librdkafka",
    ),
    ("-o", "--json; there is no other output format"),
    ("--output", "--json; there is no other output format"),
    ("--brokers", "--bootstrap"),
    ("--context", "--profile"),
    ("--num", "--max-messages"),
];

/// Adds the aliases, which the help does not list.
pub fn with_aliases(command: Command) -> Command {
    command.mut_subcommands(|inner| {
        let known = ALIASES.iter().find(|(name, _)| *name == inner.get_name());
        let aliases = known.map_or(&[][..], |(_, aliases)| aliases);
        with_aliases(inner.aliases(aliases.iter().copied()))
    })
}

/// Returns the line in our words, if it is in another tool's. It starts with the program.
pub fn rewrite(parser: &Command, line: &[OsString]) -> Option<Vec<OsString>> {
    let given: Vec<&str> = line.iter().map(|word| word.to_str()).collect::<Option<_>>()?;
    let mut words = with_json_flag(&given);
    let start = command_position(&words);
    let rest = words.split_off(start);
    let same = SAME
        .iter()
        .find_map(|(theirs, ours)| Some((*ours, strip_command(&rest, theirs)?)));
    match (same, rest.as_slice()) {
        (Some((ours, operands)), _) => words.extend([ours].iter().chain(operands)),
        // Only commands that read are turned around.
        (None, [verb @ ("get" | "list" | "ls" | "describe"), noun, operands @ ..])
            if parser.find_subcommand(noun).is_some_and(Command::has_subcommands) =>
        {
            let has_name = operands.first().is_some_and(|word| !word.starts_with('-'));
            let describes = *verb == "describe" || (*verb == "get" && has_name);
            words.extend([*noun, if describes { "describe" } else { "list" }]);
            words.extend(operands);
        }
        (None, _) => words.extend(&rest),
    }
    if words == given {
        return None;
    }
    Some(words.into_iter().map(OsString::from).collect())
}

fn with_json_flag<'a>(mut given: &[&'a str]) -> Vec<&'a str> {
    let mut words = Vec::new();
    loop {
        given = match given {
            [] | ["--", ..] => return [&words, given].concat(),
            ["-o" | "--output" | "-f" | "--format", "json", rest @ ..]
            | [
                "-J" | "-ojson" | "-o=json" | "--output=json" | "--format=json",
                rest @ ..,
            ] => {
                words.push("--json");
                rest
            }
            [word, rest @ ..] => {
                words.push(word);
                rest
            }
        };
    }
}

/// Returns the words after a command, if they start with it.
fn strip_command<'a, 'b>(words: &'a [&'b str], command: &str) -> Option<&'a [&'b str]> {
    let names = Vec::from_iter(command.split(' '));
    let (start, rest) = words.split_at_checked(names.len())?;
    if *start == *names { Some(rest) } else { None }
}

/// Returns what to use instead of a line that the parser has rejected with this error.
pub fn hint(line: &[OsString], error: &clap::Error) -> Option<&'static str> {
    match error.kind() {
        ErrorKind::InvalidSubcommand => {
            let words = Vec::from_iter(line.iter().filter_map(|word| word.to_str()));
            let rest = &words[command_position(&words)..];
            let found = COMMAND_HINTS
                .iter()
                .find(|(theirs, _)| strip_command(rest, theirs).is_some());
            found.map(|(_, hint)| *hint)
        }
        ErrorKind::UnknownArgument => {
            let option = error.get(ContextKind::InvalidArg)?.to_string();
            OPTION_HINTS
                .iter()
                .find(|(theirs, _)| *theirs == option)
                .map(|(_, hint)| *hint)
        }
        _ => None,
    }
}
