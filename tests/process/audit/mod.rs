//! The audit log.

mod changes;
pub mod denials;
mod events;
pub mod fixture;
mod ocsf;
mod smoke;
