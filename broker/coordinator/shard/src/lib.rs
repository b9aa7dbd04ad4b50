//! Types that the shards of all coordinators share: request and write IDs, write outcomes, and time.
//!
//! This crate must not know groups or transactions.
#![deny(clippy::unwrap_used)]

mod batch_limit;
pub mod encoding;
pub mod error_codes;
mod timers;

pub use batch_limit::{BatchLimit, TOMBSTONES_BYTES_MAX};
use ids::Moment;
pub use timers::Timers;

/// Defines a string type that is cheap to clone.
#[macro_export]
macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(std::sync::Arc<str>);

        impl $name {
            /// Returns the name as a string.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }

            /// Returns true if the name is empty.
            #[must_use]
            pub fn is_empty(&self) -> bool {
                self.0.is_empty()
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                Self(text.into())
            }
        }

        impl From<String> for $name {
            fn from(text: String) -> Self {
                Self(text.into())
            }
        }

        impl std::borrow::Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&self.0)
            }
        }
    };
}

name!(
    /// A topic's name.
    TopicName
);

/// The ID of a request to a shard. The shell generates unique IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplyId(pub u64);

/// The ID of an atomic write. The shard numbers its writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// The current time on both clocks: monotonic for timers, and wall clock for records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// The shell's monotonic clock.
    pub now: Moment,
    /// Milliseconds since 1970.
    pub wall_ms: i64,
}

/// The outcome of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// Every in-sync replica has the records.
    Committed,
    /// The write does not take effect in this leader epoch.
    Failed(WriteError),
    /// The records are in the log, but the wait timed out. They take effect once they are committed.
    TimedOut,
}

/// The reason why a write failed (G-2, T-33).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum WriteError {
    #[error("not enough in-sync replicas to write the record")]
    NotEnoughReplicas,
    #[error("this broker is not the leader")]
    NotLeader,
    /// The log rejected the batch as invalid.
    #[error("the log rejected the record as invalid")]
    Invalid,
    /// The log has a newer epoch of the producer (T-23, T-27).
    #[error("the producer is fenced")]
    ProducerFenced,
    /// The log has a newer coordinator epoch for the producer (T-27).
    #[error("the transaction coordinator is fenced")]
    CoordinatorFenced,
    /// The transaction has ended meanwhile (T-20).
    #[error("the transaction has already ended")]
    InvalidTxnState,
}
