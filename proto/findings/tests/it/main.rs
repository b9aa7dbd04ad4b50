//! The rules, on snapshots that the tests make up.

mod codes;
mod crash_loops;
mod fixture;
mod next_failure;
mod nodes;
mod partitions;
mod quorum;
