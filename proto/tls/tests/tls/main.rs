//! Integration tests with files made by `openssl` and `keytool`, and with in-memory handshakes.

mod handshake_errors;
mod java;
mod pki;
mod reload;
mod self_check;
mod stores;
mod trust;
