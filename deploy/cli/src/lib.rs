//! `millrace`, the operator's command: runs a local cluster, manages topics, records, groups, transactions and
//! configurations, and reports a cluster's health and performance.
//!
//! It talks to brokers like any Kafka client, and uses the controllers' own API only for the quorum. This module must
//! not contain broker or controller logic, or change a cluster in a way that clients cannot.
//!
//! From the top layer down: [`run`] executes a command line; [`args`] parses it; [`commands`] has one module per
//! command; [`reassignment`] moves replicas; [`cluster`] talks to the cluster; [`terminal`] writes the output;
//! [`error`], [`parse`], [`quantity`], [`address`] and [`config_files`] are shared by all. [`node`] is the entry point of the node
//! binaries, which are installed with this one.
#![deny(clippy::unwrap_used)]

pub mod address;
pub mod args;
pub mod cluster;
pub mod commands;
pub mod config_files;
pub mod error;
pub mod node;
pub mod parse;
pub mod quantity;
pub mod reassignment;
pub mod run;
pub mod terminal;
