//! When this controller may vote or stand for election.
//!
//! `vote_guard` and `rollback_check` keep a controller with a lost or restored disk from voting. `campaign` starts elections,
//! and `backoff` delays them on slow disks and starved processors.

pub(super) mod backoff;
pub(super) mod campaign;
#[cfg(test)]
mod campaign_tests;
pub(super) mod rollback_check;
pub(super) mod vote_guard;
