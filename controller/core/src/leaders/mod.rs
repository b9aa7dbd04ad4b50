//! Who leads a partition, who is in sync with it, and who may lead it next (R3).
//!
//! Every change of a partition is computed in [`election`]; the other files say which partitions an event looks at. What
//! a broker itself may do is decided in [`crate::brokers`].

pub mod alter_partition;
pub mod broker_changes;
pub mod elect_leaders;
pub mod election;
pub mod full_disk;
pub mod preferred;
pub mod unclean_election;
