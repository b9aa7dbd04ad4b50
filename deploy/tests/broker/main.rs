//! The broker as a process, with a controller that stands in for the quorum: what goes over its sockets.

mod beginning;
mod created;
mod fake_controller;
mod frames;
mod harness;
mod logins;
mod metrics;
mod protected;
mod quotas;
mod rights;
mod rights_table;
mod rights_transactions;
mod stays;
