//! Keys and certificates made by openssl and keytool.
#![cfg(feature = "ci")]

mod cli;
mod java;
#[path = "../../../../proto/libs/tls/tests/tls/pki.rs"]
mod pki;
mod self_check;
mod stores;
