//! The broker as a process, with a controller that stands in for the quorum: what goes over its sockets.

mod acls;
mod acls_table;
mod acls_transactions;
mod created;
mod fake_controller;
mod frames;
mod harness;
mod metrics;
mod quotas;
mod resilience;
mod sasl;
mod startup;
mod tls;
