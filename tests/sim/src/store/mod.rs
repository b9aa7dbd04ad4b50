//! The simulated object store, and the facts about tiered storage that the checkers receive.

mod bucket;
mod event;
mod server;

pub use self::bucket::{Bucket, ResolvedLog};
pub use self::event::{RetentionCheck, TieringEvent};
pub use self::server::{Damage, ObjectStore, StoreCall, StoreError};
