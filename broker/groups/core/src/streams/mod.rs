//! Streams groups: the rebalance protocol in which the coordinator assigns the tasks of Kafka Streams (KIP-1071).
//!
//! ```text
//!  a member joins or leaves, a topic or a config   the assignor runs      each member revokes, then gets
//!  changes, or a warm-up task catches up                                  what the others have released
//!  ─────────────────────► group epoch ───────────► target assignment ───► current assignment, member epoch
//! ```
//! A group changes its state in memory, and collects the records of the change for its write queue.

mod describe;
mod endpoints;
mod group;
mod heartbeat;
mod load;
mod member;
mod offsets;
mod reconcile;
mod response;
mod target;
mod topology_description;
mod validate;

pub(super) use self::group::StreamsGroup;
pub(super) use self::load::LoadedStreamsGroup;
pub(super) use self::validate::validate_heartbeat;
