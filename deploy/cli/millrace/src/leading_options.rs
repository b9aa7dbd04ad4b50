//! Accepts connection options before the subcommand. They are not global options, so that a command which does not
//! connect still rejects them.

use std::ffi::OsString;

use clap::Command;

const LONG_OPTIONS: [&str; 6] = [
    "--bootstrap",
    "--bootstrap-server",
    "--command-config",
    "--controllers",
    "--bootstrap-controller",
    "--profile",
];
const SHORT_OPTIONS: [&str; 2] = ["-b", "-F"];

/// Returns the index of the first word of a command line that is neither the program nor a leading option.
pub fn command_position(words: &[&str]) -> usize {
    let mut index = 1;
    while let Some(word) = words.get(index) {
        let name = word.split('=').next().unwrap_or_default();
        if LONG_OPTIONS.contains(word) || SHORT_OPTIONS.contains(word) {
            index += 2;
        } else if *word == "--json" || LONG_OPTIONS.contains(&name) {
            index += 1;
        } else {
            break;
        }
    }
    index.min(words.len())
}

/// Moves the connection options of a command line, which starts with the program, behind its last subcommand.
pub fn move_behind_subcommand(
    mut command: &Command,
    line: impl IntoIterator<Item = OsString>,
) -> Vec<OsString> {
    let mut rest = line.into_iter().peekable();
    let mut words = Vec::from_iter(rest.next());
    let mut options = Vec::new();
    while command.has_subcommands()
        && let Some(word) = rest.peek()
    {
        let word = word.to_string_lossy().into_owned();
        let has_value = word
            .split_once('=')
            .is_some_and(|(name, _)| LONG_OPTIONS.contains(&name))
            || SHORT_OPTIONS.iter().any(|name| word.starts_with(name));
        if LONG_OPTIONS.contains(&word.as_str()) || SHORT_OPTIONS.contains(&word.as_str()) {
            options.extend(rest.by_ref().take(2));
        } else if has_value {
            options.extend(rest.next());
        } else if let Some(subcommand) = command.find_subcommand(&word) {
            command = subcommand;
            words.extend(rest.next());
        } else if word == "--json" {
            words.extend(rest.next());
        } else {
            break;
        }
    }
    // Otherwise the line ends in help or an error, which should be about the missing or misspelt subcommand.
    if !command.is_subcommand_required_set() {
        words.extend(options);
    }
    words.extend(rest);
    words
}
