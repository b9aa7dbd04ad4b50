//! Streams groups (KIP-1071).

pub mod application;
mod coordinator;
mod faults;
pub mod member;
mod smoke;
pub mod suite;
mod tools;
