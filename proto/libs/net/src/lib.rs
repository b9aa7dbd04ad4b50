//! Networking: listening and connecting on every address of a host name, plaintext or TLS streams, and gRPC on top of
//! them.
//!
//! This module must not define messages, retry, or make authorization decisions.
#![deny(clippy::unwrap_used)]

mod channel;
mod dial;
mod hostname;
pub mod http;
mod inbound;
mod listen;
mod node_auth;
mod node_security;
mod oauth_http;
mod pending_handshakes;
mod rejected_certificate;
mod resolve;
mod sasl_frames;
mod security_health;
mod stream;
mod super_users;

pub use channel::{ChannelTimeouts, channel, endpoint};
pub use dial::dial;
pub use hostname::{canonical_hostname, format_like_java};
pub use inbound::{Caller, InboundConnection, Protocol};
pub use listen::{BoundSockets, Listener, bind};
pub use node_auth::{NodeAuthError, NodeAuthenticator, reject_tls};
pub use node_security::{NOT_A_NODE, NodeSecurity};
pub use oauth_http::fetcher;
pub use pending_handshakes::{PendingHandshakes, TlsAcceptError};
pub use rejected_certificate::claimed_user;
pub use resolve::resolve;
pub use sasl_frames::{SaslAuthError, try_authenticate_client};
pub use security_health::SecurityHealth;
pub use stream::Stream;
pub use super_users::SuperUsers;
