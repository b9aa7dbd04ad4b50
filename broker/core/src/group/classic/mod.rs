//! Classic groups: who joins, leaves or falls silent, and who has which part in a generation.

mod join;
mod leave;
mod members;
mod rebalance;
mod state;
mod sync;

pub use self::join::dedup_protocols;
pub use self::members::{ClassicGroup, ClassicGroupMember};
pub use self::state::GroupState;
