//! Long runs of six client libraries under overlapping faults: kills, pauses, partitions, full disks and power cuts.

mod error_proxy;
mod expiry;
mod faults;
mod hosts;
mod journal;
mod load;
mod schedule;
mod session;
pub mod suite;
mod verdict;
mod worker;
