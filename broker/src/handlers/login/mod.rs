//! The requests of a login as those see them who are in, or need not log in: they come out of turn, and are refused (S-5).
//!
//! Logging in itself is no matter of handlers: it comes before them, in [`crate::clients`].

mod out_of_turn;
pub mod sasl_authenticate;
pub mod sasl_handshake;

pub use out_of_turn::reject_unauthenticated;
