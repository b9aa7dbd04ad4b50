//! Consumer groups: the rebalance protocol in which the coordinator assigns the partitions (KIP-848).
//!
//! ```text
//!  a member joins, leaves or resubscribes,   the assignor runs      each member revokes, then gets
//!  or a subscribed topic changes                                    what the others have released
//!  ───────────────► group epoch ───────────► target assignment ───► current assignment, member epoch
//! ```
//! A group changes its state in memory, and collects the records of the change for its write queue.

mod classic_members;
mod describe;
mod group;
mod heartbeat;
mod load;
mod migration;
mod offsets;
mod reconcile;
mod regex;
mod target;

pub(super) use self::group::ConsumerGroup;
pub(super) use self::heartbeat::validate_heartbeat;
pub(super) use self::load::LoadedGroup;
