//! Connections between machines: listening and dialling at every address of a name, plain or by TLS, and gRPC on them.
//!
//! What must never be in it: a message, a retry, a decision about what somebody may do.
#![deny(clippy::unwrap_used)]

mod called;
mod channel;
mod dial;
mod fetch;
mod gate;
pub mod http;
mod listen;
mod lobby;
mod login;
mod names;
mod nodes;
mod resolve;
mod stream;

pub use called::{Caller, InboundConnection};
pub use channel::{ChannelTimeouts, channel, endpoint};
pub use dial::dial;
pub use fetch::fetcher;
pub use gate::{NodeAuthError, NodeAuthenticator, reject_tls};
pub use listen::{BoundSockets, Listener, bind};
pub use lobby::{PendingHandshakes, TlsAcceptError};
pub use login::SaslAuthError;
pub use names::{canonical_hostname, format_like_java};
pub use nodes::NodeSecurity;
pub use resolve::resolve;
pub use stream::Stream;
