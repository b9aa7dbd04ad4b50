//! Transactions, and what `read_committed` sees of them.

pub mod applications;
mod commands;
mod coordinator;
mod copier;
mod epochs;
mod fixture;
mod hanging;
mod keys;
pub mod kills;
mod limits;
mod metrics;
mod offsets;
mod peers;
mod reading;
mod smoke;
mod speed;
mod stalls;
pub mod suite;
mod timeouts;
mod tools;
