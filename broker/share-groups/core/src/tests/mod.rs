//! Tests of share partitions, share sessions and the share coordinator.

mod coordinator;
mod delivery;
mod fixture;
mod histories;
mod sessions;
