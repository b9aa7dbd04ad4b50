//! Cluster-wide APIs: supported versions, brokers, controllers and log directories.

pub mod alter_replica_log_dirs;
pub mod describe_cluster;
pub mod describe_log_dirs;
