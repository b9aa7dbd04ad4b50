//! The queries for configs and quotas that only brokers serve.

pub mod describe_client_quotas;
pub mod list_config_resources;
