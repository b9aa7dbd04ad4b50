//! What was seen of a simulated quorum, in order: all that the invariants may look at.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use bytes::Bytes;

/// One controller, counted from 0.
pub type NodeIndex = usize;

/// An entry as it stands in a log: its term, and a checksum of its bytes.
pub type Entry = (u64, u32);

/// A log that was looked at.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Log {
    /// Entries with an index below this are only in a snapshot.
    pub begin: u64,
    /// By index.
    pub entries: BTreeMap<u64, Entry>,
}

/// Something that was seen.
#[derive(Clone, PartialEq, Eq)]
pub enum Observation {
    /// A process began, with a snapshot up to a position.
    Started {
        node: NodeIndex,
        incarnation: u32,
        position: u64,
    },
    /// A process that nobody had hurt ended, or could not start.
    Crashed { node: NodeIndex, reason: String },
    /// A vote became durable; `won` when it says whom the majority has chosen, which no vote of its own can undo.
    Voted {
        directory: String,
        term: u64,
        candidate: u64,
        won: bool,
    },
    /// A controller said that it leads, with this log.
    BecameLeader { node: NodeIndex, term: u64, log: Log },
    /// A log was looked at.
    LogObserved { node: NodeIndex, log: Log },
    /// A process was told that an entry is committed. `durable_on` counts the voters' disks that would keep it then.
    Applied {
        node: NodeIndex,
        incarnation: u32,
        position: u64,
        term: u64,
        batch: Option<Bytes>,
        durable_on: usize,
        needed: usize,
    },
    /// A process was given a snapshot up to a position in place of entries.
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
    /// A client was told that a block of producer ids is its own.
    Acknowledged { node: NodeIndex, term: u64, first: i64 },
    /// A client was told that nothing came of its command here.
    Rejected { node: NodeIndex },
    /// A change of the voters is committed, by their directories; `behind` are new ones that lack the membership before it.
    VotersChanged {
        added: BTreeSet<String>,
        removed: BTreeSet<String>,
        behind: BTreeSet<String>,
    },
    /// The quorum was disturbed.
    Fault(String),
    /// Everything was healed long ago, and this is how far each one is.
    Healed { ends: Vec<Option<i64>>, voters: usize },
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

/// Facts with their moments.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// In the order in which they were seen.
    pub observations: Vec<(Duration, Observation)>,
}

impl History {
    /// Notes a fact.
    pub fn record(&mut self, when: Duration, observation: Observation) {
        self.observations.push((when, observation));
    }

    /// The facts without their moments.
    pub fn iter(&self) -> impl Iterator<Item = &Observation> {
        self.observations.iter().map(|(_, observation)| observation)
    }

    /// One number for all of it, equal for equal runs.
    pub fn digest(&self) -> u32 {
        (self.observations.iter()).fold(0, |accumulated, (when, observation)| {
            crc32c::crc32c_append(accumulated, format!("{when:?} {observation:?}\n").as_bytes())
        })
    }

    /// How many facts there are of a kind.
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
