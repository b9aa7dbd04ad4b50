//! The log filter, from `RUST_LOG`.

use tracing_subscriber::filter::Targets;

/// Returns the filter in `RUST_LOG`, such as `debug` or `info,broker=debug`. Uses `default` if the variable is unset,
/// empty or invalid.
pub fn log_filter(default: &str) -> Targets {
    let configured = std::env::var("RUST_LOG").unwrap_or_default();
    let default = || parse_filter(default).expect("the default log filter must be valid");
    parse_filter(&configured).unwrap_or_else(default)
}

/// Tolerates spaces after commas, and a trailing comma.
fn parse_filter(list: &str) -> Option<Targets> {
    let parts: Vec<&str> = list
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .collect();
    if parts.is_empty() {
        None
    } else {
        parts.join(",").parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tracing::Level;

    #[test]
    fn targets_have_their_own_levels() {
        let configured = parse_filter("info, broker=debug,").unwrap();
        assert!(configured.would_enable("broker::node", &Level::DEBUG));
        assert!(!configured.would_enable("controller", &Level::DEBUG));
        assert!(configured.would_enable("controller", &Level::INFO));
        assert!(!parse_filter("off").unwrap().would_enable("broker", &Level::ERROR));
    }

    #[test]
    fn invalid_filter_parses_to_none() {
        for text in ["", " ", ",", "info=loud", "a=b=c"] {
            assert!(parse_filter(text).is_none(), "{text}");
        }
    }
}
