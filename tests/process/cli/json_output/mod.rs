//! Every command prints valid JSON with `--json`, whether it succeeds or fails. `commands.txt` has the command lines.
#![cfg(feature = "ci")]

mod sandbox;

use std::collections::BTreeSet;
use std::process::Output;

use anyhow::{Context, Result, ensure};
use harness::process::Process;
use harness::{TIMEOUT, wait};
use serde_json::Value;

use self::sandbox::Sandbox;

/// The sandbox itself runs `up`. The others wait for the rest of their pod.
const NOT_LISTED: [&str; 3] = ["up", "kubernetes leave", "kubernetes stay"];

#[test]
fn every_command_prints_json_on_success_and_on_failure() -> Result<()> {
    let sandbox = Sandbox::start()?;
    let mut commands = commands_under(&sandbox, "")?;
    // The top-level help does not list these.
    commands.extend(commands_under(&sandbox, "kubernetes")?);
    ensure!(commands.len() > 90, "{commands:?}");
    for command in &commands {
        let output = sandbox
            .command(&format!("{command} --no-such-option"))?
            .output()?;
        ensure!(output.status.code() == Some(2), "{command}: {output:?}");
        check_json(&output).with_context(|| command.clone())?;
    }

    let mut unlisted: BTreeSet<&str> = commands.iter().map(String::as_str).collect();
    let mut failures = Vec::new();
    let lines = include_str!("commands.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match run_line(&sandbox, line) {
            Ok(arguments) => {
                let is_run = |command: &&String| format!("{arguments} ").starts_with(&format!("{command} "));
                let command = commands.iter().filter(is_run).max_by_key(|command| command.len());
                unlisted.remove(command.context(line)?.as_str());
            }
            Err(error) => failures.push(format!("{line}: {error:#}")),
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    assert_eq!(unlisted, NOT_LISTED.into());
    Ok(())
}

/// Returns every command that `--help` shows at or below `path`.
fn commands_under(sandbox: &Sandbox, path: &str) -> Result<Vec<String>> {
    let help = String::from_utf8(sandbox.command(&format!("{path} -h"))?.output()?.stdout)?;
    let first_usage = help.lines().find(|line| line.starts_with("Usage:"));
    let mut commands = Vec::new();
    if !first_usage
        .context("the help has no usage")?
        .contains("<COMMAND>")
    {
        commands.push(path.to_owned());
    }
    let section = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let entries = section.take_while(|line| line.is_empty() || line.starts_with(' '));
    for line in entries.filter(|line| line.starts_with("  ")) {
        let name = line.split_whitespace().next().context("a command has no name")?;
        if name != "help" {
            commands.extend(commands_under(sandbox, format!("{path} {name}").trim())?);
        }
    }
    Ok(commands)
}

/// Runs one line of `commands.txt`, and returns its arguments.
fn run_line<'a>(sandbox: &Sandbox, line: &'a str) -> Result<&'a str> {
    if let Some(arguments) = line.strip_prefix("serves ") {
        let log = sandbox.dir().join("serves.log");
        let _process = Process::start(sandbox.command(arguments)?, &log)?;
        wait::until("a line of JSON", TIMEOUT, || {
            Ok(serde_json::from_slice::<Value>(&std::fs::read(&log)?)?)
        })?;
        return Ok(arguments);
    }
    let repeated = line.strip_prefix("eventually ");
    let (code, arguments) = repeated.unwrap_or(line).split_once(' ').context("no exit code")?;
    let code: i32 = code.parse()?;
    check_unreadable_client_config(sandbox, arguments)?;
    let attempt = || {
        let output = sandbox.command(arguments)?.output()?;
        let json = check_json(&output);
        ensure!(json.is_err() || output.status.code() == Some(code), "{output:?}");
        Ok(json)
    };
    match repeated {
        Some(_) => wait::until(line, TIMEOUT, attempt)??,
        None => attempt()??,
    }
    Ok(arguments)
}

/// Makes a command that connects to a cluster fail after it has parsed its arguments.
fn check_unreadable_client_config(sandbox: &Sandbox, arguments: &str) -> Result<()> {
    let output = sandbox
        .command(&format!("{arguments} --command-config missing.properties"))?
        .output()?;
    ensure!(!output.status.success(), "{output:?}");
    check_json(&output)
}

/// Standard output has only JSON, and nothing only after an error, which ends standard error.
fn check_json(output: &Output) -> Result<()> {
    let documents = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let documents: Vec<Value> = documents
        .collect::<Result<_, _>>()
        .with_context(|| format!("{output:?}"))?;
    // Exit code 3 is a result, not an error.
    if matches!(output.status.code(), Some(0 | 3)) {
        ensure!(!documents.is_empty(), "{output:?}");
        return Ok(());
    }
    let stderr = format!("\n{}", String::from_utf8_lossy(&output.stderr));
    let start = stderr.rfind("\n{").with_context(|| format!("{output:?}"))?;
    let error: Value = serde_json::from_str(&stderr[start..]).with_context(|| format!("{output:?}"))?;
    ensure!(error["error"].is_string(), "{output:?}");
    Ok(())
}
