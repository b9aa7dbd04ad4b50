//! Logins at one listener.
//!
//! Must not: know who logs in.

use observe::{Counter, Metrics};

/// How logins went.
#[derive(Clone)]
pub struct AuthenticationMetrics {
    /// Of those who came.
    pub authentication: AuthCounters,
    /// Of those who were in, and logged in again on the same connection.
    pub reauthentication: AuthCounters,
    /// Connections that ended because their login had.
    pub expired: Counter,
}

/// Those that succeeded and those that did not.
#[derive(Clone)]
pub struct AuthCounters {
    /// Somebody was in.
    pub successful: Counter,
    /// Somebody was turned away.
    pub failed: Counter,
}

impl AuthenticationMetrics {
    /// None yet. Each listener is asked for once.
    pub fn new(metrics: &Metrics, listener: &str) -> AuthenticationMetrics {
        let counter = |name: &str, help: &str| {
            let name = format!("kafka_server_socket_server_metrics_{name}_total");
            metrics.counter_with_label(&name, help, ("listener", listener))
        };
        AuthenticationMetrics {
            authentication: AuthCounters {
                successful: counter("successful_authentication", "Successful SASL authentications."),
                failed: counter("failed_authentication", "Failed SASL authentications."),
            },
            reauthentication: AuthCounters {
                successful: counter(
                    "successful_reauthentication",
                    "Successful SASL re-authentications on open connections.",
                ),
                failed: counter(
                    "failed_reauthentication",
                    "Failed SASL re-authentications. Each one closes the connection.",
                ),
            },
            expired: counter(
                "expired_connections_killed",
                "Connections closed because a request arrived after the SASL session had expired.",
            ),
        }
    }
}
