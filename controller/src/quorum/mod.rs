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

mod address_book;
mod append_stream;
mod bootstrap;
mod campaign;
mod caught_up;
mod client;
mod corruption;
pub mod crash_test_store;
mod discovery;
mod encoding;
pub mod floor;
mod learner_catch_up;
pub mod log_backend;
mod log_store;
mod majority_loss;
pub mod mem_backend;
mod open;
mod peers;
mod probe;
mod raft_node;
mod readiness;
pub mod reserve;
mod rewrite_files;
mod rollback_check;
mod server;
pub mod sled_backend;
mod sled_dir;
mod snapshot_policy;
mod snapshots;
mod state_machine;
mod status;
mod supported_features;
mod types;
mod vote_guard;
mod voters;
mod writer;

#[cfg(test)]
mod campaign_tests;
#[cfg(test)]
mod member_tests;
#[cfg(test)]
mod store_tests;
#[cfg(test)]
mod suite_tests;

pub use address_book::QuorumConfig;
pub use log_store::StoreOpenError;
pub use open::{RaftStorage, StorageLayout};
pub use peers::{Dialer, PeerRegistry, PersistId, network_dialer};
pub use probe::{detect_rollback, peers_have_leader, probe_directory};
pub use raft_node::{ProposalFuture, ProposalRejected, RETAINED_ENTRIES, RaftNode, RaftTiming};
pub use readiness::NotReadyReason;
pub use server::server;
pub use snapshots::SnapshotContents;
pub use state_machine::{Committed, SnapshotCapture};
pub use status::{MemberStatus, QuorumStatus, RaftRole, ReplicationProgress};
pub use types::{raft_id, wire_id};
