//! The definition of a mutant: its name, and the checker that must catch it.
#![cfg(feature = "nightly")]

use anyhow::Result;
use harness::cluster::{Cluster, Role};

/// The features that the seeds of every mutant draw from, so that a new one changes none of their plans.
pub const FEATURES: &str = "--features base";

/// A mutant and the checker that must catch it.
pub struct Mutant {
    pub name: &'static str,
    pub checker: Checker,
}

/// The check that catches a mutant.
pub enum Checker {
    /// The simulator, in one of the first seeds.
    Seeds {
        /// The maximum number of seeds, counted from 1.
        max_seeds: u64,
        /// Options for `cargo sim`.
        options: &'static str,
        /// The start of the violated invariant's name.
        invariant: &'static str,
    },
    /// A test, by program and full name.
    Test {
        package: &'static str,
        /// The test binary.
        program: &'static str,
        test: &'static str,
        /// Text in the failure message.
        message: &'static str,
    },
    /// A scenario on real processes: one controller and some brokers, with real disks and sockets.
    Scenario {
        /// The suite that contains the check.
        suite: &'static str,
        /// The roles that run the mutant.
        roles: &'static [Role],
        brokers: u32,
        scenario: fn(&mut Cluster) -> Result<String>,
        /// Text in the failure message.
        message: &'static str,
    },
}

impl Checker {
    /// Returns a short description.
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

    /// Returns the command that runs the checker by hand.
    pub fn command(&self, mutant: &str) -> String {
        match self {
            Self::Seeds {
                max_seeds, options, ..
            } => {
                let options = format!(" {options}");
                format!(
                    "cargo run --release -p sim --example sim --features mutants -- 1 --seeds {max_seeds} --mutant {mutant} {FEATURES}{}",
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
            Self::Scenario { suite, .. } => format!("cargo acceptance {suite} --only 'mutant {mutant}'"),
        }
    }

    /// Describes how long the checker takes.
    #[cfg(test)]
    pub fn needs(&self) -> String {
        match self {
            Self::Seeds { max_seeds, .. } => format!("up to {max_seeds} seeds"),
            Self::Test { .. } => "seconds".to_owned(),
            Self::Scenario { .. } => "a minute".to_owned(),
        }
    }
}
