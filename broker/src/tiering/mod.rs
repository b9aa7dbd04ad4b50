//! Tiered storage and diskless topics: executes the steps of the `remote-log` crate, and reads across both tiers.

mod collector;
mod commits;
mod leader;
mod packs;
pub mod problems;
pub mod reads;
pub mod restart;
pub mod scan;
pub mod supervisor;
mod wal;
