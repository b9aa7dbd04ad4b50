//! Who leads a partition, who is in sync with it, and who may lead it next (R3).
//!
//! Every change of a partition is computed in [`election`]; the other files say which partitions an event looks at. What
//! a broker itself may do is decided in [`crate::brokers`].

pub mod alter_partition;
pub mod best_log;
pub mod departure;
pub mod elect_leaders;
pub mod election;
pub mod preferred;
pub mod room;
