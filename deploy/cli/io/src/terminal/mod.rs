//! Terminal output: results on standard output, and errors and progress on standard error.
//!
//! Writing a result can fail because the reader has exited (`millrace keys | head -1`) or the disk is full. The output
//! is then dropped and the error is remembered. Long-running commands call [`check_stdout`] to detect this, and so does
//! the end of every command. A command that other processes depend on never blocks on its reader, see
//! [`set_non_blocking`].

pub mod interrupt;
pub mod progress;
pub mod table;

use std::io::{self, ErrorKind, IsTerminal as _, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;
use text::escape::escape_json;

use crate::error::CliError;

pub use text::escape::escape_control;
pub use text::shell::{shell_operand, shell_option, shell_path, shell_quote};
pub use text::{list, times};

/// The output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// Human-readable text.
    Text,
    /// One JSON document.
    Json,
}

/// The first error from writing to standard output.
static STDOUT_ERROR: OnceLock<io::Error> = OnceLock::new();

/// True if output must never block.
static NON_BLOCKING: AtomicBool = AtomicBool::new(false);

/// Makes all further output non-blocking, so that a stalled reader cannot keep a cluster's nodes from being supervised
/// and stopped. The caller must call [`flush`] before exiting.
pub fn set_non_blocking() {
    NON_BLOCKING.store(true, Ordering::Relaxed);
}

/// Writes out the output that was queued in non-blocking mode.
pub fn flush() {
    if NON_BLOCKING.load(Ordering::Relaxed) {
        observe::stdout().drain();
        observe::stderr().drain();
    }
}

/// Prints a line to standard output, with its control characters escaped.
pub fn print(line: &str) {
    print_verbatim(&escape_control(line));
}

/// Prints each line as [`print()`] does.
pub fn print_lines(lines: impl IntoIterator<Item = impl AsRef<str>>) {
    for line in lines {
        print(line.as_ref());
    }
}

/// Prints a document that has its own way of escaping, and may have several lines.
pub fn print_verbatim(line: &str) {
    if NON_BLOCKING.load(Ordering::Relaxed) {
        return observe::stdout().write_line(format!("{line}\n").as_bytes());
    }
    let _ = writeln!(TrackedStdout, "{line}");
}

/// Prints a progress or error line to standard error, with its control characters escaped.
pub fn eprint(line: &str) {
    eprint_verbatim(&escape_control(line));
}

/// Prints an error to standard error as one line of JSON.
pub fn eprint_json(value: &serde_json::Value) {
    eprint_verbatim(&escape_json(&value.to_string()));
}

fn eprint_verbatim(line: &str) {
    if NON_BLOCKING.load(Ordering::Relaxed) {
        return observe::stderr().write_line(format!("{line}\n").as_bytes());
    }
    let _ = writeln!(io::stderr(), "{line}");
}

/// Prints a value as one JSON document.
pub fn print_json(value: &impl Serialize) {
    let text = serde_json::to_string_pretty(value)
        .expect("the output must serialize to JSON, because it contains only strings, numbers and lists");
    print_verbatim(&escape_json(&text));
}

/// Prints a value as one line of JSON, for commands that print a stream of them.
pub fn print_json_line(value: &serde_json::Value) {
    print_verbatim(&escape_json(&value.to_string()));
}

/// Prints a result as JSON, or as these lines of text.
pub fn print_result(style: Style, json: &impl Serialize, lines: impl IntoIterator<Item = impl AsRef<str>>) {
    match style {
        Style::Json => print_json(json),
        Style::Text => print_lines(lines),
    }
}

/// Prints the result of a dry run that has nothing to report but its action, such as `delete user ann`.
pub fn print_dry_run(action: &str, style: Style) {
    match style {
        Style::Json => print_json(&serde_json::json!({ "dry_run": true, "would": action })),
        Style::Text => print(&format!("would {action}")),
    }
}

/// Clears the screen on a terminal, or prints a separator line otherwise.
pub fn clear_screen() {
    if io::stdout().is_terminal() {
        let _ = write!(TrackedStdout, "\x1b[2J\x1b[H");
    } else {
        print("---");
    }
}

/// Checks that all output so far was written.
///
/// # Errors
/// Returns [`CliError::StdoutClosed`] if the reader has exited, or the I/O error otherwise.
pub fn check_stdout() -> Result<(), CliError> {
    match STDOUT_ERROR.get() {
        None => Ok(()),
        Some(error) if error.kind() == ErrorKind::BrokenPipe => Err(CliError::StdoutClosed),
        Some(error) => Err(CliError::io("standard output", error)),
    }
}

/// A writer for standard output that records errors for [`check_stdout`].
#[derive(Debug, Clone, Copy)]
pub struct TrackedStdout;

impl Write for TrackedStdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        record_error(io::stdout().write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        record_error(io::stdout().flush())
    }
}

fn record_error<T>(result: io::Result<T>) -> io::Result<T> {
    match result {
        Err(error) if error.kind() != ErrorKind::Interrupted => {
            let copy = io::Error::from(error.kind());
            // Keep only the first error, which is the cause.
            let _ = STDOUT_ERROR.set(error);
            Err(copy)
        }
        result => result,
    }
}
