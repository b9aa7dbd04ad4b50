//! Short claims about running clusters, each a test that starts what it needs. Long ones are `cargo show path`.
#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

mod access;
mod admin;
mod certificates;
mod chart;
mod cli;
mod clients;
mod compaction;
mod config;
mod directories;
mod drills;
mod examples;
mod groups;
mod image;
mod kills;
mod logins;
mod membership;
mod metrics;
mod pods;
mod positions;
mod racks;
mod readiness;
mod rules;
mod transactions;
mod turns;
mod up;
mod upkeep;
mod using;
mod versions;
mod volumes;
