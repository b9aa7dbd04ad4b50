//! The group coordinator: classic groups and committed offsets of one partition of `__consumer_offsets`.
//!
//! A [`Shard`] takes a [`Request`] or what became of a write, changes the groups' membership, and says what must be
//! appended and answered. Membership between two rebalances is soft: it is only written when a rebalance ends. Offsets
//! count when their record is committed, in the order of the log, so that nobody ever reads one that could be lost.
//! Those of a transaction are staged until its marker is committed too. A successor gets everything by [`Shard::replay`].
//!
//! ```text
//!   Request ─► step ─► Append(write, records) ──► the shell writes them
//!                 └──► Reply                        │
//!   Written(write, outcome) ─► settle, in order ◄───┘  ─► replay(record), Reply
//! ```
//! Must not: know Kafka's requests, codes or versions, draw chance, or look at a clock.

mod admin;
mod classic;
mod context;
mod expiry;
mod offsets;
mod record;
mod refusal;
mod replay;
mod reply;
mod request;
mod shard;
mod subscription;
#[cfg(test)]
pub(crate) mod tests;
mod tombstones;
mod txn_offsets;
mod types;

pub use classic::GroupState;
pub use context::{Effect, Event, ExpiredOffsets, Settings, TxnWrite};
pub use record::{GroupValue, MemberValue, OffsetValue, Record};
pub use refusal::Refusal;
pub use reply::{
    DescribedMember, FetchedTopic, GroupDescription, GroupListing, JoinGroupError, JoinGroupResult,
    JoinedMember, Reply, SyncGroupResult,
};
pub use request::{
    ClientInfo, CommittedOffset, GroupHeartbeat, JoinCapabilities, JoinGroup, LeaveGroup, OffsetCommit,
    OffsetFetch, OffsetFetchTopic, OffsetStability, Protocol, Request, SyncGroup, TxnCommit,
};
pub use shard::Shard;
pub use types::{Generation, GroupId, InstanceId, MemberId, TopicName};
