//! What a person or a script reads: answers on standard output, complaints and progress on standard error.
//!
//! Nobody may take an answer: its reader has gone away (`millrace keys | head -1`), or its disk is full. What cannot be
//! written is dropped, and remembered: whoever has more to do asks [`check_stdout`] whether anybody still listens, and so
//! does the end of every command. A command that others depend on waits for no reader either, see [`set_non_blocking`].

mod escape;
pub mod interrupt;
pub mod origin;
pub mod progress;
pub mod table;
pub mod times;

use std::io::{self, ErrorKind, IsTerminal as _, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::Serialize;

use crate::error::CliError;

pub use escape::{escape_control, shell_quote};

/// How an answer is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// For people.
    Text,
    /// One JSON document.
    Json,
}

/// Why standard output takes nothing any more.
static STDOUT_ERROR: OnceLock<io::Error> = OnceLock::new();

/// Whether this command goes on, whoever reads what it says.
static NON_BLOCKING: AtomicBool = AtomicBool::new(false);

/// From now on nothing that is said waits for a reader: one that sleeps must not keep the nodes of a cluster from being
/// watched and stopped. Whoever calls this lets [`settle`] be the last thing.
pub fn set_non_blocking() {
    NON_BLOCKING.store(true, Ordering::Relaxed);
}

/// Lets out what was said and not waited for.
pub fn flush() {
    if NON_BLOCKING.load(Ordering::Relaxed) {
        observe::stdout().drain();
        observe::stderr().drain();
    }
}

/// A line of the answer.
pub fn print(line: &str) {
    if NON_BLOCKING.load(Ordering::Relaxed) {
        return observe::stdout().write_line(format!("{line}\n").as_bytes());
    }
    let _ = writeln!(TrackedStdout, "{line}");
}

/// A line about what goes on or what is wrong.
pub fn eprint(line: &str) {
    if NON_BLOCKING.load(Ordering::Relaxed) {
        return observe::stderr().write_line(format!("{line}\n").as_bytes());
    }
    let _ = writeln!(io::stderr(), "{line}");
}

/// The answer as one JSON document.
pub fn print_json(value: &impl Serialize) {
    let text =
        serde_json::to_string_pretty(value).expect("the output contains only strings, numbers and lists");
    print(&text);
}

/// An empty screen, where there is a screen; a line between two answers elsewhere.
pub fn clear_screen() {
    if io::stdout().is_terminal() {
        let _ = write!(TrackedStdout, "\x1b[2J\x1b[H");
    } else {
        print("---");
    }
}

/// Whether everything that was said until now was taken.
///
/// # Errors
/// [`CliError::StdoutClosed`] where the reader has gone away, else with what is wrong with standard output.
pub fn check_stdout() -> Result<(), CliError> {
    match STDOUT_ERROR.get() {
        None => Ok(()),
        Some(error) if error.kind() == ErrorKind::BrokenPipe => Err(CliError::StdoutClosed),
        Some(error) => Err(CliError::io("standard output", error)),
    }
}

/// Standard output, for answers that are more than lines. What it cannot take is remembered for [`check_stdout`].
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
            // The first one says why.
            let _ = STDOUT_ERROR.set(error);
            Err(copy)
        }
        result => result,
    }
}
