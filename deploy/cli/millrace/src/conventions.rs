//! Tests of the rules that all commands follow.

use clap::Command;

use crate::args::{Cli, match_line};
use crate::help::{EXAMPLES, GROUPS};
use crate::leading_options::move_behind_subcommand;

/// A command whose last word is one of these changes nothing, apart from temporary objects of its own.
const READING_VERBS: &str = "analyze audit blame check clients compare completion describe diff dump explain export floor get history keys \
    list log plan ready reassignments search show sink status traffic truncated verify";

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

/// Splits a line as a shell does, up to a redirection or a comment.
fn shell_words(line: &str) -> Vec<std::ffi::OsString> {
    let mut words = vec!["millrace"];
    for (index, part) in line.split('\'').enumerate() {
        match index % 2 {
            0 => words.extend(part.split_whitespace()),
            _ => words.push(part),
        }
    }
    let words = words
        .into_iter()
        .take_while(|word| !["<", ">", "#"].contains(word));
    words.map(Into::into).collect()
}

#[test]
fn every_example_is_a_valid_command_line() {
    for line in EXAMPLES.lines() {
        let result = Cli::parser().try_get_matches_from(shell_words(line));
        assert!(result.is_ok(), "{line}: {}", result.unwrap_err());
    }
}

#[test]
fn the_help_has_every_public_command_in_one_group() {
    let mut listed = Vec::from_iter(GROUPS.iter().flat_map(|(_, names)| names.split(' ')));
    listed.sort_unstable();
    let parser = Cli::parser();
    let public = parser.get_subcommands().filter(|command| !command.is_hide_set());
    let mut names = Vec::from_iter(public.map(Command::get_name));
    names.sort_unstable();
    assert_eq!(listed, names);
    assert!(!usage_error("millrace --help").contains("kubernetes"));
}

#[test]
fn the_help_of_a_command_has_its_own_options_first_and_ends_with_examples() {
    let help = usage_error("millrace consume --help");
    let positions = [
        "--group <",
        "--bootstrap <",
        "--profile <",
        "Examples:\n  millrace consume orders",
    ]
    .map(|text| help.find(text));
    assert!(positions[0].is_some() && positions.is_sorted(), "{help}");
}

#[test]
fn habits_from_other_tools_work() {
    for (theirs, ours) in [
        ("topic ls -o json", "topic ls --json"),
        ("-b a:1 get topics --output=json", "topics list -b a:1 --json"),
        ("get group billing", "group describe billing"),
        ("topic consume orders -J -o -5", "consume orders --json -o -5"),
        ("topic produce orders --value json", "produce orders --value json"),
        ("cluster status --format json", "status --json"),
        ("consume orders -f json", "consume orders --json"),
        ("apply -f json", "apply -f json"),
    ] {
        let (words, _) = match_line(&Cli::parser(), &shell_words(theirs)).unwrap();
        assert_eq!(words, shell_words(ours), "{theirs}");
    }
    let version = match_line(&Cli::parser(), &shell_words("version")).unwrap_err();
    assert_eq!(version.kind(), clap::error::ErrorKind::DisplayVersion);
}

#[test]
fn other_habits_get_a_hint_and_change_nothing() {
    for (theirs, hint) in [
        ("ls", "`millrace topic list`"),
        ("delete topic orders", "`millrace topic delete NAME`"),
        ("-b a:1 -C -t orders", "`millrace consume TOPIC`"),
        ("topic list -o yaml", "--json"),
        ("topic consume orders -X a=b", "--command-config"),
        ("group seek billing --to start", "reset-offsets"),
    ] {
        let error = match_line(&Cli::parser(), &shell_words(theirs)).unwrap_err();
        assert!(
            error.to_string().contains(hint) && error.exit_code() == 2,
            "{theirs}: {error}"
        );
    }
}

proptest::proptest! {
    #[test]
    fn any_line_is_parsed_or_rejected(line in "((get|ls|topic|consume|version|-o|json|-J|-b|--|cluster|status) ){0,6}") {
        let result = match_line(&Cli::parser(), &shell_words(&line));
        assert!(result.is_ok() || !result.unwrap_err().to_string().is_empty());
    }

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
