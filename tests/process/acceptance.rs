//! The program behind `cargo acceptance`.

#[path = "main.rs"]
mod subjects;

// The subjects import from each other as if they were at the root.
use subjects::*;

fn main() -> std::process::ExitCode {
    suites::run()
}
