//! Compacted topics and the log cleaner.

mod cleaner;
mod clients;
mod connect;
pub mod fixture;
mod interchange;
mod smoke;
mod speed;
pub mod suite;
mod topics;
