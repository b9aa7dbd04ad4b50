//! The ways to get a first cluster: `millrace up`, `cluster init`, imported configurations, and the manual's pages on them.

mod cluster_init;
mod connecting;
mod examples;
mod import;
pub mod machines;
mod sizing;
mod sizing_load;
mod smoke;
pub mod suite;
mod three_machines;
mod tutorial;
mod units;
mod up;
mod up_with_stubs;
