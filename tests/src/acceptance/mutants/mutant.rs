//! What a planted fault is: its name, and the judge that must notice it.

use anyhow::Result;

use crate::cluster::{Cluster, Role};

/// A fault, and the judge that must notice it.
pub struct Mutant {
    /// What is planted.
    pub name: &'static str,
    /// Who must notice.
    pub checker: Checker,
}

/// What notices a fault.
pub enum Checker {
    /// The simulator, in one of the first seeds.
    Seeds {
        /// From seed 1 on, at most so many are run.
        max_seeds: u64,
        /// What is held fixed, in words of `cargo sim`.
        options: &'static str,
        /// The invariant that is broken, by the beginning of its name.
        invariant: &'static str,
    },
    /// A test, by program and full name.
    Test {
        /// Its package.
        package: &'static str,
        /// The program that it is in.
        program: &'static str,
        /// Its name.
        test: &'static str,
        /// What it says when it fails.
        message: &'static str,
    },
    /// A case on one controller and brokers, as processes with real disks and sockets.
    Scenario {
        /// What it is a row of.
        suite: &'static str,
        /// The fault is in nodes of these roles.
        roles: &'static [Role],
        /// How many brokers.
        brokers: u32,
        /// The case.
        scenario: fn(&mut Cluster) -> Result<String>,
        /// What it says when it fails.
        message: &'static str,
    },
}

impl Checker {
    /// In a few words.
    pub fn description(&self) -> String {
        match self {
            Self::Seeds { invariant, .. } => format!("core sim: {invariant}"),
            Self::Test { package, test, .. } => {
                let name = test.rsplit("::").next().unwrap_or(test).replace('_', " ");
                format!("test of {package}: {name}")
            }
            Self::Scenario { .. } => "processes".to_owned(),
        }
    }

    /// How a person runs it.
    pub fn command(&self, mutant: &str) -> String {
        match self {
            Self::Seeds {
                max_seeds, options, ..
            } => {
                let options = format!(" {options}");
                format!(
                    "cargo run --release -p sim --example sim --features mutants -- 1 --seeds {max_seeds} --mutant {mutant}{}",
                    options.trim_end()
                )
            }
            Self::Test {
                package,
                program,
                test,
                ..
            } => format!(
                "MILLRACE_MUTANT={mutant} cargo test -p {package} --features mutants --test {program} -- {test}"
            ),
            Self::Scenario { suite, .. } => format!("cargo show {suite} --only 'mutant {mutant}'"),
        }
    }

    /// What it takes.
    pub fn needs(&self) -> String {
        match self {
            Self::Seeds { max_seeds, .. } => format!("up to {max_seeds} seeds"),
            Self::Test { .. } => "seconds".to_owned(),
            Self::Scenario { .. } => "a minute".to_owned(),
        }
    }
}
