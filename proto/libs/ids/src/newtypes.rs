//! Newtypes for IDs, offsets, epochs and terms, so that they cannot be mixed up.
//!
//! This module must not depend on the things that they identify.

use std::fmt;
use std::str::FromStr;

use crate::uuid::{ParseUuidError, Uuid};

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }

        impl $name {
            /// Returns the next value. Overflow is a bug, because none of these counters can be exhausted in practice.
            #[must_use]
            pub fn next(self) -> Self {
                Self(self.0.checked_add(1).expect("a counter of this width should never be exhausted"))
            }
        }
    };
}

macro_rules! identity {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub Uuid);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }

        impl FromStr for $name {
            type Err = ParseUuidError;

            fn from_str(text: &str) -> Result<Self, ParseUuidError> {
                text.parse().map(Self)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", stringify!($name), self.0)
            }
        }
    };
}

number!(
    /// A broker's `node.id`. Never negative.
    BrokerId(i32)
);
number!(
    /// A controller's `node.id`. Never negative.
    ControllerId(i32)
);
number!(
    /// The index of a partition within its topic, from 0.
    PartitionIndex(i32)
);
number!(
    /// The leader epoch of a partition. Losing the leader also increments it (R3.2).
    LeaderEpoch(i32)
);
number!(
    /// The number of changes applied to a partition (R3.1).
    PartitionEpoch(i32)
);
number!(
    /// The epoch of one broker incarnation: the metadata offset at which its registration was decided (R1.3).
    BrokerEpoch(i64)
);
number!(
    /// The position of a record in the metadata log. Offsets are dense, one per record, and are not Raft indexes.
    MetadataOffset(i64)
);
number!(
    /// A Raft term of the controller quorum.
    Term(u64)
);
number!(
    /// A producer ID. The controller allocates them to brokers in blocks (R4.70).
    ProducerId(i64)
);

identity!(
    /// A topic ID. A topic that is recreated under the same name gets a new one.
    TopicId
);
identity!(
    /// The ID of a log directory, from its `meta.properties`.
    DirectoryId
);
identity!(
    /// A random ID that a broker generates at each start. It distinguishes a restart from a retry (R1.1).
    IncarnationId
);

/// The position of a record in its partition. It is never negative in a log, but a request may contain any value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Offset(pub i64);

impl Offset {
    /// The offset of the first record of a new log.
    pub const ZERO: Self = Self(0);

    /// Returns the following offset. It saturates, because clients choose offsets.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for Offset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// A partition, identified by topic ID and index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionId {
    pub topic: TopicId,
    pub index: PartitionIndex,
}

impl fmt::Display for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.index)
    }
}

impl DirectoryId {
    /// The replica exists, its directory is not chosen yet (R3.12). Counts as online.
    pub const UNASSIGNED: Self = Self(Uuid(1));
    /// The replica's directory is lost (R3.12). Counts as offline.
    pub const LOST: Self = Self(Uuid(2));
    /// The replica's directory is unknown, as before directories were tracked (R3.12). Counts as online.
    pub const MIGRATING: Self = Self(Uuid(0));

    /// Returns true for the first hundred IDs, which are reserved and never name a real directory (R1.1 row 5).
    #[must_use]
    pub fn is_reserved(self) -> bool {
        self.0.0 < 100
    }
}

impl ProducerId {
    /// The first ID of mirrored producers. A cluster allocates only lower IDs, also after the gap of a rollback.
    pub const FIRST_MIRRORED: Self = Self(1 << 54);

    /// Clusters count their IDs from zero, and none gets this far. One that has had a mirror continues above, at a
    /// reading of its clock, so that its IDs differ from those of every other cluster.
    pub const FIRST_UNIQUE: Self = Self(1 << 40);

    /// Returns the ID that a source's producer has in a mirror. It is an addition, so that the producers of a source and
    /// those that the source has mirrored itself stay apart.
    #[must_use]
    pub const fn mirrored(self) -> Self {
        let step = Self::FIRST_MIRRORED.0;
        Self(step + self.0 % (i64::MAX - step))
    }

    /// Returns true if the producer wrote to another cluster.
    #[must_use]
    pub const fn is_mirrored(self) -> bool {
        self.0 >= Self::FIRST_MIRRORED.0
    }
}
