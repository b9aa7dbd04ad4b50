//! The file `scrub-checkpoint`, from which the scrub resumes after a restart.
//!
//! ```text
//! started MS                          when the latest cycle started
//! checked MS                          every log has been checked since then, or the first cycle started then
//! next TOPIC-ID PARTITION OFFSET      where that cycle continues, unless it is done
//! ```
//! A file that is missing or damaged only starts a new cycle.

use std::fmt::Write as _;

use host::WallMs;
use ids::{Offset, PartitionId, PartitionIndex, TopicId};

pub(super) const FILE_NAME: &str = "scrub-checkpoint";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cycle {
    pub started: WallMs,
    pub checked_since: WallMs,
    pub next: Option<(PartitionId, Offset)>,
}

impl Cycle {
    pub(super) fn format(&self) -> String {
        let mut text = format!("started {}\nchecked {}\n", self.started.0, self.checked_since.0);
        if let Some((id, offset)) = self.next {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "next {} {} {offset}", id.topic, id.index.0);
        }
        text
    }

    pub(super) fn parse(text: &str) -> Option<Cycle> {
        let fields: Vec<&str> = text.split_whitespace().collect();
        let ["started", started, "checked", checked, rest @ ..] = &fields[..] else {
            return None;
        };
        let next = match rest {
            [] => None,
            ["next", topic, partition, offset] => {
                let id = PartitionId {
                    topic: TopicId(topic.parse().ok()?),
                    index: PartitionIndex(partition.parse().ok()?),
                };
                Some((id, Offset(offset.parse().ok()?)))
            }
            _ => return None,
        };
        Some(Cycle {
            started: WallMs(started.parse().ok()?),
            checked_since: WallMs(checked.parse().ok()?),
            next,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_cycle_is_read_as_it_was_written(started: i64, checked: i64, next: Option<([u8; 16], i32, i64)>) {
            let next = next.map(|(topic, index, offset)| {
                let topic = TopicId(ids::Uuid::from_bytes(topic));
                (PartitionId { topic, index: PartitionIndex(index) }, Offset(offset))
            });
            let cycle = Cycle { started: WallMs(started), checked_since: WallMs(checked), next };
            prop_assert_eq!(Cycle::parse(&cycle.format()), Some(cycle));
        }

        #[test]
        fn other_text_is_no_cycle(text in prop::collection::vec(any::<char>(), 0..40)) {
            prop_assert_eq!(Cycle::parse(&String::from_iter(text)), None);
        }
    }
}
