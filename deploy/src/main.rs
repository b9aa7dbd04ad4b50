//! `millrace`, as a program.

use std::process::ExitCode;

use millrace::args::Cli;

fn main() -> ExitCode {
    millrace::run::run(&Cli::of_this_process())
}
