//! Names several partitions in one finding.

use text::amounts::pluralize;
use text::list::join_first;
use text::shell::shell_operand;

use crate::code::Code;
use crate::finding::Finding;
use crate::snapshot::UnhealthyPartition;

/// The number of partitions that a summary names.
const NAMED_MAX: usize = 3;

/// Names the first partitions, and counts the others.
pub(super) fn names(partitions: &[(&str, i32)]) -> String {
    let first = partitions
        .iter()
        .take(NAMED_MAX)
        .map(|(topic, index)| format!("{topic}-{index}"));
    match partitions.len().saturating_sub(NAMED_MAX) {
        0 => join_first(first, NAMED_MAX),
        rest => format!(
            "{} and {}",
            join_first(first, NAMED_MAX),
            pluralize(rest, "more partition")
        ),
    }
}

/// Parses TOPIC-NUMBER.
pub(crate) fn parse_name(name: &str) -> Option<(&str, i32)> {
    let (topic, index) = name.rsplit_once('-')?;
    Some((topic, index.parse().ok()?))
}

/// Partitions with the same problem and the same steps. The first stands for all in the causes and commands.
pub(super) struct Group<'a> {
    pub code: Code,
    pub first: &'a UnhealthyPartition,
    pub partitions: Vec<(&'a str, i32)>,
}

impl Group<'_> {
    /// Returns the first partition as the operand of a command.
    pub fn operand(&self) -> String {
        shell_operand(&format!("{}-{}", self.first.topic, self.first.partition))
    }

    /// Creates the finding. `state` is the predicate for one partition and for several.
    pub fn finding(&self, state: [&str; 2], reason: &str) -> Finding {
        let state = state[usize::from(self.partitions.len() > 1)];
        let mut finding = Finding::new(
            self.code,
            format!("{} {state}, because {reason}", names(&self.partitions)),
        );
        finding.subject.brokers.extend(&self.first.offline);
        finding.partitions(self.partitions.iter().copied())
    }
}

pub(super) fn sorted(ids: &[i32]) -> Vec<i32> {
    let mut ids = ids.to_vec();
    ids.sort_unstable();
    ids
}
