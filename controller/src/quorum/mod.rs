//! The replicated log of the control plane. This is the only module that knows openraft and the store.
//!
//! Start with `raft_node`, this controller's part in the quorum. The folders are [`storage`], `transport`, `membership`
//! and `election`. `status` reports the state of the quorum, and `readiness` whether it can rely on this controller.
//!
//! This module must not expose Raft indexes or library types. Must not interpret a batch.

mod election;
mod membership;
mod pauses;
mod raft_node;
mod readiness;
mod runtime;
mod status;
pub mod storage;
mod transport;
mod types;

#[cfg(test)]
mod format_tests;
#[cfg(test)]
mod raft_node_tests;

pub use raft_node::{ProposalFuture, ProposalRejected, RETAINED_ENTRIES, RaftNode, RaftTiming};
pub use readiness::NotReadyReason;
pub use status::{MemberStatus, QuorumStatus, RaftRole, ReplicationProgress};
pub use storage::log_store::StoreOpenError;
pub use storage::open::{RaftStorage, StorageLayout};
pub use storage::snapshots::SnapshotContents;
pub use storage::state_machine::{Committed, SnapshotCapture};
pub use transport::address_book::QuorumConfig;
pub use transport::peers::{Dialer, PeerRegistry, PersistId, network_dialer};
pub use transport::probe::{detect_rollback, peers_have_leader, probe_directory};
pub use transport::server::server;
pub use types::{raft_id, wire_id};
