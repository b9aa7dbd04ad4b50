//! Tests of how nodes authenticate each other.

mod node_auth;
mod sasl_auth;
