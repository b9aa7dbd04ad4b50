//! Runs a checker without its mutant, when it must pass, and with it, when it must fail for the named reason.
#![cfg(feature = "nightly")]

use std::ops::RangeInclusive;
use std::process::{Command, Output};

use anyhow::{Context, Result, bail, ensure};
use harness::binaries::{mutants, workspace};
use harness::cluster::{Cluster, Role};

use super::mutant::{Checker, FEATURES, Mutant};

/// Describes how a mutant was caught.
///
/// # Errors
/// The mutant was not caught, was caught for another reason, or the checker fails without it.
pub fn check_caught(mutant: &Mutant) -> Result<String> {
    let name = mutant.name;
    match &mutant.checker {
        Checker::Seeds {
            max_seeds,
            options,
            invariant,
        } => run_seeds(name, (*max_seeds, options), invariant),
        Checker::Test {
            package,
            program,
            test,
            message,
        } => run_test(name, &format!("{package}-{program}"), test, message),
        Checker::Scenario {
            roles,
            brokers,
            scenario: case,
            message,
            ..
        } => run_scenario(name, (roles, *brokers), *case, message),
    }
    .with_context(|| {
        format!(
            "{}: {}",
            mutant.checker.description(),
            mutant.checker.command(name)
        )
    })
}

fn program(name: &str) -> Result<Command> {
    let mut command = Command::new(mutants()?.join(name));
    command.current_dir(workspace()).env_remove("MILLRACE_MUTANT");
    Ok(command)
}

fn text(output: &Output) -> String {
    let all = [output.stdout.as_slice(), &output.stderr].concat();
    String::from_utf8_lossy(&all).into_owned()
}

/// Any change to the product reorders a seed's events, and another invariant may then notice the mutant first. The search
/// goes on past such a seed, because the named invariant must catch the mutant itself.
fn run_seeds(name: &str, (max_seeds, options): (u64, &str), invariant: &str) -> Result<String> {
    let mut other_violations = Vec::new();
    let mut first = 1;
    while let Some((seed, violation)) = first_violation(name, first..=max_seeds, options)? {
        if violation.starts_with(invariant) {
            let without = simulator(seed, options)?.output()?;
            ensure!(
                without.status.success(),
                "seed {seed} does not hold without the fault: {}",
                text(&without)
            );
            return Ok(format!("seed {seed}: {}", short(&violation)));
        }
        other_violations.push(format!(
            "\nseed {seed} breaks something else: {}",
            short(&violation)
        ));
        first = seed + 1;
    }
    bail!("not caught in {max_seeds} seeds{}", other_violations.concat())
}

fn simulator(seed: u64, options: &str) -> Result<Command> {
    let mut command = program("sim")?;
    command.arg(seed.to_string()).arg("--brief");
    command.args(FEATURES.split_whitespace());
    command.args(options.split_whitespace());
    Ok(command)
}

/// Returns the first of `seeds` that fails with the mutant, and its violation.
fn first_violation(name: &str, seeds: RangeInclusive<u64>, options: &str) -> Result<Option<(u64, String)>> {
    if seeds.is_empty() {
        return Ok(None);
    }
    let mut command = simulator(*seeds.start(), options)?;
    let count = seeds.count().to_string();
    command.args(["--seeds", &count, "--fail-fast", "--mutant", name]);
    let search = command.output()?;
    let output = text(&search);
    let line = output
        .lines()
        .find_map(|line| line.strip_prefix("seed ")?.split_once(" BROKEN: "));
    let Some((seed, violation)) = line else {
        ensure!(search.status.success(), "the search failed: {output}");
        return Ok(None);
    };
    Ok(Some((seed.parse()?, violation.to_owned())))
}

fn run_test(name: &str, file: &str, test: &str, message: &str) -> Result<String> {
    let run = |command: &mut Command| command.args([test, "--exact", "--test-threads=1"]).output();
    let without = run(&mut program(file)?)?;
    let output = text(&without);
    ensure!(
        without.status.success() && output.contains("1 passed"),
        "it does not hold without the fault: {output}"
    );
    let with = run(program(file)?.env("MILLRACE_MUTANT", name))?;
    let output = text(&with);
    ensure!(!with.status.success(), "not caught: {output}");
    let line = output.lines().find(|line| line.contains(message));
    Ok(short(line.with_context(|| {
        format!("it fails for another reason: {output}")
    })?))
}

fn run_scenario(
    name: &str,
    (roles, brokers): (&[Role], u32),
    case: fn(&mut Cluster) -> Result<String>,
    message: &str,
) -> Result<String> {
    let start = |mutated: &[Role]| {
        let mut builder = Cluster::builder().brokers(brokers).binaries(mutants()?);
        for role in mutated {
            builder = builder.environment(*role, "MILLRACE_MUTANT", name);
        }
        // A cluster that fails to start does not count as a catch.
        let mut cluster = builder.start().context("the cluster did not start")?;
        cluster.expect_in_logs("");
        Ok::<_, anyhow::Error>(cluster)
    };
    case(&mut start(&[])?).context("it does not hold without the fault")?;
    match case(&mut start(roles)?) {
        Ok(summary) => bail!("not caught: {summary}"),
        Err(error) => {
            let output = format!("{error:#}");
            let line = output.lines().find(|line| line.contains(message));
            Ok(short(line.with_context(|| {
                format!("it fails for another reason: {output}")
            })?))
        }
    }
}

fn short(line: &str) -> String {
    line.trim().chars().take(160).collect()
}
