//! The harness for tiered storage: a bucket in a directory or on an S3 server, a proxy that injects store faults, a cluster
//! that uses the bucket, and the check for orphaned objects.

mod bucket;
mod cluster;
pub mod orphans;
pub mod partition;
mod proxy;
mod request;

pub use bucket::{ACCESS_KEY_ID, BUCKET, Bucket, SECRET_ACCESS_KEY};
pub use cluster::{TieredCluster, tiered_topic};
pub use proxy::{StoreFault, StoreProxy, Translation};
pub use request::{Operation, StoreRequest};
