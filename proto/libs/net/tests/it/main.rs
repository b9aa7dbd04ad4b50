//! Tests of how connections are secured, and how nodes authenticate each other.

mod key_exchange;
mod node_auth;
mod sasl_auth;
