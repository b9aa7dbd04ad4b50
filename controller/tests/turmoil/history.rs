//! The ordered observations of a simulated quorum. They are the only input of the invariants.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use bytes::Bytes;

/// A controller's index, from 0.
pub type NodeIndex = usize;

/// A log entry: its term, and a checksum of its bytes.
pub type Entry = (u64, u32);

/// An observed log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Log {
    /// Entries with an index below this are only in a snapshot.
    pub begin: u64,
    /// By index.
    pub entries: BTreeMap<u64, Entry>,
}

/// An observed event.
#[derive(Clone, PartialEq, Eq)]
pub enum Observation {
    /// A process started from a snapshot at `position`.
    Started {
        node: NodeIndex,
        incarnation: u32,
        position: u64,
    },
    /// A process exited without an injected fault, or failed to start.
    Crashed {
        node: NodeIndex,
        reason: String,
    },
    /// A vote became durable. `won` means that it records the majority's choice, which the node's own vote cannot undo.
    Voted {
        directory: String,
        term: u64,
        candidate: u64,
        won: bool,
    },
    /// A controller reported that it leads, with this log.
    BecameLeader {
        node: NodeIndex,
        term: u64,
        log: Log,
    },
    LogObserved {
        node: NodeIndex,
        log: Log,
    },
    /// A process applied a committed entry. `durable_on` counts the voters' disks that had it durably at that time.
    Applied {
        node: NodeIndex,
        incarnation: u32,
        position: u64,
        term: u64,
        batch: Option<Bytes>,
        durable_on: usize,
        needed: usize,
    },
    /// A process installed a snapshot up to `position`.
    SnapshotInstalled {
        node: NodeIndex,
        incarnation: u32,
        position: u64,
    },
    /// A process published an image.
    Published {
        node: NodeIndex,
        incarnation: u32,
        next_offset: i64,
        digest: u32,
    },
    /// A client was allocated a block of producer IDs.
    Acknowledged {
        node: NodeIndex,
        term: u64,
        first: i64,
    },
    /// A client's command was rejected.
    Rejected {
        node: NodeIndex,
    },
    /// A voter change was committed, with voters identified by directory. `behind` lists new voters that lack the
    /// previous membership.
    VotersChanged {
        added: BTreeSet<String>,
        removed: BTreeSet<String>,
        behind: BTreeSet<String>,
    },
    /// A fault was injected.
    Fault(String),
    /// The state of each controller after all faults have healed.
    Healed {
        ends: Vec<Option<i64>>,
        voters: usize,
    },
}

impl fmt::Debug for Observation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Started {
                node,
                incarnation,
                position,
            } => write!(f, "{node}/{incarnation} begins at {position}"),
            Self::Crashed { node, reason } => write!(f, "{node} died: {reason}"),
            Self::Voted {
                directory,
                term,
                candidate,
                won,
            } => {
                let how = if *won { "follows" } else { "votes for" };
                write!(f, "{directory} {how} {candidate} in term {term}")
            }
            Self::BecameLeader { node, term, log } => {
                let end = log
                    .entries
                    .last_key_value()
                    .map_or(log.begin, |(index, _)| index + 1);
                write!(
                    f,
                    "{node} leads term {term} with a log from {} to {end}",
                    log.begin
                )
            }
            Self::LogObserved { node, .. } => write!(f, "{node}: its log was looked at"),
            Self::Applied {
                node,
                incarnation,
                position,
                term,
                batch,
                durable_on,
                ..
            } => {
                let bytes = batch.as_ref().map_or(0, Bytes::len);
                write!(
                    f,
                    "{node}/{incarnation} applies {position} of term {term}, {bytes} bytes, on {durable_on} disks"
                )
            }
            Self::SnapshotInstalled {
                node,
                incarnation,
                position,
            } => {
                write!(f, "{node}/{incarnation} is given a snapshot up to {position}")
            }
            Self::Published {
                node,
                incarnation,
                next_offset,
                digest,
            } => write!(
                f,
                "{node}/{incarnation} publishes offset {next_offset}, {digest:08x}"
            ),
            Self::Acknowledged { node, term, first } => {
                write!(f, "{node} acknowledges ids from {first} in term {term}")
            }
            Self::Rejected { node } => write!(f, "{node} refuses"),
            Self::VotersChanged { added, removed, .. } => write!(f, "voters: +{added:?} -{removed:?}"),
            Self::Fault(what) => write!(f, "fault: {what}"),
            Self::Healed { ends, voters } => write!(f, "healed: {ends:?}, {voters} voters"),
        }
    }
}

/// Timestamped observations.
#[derive(Clone, Debug, Default)]
pub struct History {
    pub observations: Vec<(Duration, Observation)>,
}

impl History {
    /// Records an observation.
    pub fn record(&mut self, when: Duration, observation: Observation) {
        self.observations.push((when, observation));
    }

    /// Iterates over the observations without their timestamps.
    pub fn iter(&self) -> impl Iterator<Item = &Observation> {
        self.observations.iter().map(|(_, observation)| observation)
    }

    /// Returns a checksum of the history, which is equal for identical runs.
    pub fn digest(&self) -> u32 {
        (self.observations.iter()).fold(0, |accumulated, (when, observation)| {
            crc32c::crc32c_append(accumulated, format!("{when:?} {observation:?}\n").as_bytes())
        })
    }

    /// Counts the observations that match a predicate.
    pub fn count(&self, of: impl Fn(&Observation) -> bool) -> usize {
        self.iter().filter(|observation| of(observation)).count()
    }
}

#[cfg(test)]
impl FromIterator<Observation> for History {
    fn from_iter<I: IntoIterator<Item = Observation>>(observations: I) -> History {
        let seconds = |n: usize| Duration::from_secs(n as u64);
        let observations = observations.into_iter().enumerate();
        History {
            observations: observations
                .map(|(n, observation)| (seconds(n), observation))
                .collect(),
        }
    }
}
