//! `millrace`, the operator's command: a cluster on this machine in one line, topics, records, groups, transactions,
//! configurations, what state a cluster is in, and how fast it is.
//!
//! It speaks to brokers as any Kafka client does, and to controllers over their own contract only about the quorum. What must
//! never be in it: decisions of a broker or controller, or a way to change a cluster that clients do not have.
//!
//! Imports run down this list: [`run`], a command line from its words to its exit code; [`args`], the words; [`commands`],
//! one folder or file each; [`moves`], where replicas are to go;
//! [`cluster`], what speaks to a cluster; [`terminal`], what speaks to a person; [`outcome`], [`response_with_type`] and
//! [`address`], words that all of them use. [`node`] is what the programs of the nodes begin with, which are installed with
//! this one.
#![deny(clippy::unwrap_used)]

pub mod address;
pub mod args;
pub mod cluster;
pub mod commands;
pub mod error;
pub mod node;
pub mod parse;
pub mod reassignment;
pub mod run;
pub mod terminal;
