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

pub use called::{Called, Caller};
pub use channel::{Patience, channel, endpoint};
pub use dial::dial;
pub use fetch::fetcher;
pub use gate::{Gate, TurnedAway, answer_tls};
pub use listen::{Bound, Listener, bind};
pub use lobby::{Lobby, Refused};
pub use login::NotLoggedIn;
pub use names::{canonical_name, shown_as_java};
pub use nodes::Nodes;
pub use resolve::resolve;
pub use stream::Stream;
