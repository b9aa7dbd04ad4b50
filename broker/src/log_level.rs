//! The process's log level, which can change at runtime. Kafka has a logger per class; this broker has one, named after
//! Kafka's root logger.
//!
//! This module must not know its callers.

use std::sync::OnceLock;

use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::{Registry, reload};

/// Kafka's name for the root logger.
pub const ROOT: &str = "root";

type Reload = reload::Handle<Targets, Registry>;

static RELOAD: OnceLock<Reload> = OnceLock::new();

/// Installs the handle that changes the log level. Only the first call has an effect.
pub fn install(reload: Reload) {
    let _ = RELOAD.set(reload);
}

/// Returns the current level by its Kafka name.
pub fn current() -> String {
    match LevelFilter::current() {
        LevelFilter::OFF => "OFF".to_owned(),
        level => level.to_string().to_uppercase(),
    }
}

/// Parses an uppercase Kafka level name. FATAL maps to ERROR.
pub fn parse(level: &str) -> Option<LevelFilter> {
    Some(match level {
        "OFF" => LevelFilter::OFF,
        "FATAL" | "ERROR" => LevelFilter::ERROR,
        "WARN" => LevelFilter::WARN,
        "INFO" => LevelFilter::INFO,
        "DEBUG" => LevelFilter::DEBUG,
        "TRACE" => LevelFilter::TRACE,
        _ => return None,
    })
}

/// Sets the log level, overriding the environment.
///
/// # Errors
/// This process cannot change its log level.
pub fn set(level: LevelFilter) -> Result<(), String> {
    let reload = RELOAD.get().ok_or("this process cannot change its log level")?;
    reload
        .reload(Targets::new().with_default(level))
        .map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_accepts_kafkas_uppercase_level_names() {
        for (word, level) in [
            ("INFO", LevelFilter::INFO),
            ("FATAL", LevelFilter::ERROR),
            ("OFF", LevelFilter::OFF),
        ] {
            assert_eq!(parse(word), Some(level));
        }
        for unknown in ["info", "LOUD", ""] {
            assert_eq!(parse(unknown), None, "{unknown}");
        }
    }

    #[test]
    fn set_fails_without_a_reload_handle() {
        assert!(set(LevelFilter::INFO).is_err());
    }
}
