//! The result of `replay`.

use std::collections::BTreeMap;

use cli_io::terminal::table::pluralize;
use serde::Serialize;

/// The work that a replay has done or, in a dry run, would do.
#[derive(Debug, Default, Serialize)]
pub struct Replayed {
    /// The dead-letter topic.
    pub topic: String,
    pub written: bool,
    /// The number of records that each topic has got.
    pub destinations: BTreeMap<String, u64>,
    /// The records whose contents come from the dead letter, and not from the original.
    pub copies: u64,
    /// The records that lack their own headers, because the original was not available.
    pub without_headers: u64,
    /// The selected dead letters that cannot be replayed.
    pub skipped: u64,
    pub partitions: Vec<PartitionProgress>,
    /// The offsets that remained at the start.
    #[serde(skip)]
    pub selected: Vec<PartitionProgress>,
}

/// The offsets of a partition of the dead-letter topic that remain to be replayed.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct PartitionProgress {
    pub partition: i32,
    pub next_offset: i64,
    pub end_offset: i64,
}

impl Replayed {
    /// Describes the result, and how to continue.
    pub fn lines(&self) -> Vec<String> {
        let topic = &self.topic;
        let (wrote, will) = if self.written {
            ("wrote", "will")
        } else {
            ("would write", "would")
        };
        let mut lines = Vec::new();
        for (destination, count) in &self.destinations {
            lines.push(format!(
                "{wrote} {} from {topic} to {destination}; all groups of {destination} {will} see the records again",
                pluralize(*count, "record")
            ));
        }
        if lines.is_empty() {
            lines.push(format!("{wrote} no record from {topic}"));
        }
        if self.copies > 0 {
            lines.push(format!(
                "no original confirms the contents of {}, which any writer of {topic} can have chosen",
                pluralize(self.copies, "record")
            ));
        }
        if self.without_headers > 0 {
            lines.push(format!(
                "the headers of {} cannot be restored",
                pluralize(self.without_headers, "record")
            ));
        }
        if self.skipped > 0 {
            lines.push(format!(
                "{} of {topic} cannot be replayed",
                pluralize(self.skipped, "record")
            ));
        }
        if self.written && !self.destinations.is_empty() {
            lines.push(format!(
                "the dead letters stay in {topic}; to continue without duplicates, run the command once for each of these positions:"
            ));
            for progress in &self.partitions {
                lines.push(format!(
                    "  --partition {} --offset {}",
                    progress.partition, progress.next_offset
                ));
            }
        }
        lines
    }
}
