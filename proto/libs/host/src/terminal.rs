//! Terminal capabilities of this process's output.

use std::env;
use std::ffi::OsStr;
use std::io::{IsTerminal, stderr};

/// Returns true if standard error is a terminal and `NO_COLOR` (no-color.org) is unset or empty.
#[must_use]
pub fn stderr_supports_color() -> bool {
    supports_color(stderr().is_terminal(), env::var_os("NO_COLOR").as_deref())
}

fn supports_color(terminal: bool, no_color: Option<&OsStr>) -> bool {
    terminal && no_color.is_none_or(OsStr::is_empty)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn color_needs_a_terminal_and_no_color_unset() {
        assert!(supports_color(true, None));
        assert!(supports_color(true, Some(OsStr::new(""))));
        assert!(!supports_color(true, Some(OsStr::new("1"))));
        assert!(!supports_color(false, None));
    }
}
