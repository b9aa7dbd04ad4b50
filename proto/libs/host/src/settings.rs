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
    read_text_file(path, MAX_CONFIG_FILE_BYTES)
}

/// Like [`read_config_file`], with another limit on the size.
///
/// # Errors
/// As for [`read_config_file`].
pub fn read_text_file(path: &Path, max_bytes: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path)?
        .take(max_bytes + 1)
        .read_to_end(&mut bytes)?;
    if read as u64 > max_bytes {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("the file is larger than {} MiB", max_bytes >> 20),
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
