//! The group coordinator: the groups of all types and the committed offsets of one partition of
//! `__consumer_offsets`.
//!
//! A [`Shard`] takes a [`Request`] or a write outcome, updates group membership, and returns what to append and what to
//! reply. A classic group stores its members when a rebalance ends, and a consumer group stores every change before it
//! responds. Offsets take effect in log order once their record
//! is committed, so no client reads an offset that could be lost. Transactional offsets stay pending until their marker
//! is committed too. A new coordinator rebuilds everything with [`Shard::replay`].
//!
//! ```text
//!   Request ─► step ─► Append(write, records) ──► the shell writes them
//!                 └──► Reply                        │
//!   WriteCompleted ─► complete in log order ◄───────┘  ─► replay(record), Reply
//! ```
//! This crate must not use randomness or read a clock. Only `encoding` and `error_codes` know Kafka's formats and error codes.
#![deny(clippy::unwrap_used)]

mod active_group;
mod activity;
mod any_group;
mod assignor;
mod classic;
mod classic_member;
mod classic_state;
mod completion;
mod consumer;
mod consumer_protocol;
mod consumer_record;
mod consumer_reply;
mod context;
mod delete;
pub mod encoding;
pub mod error_codes;
mod expiry;
mod group_event;
mod history;
mod membership;
pub mod mutants;
mod offsets;
mod queued_writes;
mod record;
mod refusal;
mod replay;
mod reply;
mod request;
mod settings;
mod shard;
mod share;
mod share_messages;
mod share_record;
mod share_requests;
mod streams;
mod streams_record;
mod streams_reply;
mod streams_requests;
mod task_assignor;
mod tasks;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
mod tests;
mod tombstones;
mod topology;
mod txn_offsets;
mod types;
mod write_queue;

pub use active_group::{ACTIVE_FOR, ActiveGroup, ActiveOffset};
pub use assignor::{AssignmentJob, Assignor, ComputedAssignment};
pub use classic_state::GroupState;
pub use consumer_record::{
    AssignedPartitions, ClassicMetadata, ConsumerRecord, CurrentAssignment, GroupEpoch, MemberMetadata,
    MemberState, ResolvedRegex, TargetEpoch,
};
pub use consumer_reply::{
    ConsumerGroupDescription, ConsumerGroupState, ConsumerMemberDescription, HeartbeatResult,
};
pub use context::{Effect, Event, ExpiredOffsets, GroupNotice, TxnWrite};
pub use group_event::{EventKind, GroupEvent};
pub use history::{EVENTS_MAX, GroupHistories, HistoryEntry};
pub use record::{GroupValue, MemberValue, OffsetValue, Record};
pub use refusal::Refusal;
pub use reply::{
    DescribedMember, FetchedTopic, GroupDescription, GroupListing, GroupType, JoinGroupError,
    JoinGroupResult, JoinedMember, Reply, SyncGroupResult,
};
pub use request::{
    ClientInfo, CommittedOffset, ConsumerHeartbeat, GroupHeartbeat, JoinCapabilities, JoinGroup, LeaveGroup,
    OffsetCommit, OffsetFetch, OffsetFetchTopic, OffsetStability, Protocol, RegexMatches, Request,
    ShareHeartbeat, StreamsHeartbeat, SyncGroup, TopologyDescriptionUpdate, TxnCommit,
};
pub use settings::{ConsumerSettings, GroupConfig, Settings, ShareSettings, StreamsConfig, StreamsSettings};
pub use shard::Shard;
pub use share_messages::{
    ShareGroupDescription, ShareMemberDescription, ShareStateChange, ShareStateJob, ShareStateResult,
};
pub use share_record::{NamedPartitions, ShareAssignment, ShareMemberMetadata, ShareRecord, StatePartitions};
pub use streams_record::{
    OwnedTask, OwnedTasks, StreamsAssignment, StreamsGroupEpoch, StreamsMemberMetadata, StreamsRecord,
    task_roles,
};
pub use streams_reply::{
    EndpointPartitions, StreamsGroupDescription, StreamsHeartbeatResult, StreamsMemberDescription,
    StreamsStatus,
};
pub use tasks::{
    SubtopologyId, TaskId, TaskOffsets, TaskRole, Tasks, UserEndpoint, group_by_subtopology, task_ids,
    tasks_in_role,
};
pub use topology::{CopartitionGroup, InternalTopic, Subtopology, Topology, TopologyProblem};
pub use types::{Epoch, Generation, GroupId, InstanceId, MemberId, Partitions, TopicName};
