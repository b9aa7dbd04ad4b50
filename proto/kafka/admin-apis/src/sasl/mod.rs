//! SASL authentication in Kafka's protocol. The exchange runs before the handlers, so the two SASL handlers only reject
//! requests that are out of sequence (S-5).

mod exchange;
mod failure;
mod frame;
pub mod sasl_authenticate;
pub mod sasl_handshake;
mod state;
mod unauthenticated;

pub use exchange::{Authenticated, SaslExchange, SaslTransport};
pub use failure::{AuthFailure, AuthFailureReason, not_authenticated};
pub use state::{SaslSession, SessionDecision};
