//! Runs one of Apache Kafka's tools against Millrace and against Apache Kafka, and compares what it prints.

use std::fmt::Debug;

use anyhow::{Context, Result, ensure};

use super::kafka;
use crate::cluster::Cluster;

/// Arguments, and a text that Apache Kafka's output must contain. It shows that the command did what it is here for.
pub type ToolCommand = (&'static str, &'static str);

/// Runs the commands in order, and fails if any prints something else for Millrace.
pub fn compare(both: &[Cluster; 2], tool: &str, commands: &[ToolCommand]) -> Result<String> {
    let output = |cluster: &Cluster, arguments: &str| tool_output(cluster, tool, arguments);
    let has_part = |lines: &[String], part: &&str| lines.iter().any(|line| line.contains(part));
    Ok(compare_with(both, commands, output, has_part)? + ", but for addresses and generated member ids")
}

/// Like `compare`, with the lines that `output` returns. `is_meaningful` checks Apache Kafka's lines against the value beside the
/// arguments.
pub fn compare_with<T: Debug>(
    [ours, theirs]: &[Cluster; 2],
    commands: &[(&str, T)],
    output: impl Fn(&Cluster, &str) -> Result<Vec<String>> + Sync,
    is_meaningful: impl Fn(&[String], &T) -> bool,
) -> Result<String> {
    let (mut failures, mut line_count) = (Vec::new(), 0);
    for (arguments, expected) in commands {
        let (ours, theirs) = std::thread::scope(|scope| {
            let ours = scope.spawn(|| output(ours, arguments));
            let theirs = output(theirs, arguments);
            anyhow::Ok((ours.join().ok().context("the tool's thread panicked")??, theirs?))
        })?;
        line_count += theirs.len() - 1;
        if ours != theirs {
            let (theirs_only, ours_only) = (lines_not_in(&theirs, &ours), lines_not_in(&ours, &theirs));
            failures.push(format!(
                "{arguments}\n  only Apache Kafka:{theirs_only}\n  only Millrace:{ours_only}"
            ));
        } else if !is_meaningful(&theirs, expected) {
            failures.push(format!(
                "{arguments}\n  both print the same, but not {expected:?}: {theirs:?}"
            ));
        }
    }
    ensure!(
        failures.is_empty(),
        "{} of {} commands fail\n{}",
        failures.len(),
        commands.len(),
        failures.join("\n")
    );
    Ok(format!(
        "{} commands print the same {line_count} lines",
        commands.len()
    ))
}

/// Returns the lines that `other` has less often, each on an indented line.
fn lines_not_in(lines: &[String], other: &[String]) -> String {
    let count = |lines: &[String], line: &String| lines.iter().filter(|other| *other == line).count();
    let surplus = lines
        .iter()
        .filter(|line| count(other, line) < count(lines, line));
    surplus.flat_map(|line| ["\n    ", line.as_str()]).collect()
}

/// Returns a tool's exit status and its normalized lines. They are sorted, because rows come in hash table order.
pub fn tool_output(cluster: &Cluster, tool: &str, arguments: &str) -> Result<Vec<String>> {
    let bootstrap = cluster.bootstrap();
    let mut command = kafka::tool(tool)?;
    command
        .current_dir(cluster.dir())
        .args(["--bootstrap-server", &bootstrap]);
    let output = command.args(arguments.split(' ')).output()?;
    let text = String::from_utf8([output.stdout, output.stderr].join(&b'\n'))?.replace(&bootstrap, "BROKER");
    // Stack frames start with a tab.
    let lines = text
        .lines()
        .filter(|line| !line.trim().is_empty() && !line.starts_with('\t'));
    let mut lines: Vec<String> = lines.map(normalize).collect();
    lines.sort();
    lines.insert(0, output.status.to_string());
    Ok(lines)
}

/// Removes the padding of columns, and masks the random ids of classic members.
fn normalize(line: &str) -> String {
    // In a classic group the id starts with the client id. In a consumer group it is a bare UUID.
    let is_generated = |word: &&str| word.starts_with("tests-") || word.parse::<ids::Uuid>().is_ok();
    let words = line.split_whitespace();
    let words = words.map(|word| if is_generated(&word) { "*" } else { word });
    words.collect::<Vec<_>>().join(" ")
}
