//! Adds this invocation's connection options to the commands that it advises, so that they reach the same cluster when pasted.

use std::sync::OnceLock;

use findings::{Finding, Step};

const PROGRAM: &str = "millrace ";

/// Returns the options that a command line lacks, given its words after the program's name.
type MissingOptions = Box<dyn Fn(&[&str]) -> Vec<String> + Send + Sync>;

static MISSING_OPTIONS: OnceLock<MissingOptions> = OnceLock::new();

/// Sets the source of the options. Only the parser of the command line knows which command accepts which.
pub fn set_options(missing: MissingOptions) {
    // A process parses its command line once.
    let _ = MISSING_OPTIONS.set(missing);
}

/// Completes each `millrace` command that a text has between backticks.
pub fn complete(text: &str) -> String {
    match MISSING_OPTIONS.get() {
        Some(missing) => complete_with(text, missing),
        None => text.to_owned(),
    }
}

/// Completes one command that stands alone.
pub fn complete_command(command: &str) -> String {
    complete(&format!("`{command}`")).trim_matches('`').to_owned()
}

/// Completes the commands in the steps of findings.
pub fn complete_steps(findings: &mut [Finding]) {
    for step in findings.iter_mut().flat_map(|finding| &mut finding.next) {
        *step = Step::new(step.cost, complete(&step.text));
    }
}

fn complete_with(text: &str, missing: impl Fn(&[&str]) -> Vec<String>) -> String {
    let complete = |(index, part): (usize, &str)| {
        let is_quoted = index % 2 == 1;
        if !is_quoted || !part.starts_with(PROGRAM) {
            return part.to_owned();
        }
        let arguments = &part[PROGRAM.len()..];
        // Whatever follows `--` is an operand.
        let (options, operands) = arguments.split_at(arguments.find(" -- ").unwrap_or(arguments.len()));
        let added = missing(&Vec::from_iter(options.split(' ')));
        let added = String::from_iter(added.iter().map(|option| format!(" {option}")));
        format!("{PROGRAM}{options}{added}{operands}")
    };
    Vec::from_iter(text.split('`').enumerate().map(complete)).join("`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_added_to_each_command_before_its_operands() {
        let text =
            "run `millrace status`, `df -i` or `millrace explain topic -- -t`; millrace is `--execute`";
        assert_eq!(
            complete_with(text, |_| vec!["--profile p".to_owned()]),
            "run `millrace status --profile p`, `df -i` or `millrace explain topic --profile p -- -t`; millrace is `--execute`"
        );
    }
}
