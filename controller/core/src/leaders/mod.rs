//! Partition leaders, ISRs and ELRs (R3).
//!
//! [`election`] computes every partition change; the other modules select the partitions that an event affects.
//! [`crate::brokers`] decides the state of the brokers themselves.

pub mod alter_partition;
pub mod awaited_syncs;
pub mod broker_changes;
pub mod damaged_replicas;
pub mod elect_leaders;
pub mod election;
pub(crate) mod emptied_logs;
pub mod full_disk;
mod log_comparison;
pub mod preferred;
pub mod startup_wait;
pub mod unclean_election;
