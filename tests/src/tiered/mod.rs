//! The harness for tiered storage: a bucket in a directory or in MinIO, a proxy that injects store faults, a cluster
//! that uses the bucket, and the check for orphaned objects.

mod bucket;
mod cluster;
pub(crate) mod minio;
pub mod orphans;
pub mod partition;
mod proxy;
mod request;

pub use bucket::Bucket;
pub use cluster::{TieredCluster, tiered_topic};
pub use proxy::{StoreFault, StoreProxy};
pub use request::{Operation, StoreRequest};
