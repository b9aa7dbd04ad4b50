//! Socket-level tests of one broker process with a fake controller.

mod acls;
mod acls_share_groups;
mod acls_streams_groups;
mod acls_table;
mod acls_transactions;
mod created;
mod fake_controller;
mod frames;
mod harness;
mod metrics;
mod peers;
mod quotas;
mod reserve;
mod resilience;
mod sasl;
mod startup;
mod tls;
