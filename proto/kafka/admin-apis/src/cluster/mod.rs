//! Cluster-wide APIs: supported versions, feature levels, and the membership of brokers and controllers.

pub mod api_versions;
pub mod describe_quorum;
pub mod unregister_broker;
pub mod update_features;
pub mod voters;
