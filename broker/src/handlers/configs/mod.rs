//! Config APIs for topics, brokers and other resources.

pub mod alter_configs;
pub mod describe_configs;
pub mod incremental_alter_configs;
pub mod list_config_resources;
mod resources;
mod threads;
