//! Reads a process's startup inputs: the configuration file and the environment.
//!
//! This module must not interpret either.

use std::io::{self, Read};
use std::path::Path;

use crate::text::decode_text;

/// The maximum size of a configuration file: far above any real one, and far below a harmful size.
pub const MAX_CONFIG_FILE_BYTES: u64 = 16 * 1024 * 1024;

/// Reads a configuration file as text.
///
/// # Errors
/// I/O errors, or `InvalidData` if the file is larger than [`MAX_CONFIG_FILE_BYTES`] or is not text.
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

/// Returns the value of a variable. A blank value counts as unset, because service managers pass unset values as empty
/// strings.
pub fn env_var(name: impl AsRef<std::ffi::OsStr>) -> Option<String> {
    Some(lossy_string(&std::env::var_os(name)?)).filter(|value| !value.trim().is_empty())
}

/// Returns the environment variables, sorted by name.
pub fn env_vars() -> Vec<(String, String)> {
    let mut pairs: Vec<_> = std::env::vars_os()
        .map(|(name, value)| (lossy_string(&name), lossy_string(&value)))
        .collect();
    pairs.sort();
    pairs
}

/// Converts lossily, so that an invalid value fails validation later instead of being ignored.
fn lossy_string(value: &std::ffi::OsStr) -> String {
    value.to_string_lossy().into_owned()
}
