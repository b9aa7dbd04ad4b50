//! A model of the cluster from which a mirror copies: one topic whose partitions fail over, truncate and delete records.
//!
//! It responds as Kafka's brokers do. It must not know anything about the mirror.

mod api;
mod cleaner;
mod contents;
mod event;
mod leader_log;
mod partition;
mod source;

pub use self::api::{HOST, respond};
pub use self::contents::{KeyValues, committed_state};
pub use self::event::{BatchId, SourceEvent};
pub use self::leader_log::LeaderLog;
pub use self::source::{SharedSource, Source};
