//! The replicated log under the control plane, and the only place that knows the consensus library and the store.
//!
//! Reading order: `member` is one controller's part in it, `opened` what that finds on its disk. [`log_backend`],
//! [`sled_backend`], [`floor`] and `writer` make changes durable; `sled_folder`, `written_again`, [`reserve`] and `trouble`
//! are what they need when a disk fails them; `store` is the log, `machine` what is committed,
//! `snapshots` its short form; `network`, `append_stream` and `service` are the ends of the wire between controllers;
//! `addressing` says who may speak, `suffrage`, `doubt` and `campaign` whether this member may vote; `probing` asks others
//! outside of the log; `whereabouts` knows where they are, `in_touch` keeps that fresh; `founding` starts a cluster; `seating` is
//! its membership, which `voters` changes, after `trials` of newcomers, and `recovery` when the majority is lost;
//! `standing` tells how things are, `readiness` whether others can count on this member.
//!
//! Must not leave: Raft indexes, and any type of the libraries. Must not enter: what a batch means.

mod addressing;
mod append_stream;
mod campaign;
mod caught_up;
mod doubt;
pub mod drill;
pub mod floor;
mod founding;
mod in_touch;
pub mod log_backend;
mod machine;
pub mod mem_backend;
mod member;
mod network;
mod opened;
mod probing;
mod readiness;
mod recovery;
mod releases;
pub mod reserve;
mod seating;
mod service;
pub mod sled_backend;
mod sled_folder;
mod snapshots;
mod standing;
mod store;
mod suffrage;
mod trials;
mod trouble;
mod types;
mod upkeep;
mod voters;
mod whereabouts;
mod writer;
mod written_again;

#[cfg(test)]
mod campaign_tests;
#[cfg(test)]
mod member_tests;
#[cfg(test)]
mod store_tests;
#[cfg(test)]
mod suite_tests;

pub use addressing::{Dialer, PeerRegistry, PersistId, network_dialer};
pub use machine::{Committed, SnapshotCapture};
pub use member::{ProposalFuture, ProposalRejected, RETAINED_ENTRIES, RaftNode, RaftTiming};
pub use opened::{RaftStorage, StorageLayout};
pub use probing::{detect_rollback, peers_have_leader, probe_directory};
pub use readiness::NotReadyReason;
pub use service::server;
pub use snapshots::SnapshotContents;
pub use standing::{MemberStatus, QuorumStatus, RaftRole, ReplicationProgress};
pub use store::StoreOpenError;
pub use types::{raft_id, wire_id};
pub use whereabouts::QuorumConfig;
