//! The tests with real processes, one folder for each subject. `tests/README.md` says how a test declares its level and tools.
//!
//! This file is the root of three programs, whose features select the levels: `smoke`, `process` and `acceptance`.
// Only `process` has every user of a fixture, so only it can tell what is unused.
#![cfg_attr(not(all(test, feature = "nightly")), allow(unused, unexpected_cfgs))]
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "tests and suites report to a terminal"
)]

pub(crate) mod acls;
pub(crate) mod admin_tools;
pub(crate) mod audit;
pub(crate) mod authentication;
pub(crate) mod backup_restore;
pub(crate) mod balancer;
pub(crate) mod cases;
pub(crate) mod chaos;
pub(crate) mod cli;
pub(crate) mod cluster_setup;
pub(crate) mod compaction;
pub(crate) mod configs;
pub(crate) mod connectors;
pub(crate) mod console;
pub(crate) mod consumer_groups;
pub(crate) mod diskless;
pub(crate) mod drills;
pub(crate) mod harness_tests;
pub(crate) mod kubernetes;
pub(crate) mod log_dirs;
pub(crate) mod measurement;
pub(crate) mod mirrors;
pub(crate) mod monitoring;
pub(crate) mod mutants;
pub(crate) mod packages;
pub(crate) mod produce_fetch;
pub(crate) mod protocol;
pub(crate) mod quorum;
pub(crate) mod quotas;
pub(crate) mod reassignments;
pub(crate) mod replication;
pub(crate) mod report;
pub(crate) mod restarts;
pub(crate) mod schema_registry;
pub(crate) mod share_groups;
pub(crate) mod shared_clusters;
pub(crate) mod simulator;
pub(crate) mod streams_groups;
pub mod suites;
pub(crate) mod tiered_storage;
pub(crate) mod tls;
pub(crate) mod topics;
pub(crate) mod transactions;
pub(crate) mod upgrades;
