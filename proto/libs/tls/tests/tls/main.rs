//! Integration tests with in-memory handshakes.

mod handshake_errors;
mod pki;
mod reload;
mod self_check;
mod stores;
mod trust;
