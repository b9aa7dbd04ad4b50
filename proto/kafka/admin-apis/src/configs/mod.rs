//! Config APIs for topics, nodes and other resources.

pub mod alter_configs;
pub mod describe_configs;
pub mod incremental_alter_configs;
pub mod resources;
mod threads;
mod tiering_defaults;
