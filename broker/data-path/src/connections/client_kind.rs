//! Tells brokers and the CLI from applications by their client ID.
//!
//! Anyone can claim a client ID, so this module must not be used to authorize.

use broker_node::peers::broker_client;
use wire::{ApiKey, RequestHeader};

/// The client ID of the `millrace` CLI.
const CLI_CLIENT_ID: &str = "millrace";

/// What the sender of a request claims to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientKind {
    Application,
    Broker,
    Cli,
}

impl ClientKind {
    /// Returns the kind that a request's client ID names.
    pub fn of(header: &RequestHeader) -> Self {
        match header.client_id.as_deref() {
            Some(CLI_CLIENT_ID) => Self::Cli,
            Some(broker_client::CLIENT_ID) => Self::Broker,
            _ => Self::Application,
        }
    }

    /// Returns true if the response says how applications fare. The fetches of followers and the Metadata requests of
    /// `millrace status` would hide their failures.
    pub fn stands_for_applications(self, api: ApiKey) -> bool {
        match self {
            Self::Application => true,
            Self::Broker => false,
            Self::Cli => api != ApiKey::Metadata,
        }
    }
}
