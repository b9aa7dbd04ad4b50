//! What is said of a panic.
//!
//! Must not: decide what becomes of the process.

use std::backtrace::{Backtrace, BacktraceStatus};

use crate::log_writer;

/// Says panics where the log goes. The usual way waits for whoever reads standard error, with a lock held that every other
/// panic needs.
pub fn install_panic_hook() {
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let name = thread.name().unwrap_or("<unnamed>");
        let mut message = format!("thread '{name}' {panic}\n");
        // As `RUST_BACKTRACE` says.
        let trace = Backtrace::capture();
        if trace.status() == BacktraceStatus::Captured {
            message += &format!("stack backtrace:\n{trace}");
        }
        log_writer::stderr().write_line(message.as_bytes());
        // It may be the last thing that this process does.
        log_writer::stderr().drain_briefly();
    }));
}
