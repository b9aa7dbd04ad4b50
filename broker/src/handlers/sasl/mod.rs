//! The requests of a login as those see them who are in, or need not log in: they come out of turn, and are refused (S-5).
//!
//! Logging in itself is no matter of handlers: it comes before them, in [`crate::clients`].

pub mod sasl_authenticate;
pub mod sasl_handshake;
mod unauthenticated;

pub use unauthenticated::reject_unauthenticated;
