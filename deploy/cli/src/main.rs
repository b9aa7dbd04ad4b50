//! The `millrace` binary.

use std::process::ExitCode;

use millrace::args::Cli;

fn main() -> ExitCode {
    millrace::run::run(&Cli::parse_from_env())
}
