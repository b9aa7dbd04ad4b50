//! SASL GSSAPI (RFC 4752) without a security layer, as Kafka uses it. The system's MIT Kerberos library does all
//! cryptography, and keeps the replay cache.

mod acceptor;
mod error;
mod identity;
mod initiator;
#[allow(unsafe_code, reason = "calls a C library")]
mod library;

pub(crate) use acceptor::{AcceptStep, Acceptor, AcceptorExchange};
pub(crate) use error::GssError;
pub(crate) use initiator::{Initiator, InitiatorExchange};
