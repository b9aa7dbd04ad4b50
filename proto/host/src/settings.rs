//! What the machine tells a process at its start: a configuration file and the environment.
//!
//! Must not: interpret either.

use std::io::{self, Read};
use std::path::Path;

use crate::text::decode_text;

/// Largest configuration file that is read: far above any real one, far below what would hurt.
pub const MAX_CONFIG_FILE_BYTES: u64 = 16 * 1024 * 1024;

/// The text of a configuration file.
///
/// # Errors
/// The operating system's error; `InvalidData` if it is larger than [`MAX_CONFIG_FILE_BYTES`] or no text.
pub fn read_config_file(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path)?
        .take(MAX_CONFIG_FILE_BYTES + 1)
        .read_to_end(&mut bytes)?;
    if MAX_CONFIG_FILE_BYTES < read as u64 {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the configuration file is larger than 16 MiB",
        ));
    }
    decode_text(&bytes)
}

/// The value of a variable. Service managers hand on what is not filled in as an empty text: that is none.
pub fn env_var(name: impl AsRef<std::ffi::OsStr>) -> Option<String> {
    Some(lossy_string(&std::env::var_os(name)?)).filter(|value| !value.trim().is_empty())
}

/// The environment variables, sorted by name.
pub fn env_vars() -> Vec<(String, String)> {
    let mut pairs: Vec<_> = std::env::vars_os()
        .map(|(name, value)| (lossy_string(&name), lossy_string(&value)))
        .collect();
    pairs.sort();
    pairs
}

/// What is no text becomes one that no number and no name is: a setting must not be passed over because of it.
fn lossy_string(value: &std::ffi::OsStr) -> String {
    value.to_string_lossy().into_owned()
}
