//! SASL requests from clients that are already authenticated or need no authentication. They are out of sequence and
//! are rejected (S-5).
//!
//! Authentication itself happens before the handlers, in [`crate::connections`].

pub mod sasl_authenticate;
pub mod sasl_handshake;
mod unauthenticated;

pub use unauthenticated::reject_unauthenticated;
