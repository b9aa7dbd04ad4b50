//! The file in which all members of a group report what they own and read, and the check that no partition has two
//! owners.
//!
//! Every process appends each line with one write, so the order of the lines is the order of the events and no clocks
//! are compared. A member reports a revocation before it acknowledges it, and an assignment after it has received it.
//!
//! ```text
//! NAME assigned PARTITION
//! NAME revoked PARTITION
//! NAME lost PARTITION       the member has learned that it was removed from the group
//! NAME read INDEX           the index of the record in the load
//! NAME stopped 0            written by the check, after SIGKILL or SIGSTOP
//! ```
#![cfg(feature = "nightly")]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::File;
use std::io::{Read, Write};
use std::path::Path;

use anyhow::{Context, Result, bail};

const FILE_NAME: &str = "events";

/// Appends the events of one member.
pub struct EventWriter {
    member: String,
    file: File,
}

impl EventWriter {
    pub fn open(dir: &Path, member: &str) -> Result<EventWriter> {
        Ok(EventWriter {
            member: member.to_owned(),
            file: File::options().append(true).open(dir.join(FILE_NAME))?,
        })
    }

    pub fn write(&self, kind: &str, number: impl Display) -> Result<()> {
        let line = format!("{} {kind} {number}\n", self.member);
        Ok((&self.file).write_all(line.as_bytes())?)
    }
}

/// Follows the file as it grows.
pub struct EventReader {
    file: File,
    incomplete_line: String,
}

impl EventReader {
    /// Creates the empty file in `dir`.
    pub fn create(dir: &Path) -> Result<EventReader> {
        File::create(dir.join(FILE_NAME))?;
        Ok(EventReader {
            file: File::open(dir.join(FILE_NAME))?,
            incomplete_line: String::new(),
        })
    }

    /// Applies the lines that were added since the last call.
    pub fn read_into(&mut self, history: &mut GroupHistory) -> Result<()> {
        self.file.read_to_string(&mut self.incomplete_line)?;
        let end = self.incomplete_line.rfind('\n').map_or(0, |at| at + 1);
        let complete: String = self.incomplete_line.drain(..end).collect();
        complete.lines().try_for_each(|line| history.apply(line))
    }
}

/// The result of all events so far.
#[derive(Default)]
pub struct GroupHistory {
    /// The current owner of each partition.
    pub owners: BTreeMap<usize, String>,
    /// One entry for each partition that was assigned while another member owned it.
    pub conflicts: Vec<String>,
    /// How often any partition was assigned.
    pub assignments: u64,
    /// The indexes of the records that were read.
    pub read: BTreeSet<usize>,
    /// How many records each member has read, including duplicates.
    pub read_counts: BTreeMap<String, usize>,
    line_count: usize,
}

impl GroupHistory {
    /// Returns the partitions that `member` owns.
    pub fn owned_by(&self, member: &str) -> BTreeSet<usize> {
        let owned = self.owners.iter().filter(|(_, owner)| *owner == member);
        owned.map(|(partition, _)| *partition).collect()
    }

    fn apply(&mut self, line: &str) -> Result<()> {
        self.line_count += 1;
        let [member, kind, number] = line.split(' ').collect::<Vec<_>>()[..] else {
            bail!("the event {line:?} does not have three words");
        };
        let number: usize = number.parse().with_context(|| format!("the event {line:?}"))?;
        match kind {
            "assigned" => {
                self.assignments += 1;
                let previous = self.owners.insert(number, member.to_owned());
                if let Some(owner) = previous.filter(|owner| owner != member) {
                    let at = self.line_count;
                    self.conflicts.push(format!(
                        "event {at}: {member} got partition {number} while {owner} owned it"
                    ));
                }
            }
            // A member that was paused reports its loss when the partition already has a new owner.
            "revoked" | "lost" => self
                .owners
                .retain(|partition, owner| *partition != number || owner != member),
            "stopped" => self.owners.retain(|_, owner| owner != member),
            "read" => {
                self.read.insert(number);
                *self.read_counts.entry(member.to_owned()).or_default() += 1;
            }
            _ => bail!("the event {line:?} is unknown"),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn history(lines: &[&str]) -> GroupHistory {
        let mut history = GroupHistory::default();
        lines.iter().for_each(|line| history.apply(line).unwrap());
        history
    }

    #[test]
    fn an_assignment_before_the_revocation_is_a_conflict() {
        let history = history(&["a assigned 3", "b assigned 3", "a revoked 3"]);
        assert_eq!(history.conflicts, ["event 2: b got partition 3 while a owned it"]);
    }

    #[test]
    fn an_assignment_after_the_revocation_is_no_conflict() {
        assert!(
            history(&["a assigned 3", "a revoked 3", "b assigned 3"])
                .conflicts
                .is_empty()
        );
    }

    #[test]
    fn a_paused_member_owns_nothing_and_its_late_loss_changes_nothing() {
        let history = history(&["a assigned 3", "a stopped 0", "b assigned 3", "a lost 3"]);
        assert!(history.conflicts.is_empty());
        assert_eq!(history.owned_by("b"), BTreeSet::from([3]));
    }
}
