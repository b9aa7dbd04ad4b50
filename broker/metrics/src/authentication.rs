//! SASL authentication metrics of one listener.
//!
//! This module must not know who authenticates.

use observe::{Counter, Metrics};

/// The authentication counters of one listener.
#[derive(Clone)]
pub struct AuthenticationMetrics {
    /// Initial authentications.
    pub authentication: AuthCounters,
    /// Re-authentications on an open connection.
    pub reauthentication: AuthCounters,
    /// Connections closed because their SASL session expired.
    pub expired: Counter,
}

/// Success and failure counters.
#[derive(Clone)]
pub struct AuthCounters {
    pub successful: Counter,
    pub failed: Counter,
}

impl AuthenticationMetrics {
    /// Registers the counters. Call it once per listener.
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
