//! Resolves `cordoned.log.dirs` to log directories (R3.83).

use std::path::{Path, PathBuf};

use metadata::reassignment_keys::{ALL, CORDONED_LOG_DIRS};

use crate::error::{ConfigError, ConfigErrorKind};

/// Returns the indexes in `log_dirs` of the directories that `text` names.
///
/// # Errors
/// `text` names a directory that is not in `log_dirs`.
pub fn cordoned_indexes(text: &str, log_dirs: &[PathBuf]) -> Result<Vec<usize>, ConfigError> {
    if text.trim() == ALL {
        return Ok((0..log_dirs.len()).collect());
    }
    let index_of = |name: &str| {
        log_dirs
            .iter()
            .position(|dir| dir == Path::new(name))
            .ok_or_else(|| {
                let dirs: Vec<String> = log_dirs.iter().map(|dir| dir.display().to_string()).collect();
                let allowed = format!(
                    "must be * alone, or directories from log.dirs, which is {}",
                    dirs.join(",")
                );
                ConfigError::new(
                    CORDONED_LOG_DIRS,
                    Some(text),
                    ConfigErrorKind::OutOfRange,
                    allowed,
                )
            })
    };
    text.split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .map(index_of)
        .collect()
}
