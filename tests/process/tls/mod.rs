//! TLS listeners, certificates and key stores.

mod files;
mod kafka_tools;
pub mod listeners;
pub mod network;
mod pki_dir;
mod smoke;
