//! The group coordinator: classic groups and committed offsets of one partition of `__consumer_offsets`.
//!
//! A [`Shard`] takes a [`Request`] or a write outcome, updates group membership, and returns what to append and what to
//! reply. Membership changes stay in memory until a rebalance ends. Offsets take effect in log order once their record
//! is committed, so no client reads an offset that could be lost. Transactional offsets stay pending until their marker
//! is committed too. A new coordinator rebuilds everything with [`Shard::replay`].
//!
//! ```text
//!   Request ─► step ─► Append(write, records) ──► the shell writes them
//!                 └──► Reply                        │
//!   WriteCompleted ─► complete in log order ◄───────┘  ─► replay(record), Reply
//! ```
//! This module must not know Kafka's requests, error codes or versions, use randomness, or read a clock.

mod admin;
mod classic;
mod completion;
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
