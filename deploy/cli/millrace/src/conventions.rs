//! Tests of the rules that all commands follow.

use clap::Command;

use crate::args::Cli;
use crate::leading_options::move_behind_subcommand;

/// A command whose last word is one of these changes nothing, apart from temporary objects of its own.
const READING_VERBS: &str = "audit blame check clients compare completion describe diff dump explain export floor get keys list log plan \
    ready reassignments show sink status truncated verify";

/// These run nodes or clients, and make no single change that could be previewed.
const PROCESSES: [&str; 5] = ["up", "container", "kubernetes", "console", "consume"];

/// Each standard verb with the words that mean the same.
const SYNONYMS: [(&str, &[&str]); 4] = [
    ("create", &["add", "register", "new"]),
    ("describe", &["show", "get", "status"]),
    ("alter", &["update", "edit", "modify"]),
    ("delete", &["remove", "drop"]),
];

/// Returns every runnable command below `parent`, with its words.
fn commands(parent: &Command) -> Vec<(Vec<&str>, &Command)> {
    let mut found = Vec::new();
    for command in parent.get_subcommands() {
        if !command.is_subcommand_required_set() {
            found.push((vec![command.get_name()], command));
        }
        for (mut words, inner) in commands(command) {
            words.insert(0, command.get_name());
            found.push((words, inner));
        }
    }
    found
}

fn has_option(command: &Command, name: &str) -> bool {
    command
        .get_arguments()
        .any(|option| option.get_long() == Some(name))
}

fn usage_error(line: &str) -> String {
    let words = move_behind_subcommand(&Cli::parser(), line.split(' ').map(Into::into));
    Cli::parser().try_get_matches_from(words).unwrap_err().to_string()
}

#[test]
fn every_command_only_reads_or_has_a_dry_run() {
    for (words, command) in commands(&Cli::parser()) {
        let only_reads = READING_VERBS.split(' ').any(|verb| verb == command.get_name());
        assert!(
            PROCESSES.contains(&words[0]) || only_reads != has_option(command, "dry-run"),
            "{words:?}"
        );
    }
}

#[test]
fn dry_run_cannot_be_combined_with_execute() {
    for (words, command) in commands(&Cli::parser()) {
        if has_option(command, "execute") {
            let error = usage_error(&format!("millrace {} --dry-run --execute", words.join(" ")));
            assert!(error.contains("cannot be used with"), "{words:?}: {error}");
        }
    }
}

#[test]
fn every_action_answers_to_its_standard_verb() {
    for (words, command) in commands(&Cli::parser()) {
        for (verb, synonyms) in SYNONYMS {
            // A controller joins and leaves the voters, which neither creates nor deletes it.
            if let [noun, name] = words[..]
                && noun != "controller"
                && synonyms.contains(&name)
            {
                assert!(
                    command.get_visible_aliases().any(|alias| alias == verb),
                    "{words:?}"
                );
            }
        }
    }
}

#[test]
fn commands_that_run_nodes_take_no_profile() {
    for (words, command) in commands(&Cli::parser()) {
        let is_client = !["up", "container", "kubernetes", "profile"].contains(&words[0]);
        assert_eq!(
            has_option(command, "profile"),
            is_client && has_option(command, "command-config"),
            "{words:?}"
        );
    }
}

#[test]
fn misspelt_commands_and_options_get_a_suggestion() {
    assert!(usage_error("millrace -b a:1 topc list").contains("'topic'"));
    assert!(usage_error("millrace topic create t --partitons 3").contains("'--partitions'"));
}

proptest::proptest! {
    #[test]
    fn a_connection_option_may_stand_anywhere_before_the_operands(
        option in "(-b|-b |-F |--profile |--bootstrap=)(topic|a:1)",
        position in 1..5_usize,
    ) {
        let mut line = vec!["millrace", "--json", "topic", "delete", "--", "-b"];
        line.insert(position, &option);
        let moved = move_behind_subcommand(&Cli::parser(), line.join(" ").split(' ').map(Into::into));
        assert_eq!(moved.join(std::ffi::OsStr::new(" ")), *format!("millrace --json topic delete {option} -- -b"));
    }
}
