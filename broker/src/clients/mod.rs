//! The connections of clients: requests in, through the handlers, answers out in the order of the requests.
//!
//! ```text
//!  accept ─► entrance (TLS) ─► desk (login, by SASL) ─► connection ─► handlers
//!                                       ▲                   │ a login on an open connection
//!                                       └───────────────────┘
//! ```
//! Must not: know an API beyond whether it is Produce, or part of a login.

pub mod accept;
mod connection;
pub mod credentials;
mod crowd;
pub mod desk;
pub mod entrance;
mod farewell;
mod idleness;
mod login;
mod stranger;
mod timed;
