//! The classic group protocol: joining, leaving, session timeouts and the assignments of each generation.

mod describe;
mod join;
mod leave;
mod members;
mod offsets;
mod rebalance;
mod sync;

pub use self::join::dedup_protocols;
pub use self::members::ClassicGroup;
