//! Strings that must never be logged.

use std::fmt;

/// A string that is hidden in debug output.
#[derive(Clone, PartialEq, Eq)]
#[doc(alias = "Password")]
pub struct Secret(String);

impl Secret {
    /// Wraps a secret string.
    pub fn new(text: impl Into<String>) -> Secret {
        Secret(text.into())
    }

    /// Returns the secret. The caller must not log or display it.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}
