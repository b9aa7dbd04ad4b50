//! What the shards of all coordinators have in common: their questions, their writes and their clocks.
//!
//! Must not: know a group or a transaction.

mod timers;

pub(crate) use timers::Timers;

use ids::Moment;

macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(std::sync::Arc<str>);

        impl $name {
            /// As text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }

            /// Whether it is the empty text.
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
pub(crate) use name;

name!(
    /// A topic's name.
    TopicName
);

/// Tombstones that are written together take no more than this, unless one alone does. Far below the usual
/// `max.message.bytes`, which an operator may have lowered: what is too large once is too large at every try.
pub const TOMBSTONES_BYTES_MAX: usize = 16_000;

/// What a tombstone takes in a batch beside its names, at most.
const RECORD_OVERHEAD_BYTES: usize = 32;

/// Tombstones in their order, in parts of which each is one write.
pub(crate) fn split_into_batches<T>(tombstones: Vec<T>, name_bytes: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut batches, mut size): (Vec<Vec<T>>, usize) = (Vec::new(), 0);
    for tombstone in tombstones {
        let more = RECORD_OVERHEAD_BYTES + name_bytes(&tombstone);
        match batches.last_mut() {
            Some(batch) if size + more <= TOMBSTONES_BYTES_MAX => batch.push(tombstone),
            _ => {
                batches.push(vec![tombstone]);
                size = 0;
            }
        }
        size += more;
    }
    batches
}

/// Names one question to a shard; the shell draws them, each once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReplyId(pub u64);

/// Names one atomic write; the shard counts them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// A moment on both clocks: the one that timers run by, and the one that is written down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// The shell's monotonic clock.
    pub now: Moment,
    /// Milliseconds since 1970.
    pub wall_ms: i64,
}

/// What became of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// Every in-sync replica has it.
    Committed,
    /// It does not count under this leadership.
    Failed(WriteError),
    /// It is in the log, and nobody can wait any longer. It counts as soon as it is committed.
    TimedOut,
}

/// Why a write does not count (G-2, T-33).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum WriteError {
    /// Too few replicas are there.
    #[error("not enough in-sync replicas to write the record")]
    NotEnoughReplicas,
    /// Another broker leads.
    #[error("this broker is not the leader")]
    NotLeader,
    /// The log takes nothing like it.
    #[error("the log rejected the record as invalid")]
    Invalid,
    /// The log knows a newer epoch of its producer (T-23, T-27).
    #[error("the producer is fenced")]
    ProducerFenced,
    /// The log knows a newer coordinator of its producer (T-27).
    #[error("the transaction coordinator is fenced")]
    CoordinatorFenced,
    /// Its transaction has ended meanwhile (T-20).
    #[error("the transaction has already ended")]
    InvalidTxnState,
}
