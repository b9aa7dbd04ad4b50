//! The connections of clients: requests in, through the handlers, answers out in the order of the requests.
//!
//! ```text
//!  accept ─► entrance (TLS) ─► desk (login, by SASL) ─► connection ─► handlers
//!                                       ▲                   │ a login on an open connection
//!                                       └───────────────────┘
//! ```
//! Must not: know an API beyond whether it is Produce, or part of a login.

pub mod accept;
mod auth_failure;
pub mod authenticator;
mod connection;
pub mod credentials;
mod idle_timeout;
pub mod listener;
mod plaintext_on_tls;
mod request_timer;
mod reserved_connections;
mod sasl_exchange;
