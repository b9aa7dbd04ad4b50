//! Describes why an address cannot be bound, and what to do about it.

use std::io::{Error, ErrorKind};

/// Returns the system's error, followed by the next step if there is one.
pub fn describe_bind_error(error: &Error) -> String {
    let hint = match error.kind() {
        ErrorKind::AddrInUse => "; another process listens there: stop it, or configure another port",
        ErrorKind::AddrNotAvailable => {
            "; this machine has no such address: configure one of its own addresses"
        }
        ErrorKind::PermissionDenied => "; ports below 1024 require privileges: configure another port",
        _ => "",
    };
    format!("cannot be bound; {error}{hint}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bind_error_includes_a_next_step() {
        let message = |kind: ErrorKind| describe_bind_error(&kind.into());
        assert!(message(ErrorKind::AddrInUse).ends_with("stop it, or configure another port"));
        assert!(message(ErrorKind::AddrNotAvailable).contains("no such address"));
        assert!(message(ErrorKind::PermissionDenied).contains("below 1024"));
        assert_eq!(message(ErrorKind::NotFound), "cannot be bound; entity not found");
    }
}
