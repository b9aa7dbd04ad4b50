//! Kafka's small text files: checkpoints, `partition.metadata` and the clean shutdown marker.
//!
//! Formats and parses the exact bytes that Kafka uses (L-1, L-3, L-4, L-5). A file that cannot be parsed gives `None`,
//! and each caller decides what a missing file means. This module must not touch the disk.

use std::collections::BTreeMap;
use std::fmt::{Display, Write};

use crate::leader_epoch_cache::EpochEntry;
use crate::types::TopicPartition;
use ids::{IncarnationId, LeaderEpoch, Offset, TopicId};

/// The marker of a clean shutdown (L-5).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "CleanShutdownFileHandler")]
pub struct CleanShutdown {
    /// The epoch of the last broker process that served from this directory, if the marker has one.
    pub broker_epoch: Option<i64>,
    /// Later processes that stopped before they received a broker epoch, oldest first. Kafka does not write this field.
    pub unserved: Vec<IncarnationId>,
}

/// Formats an offset checkpoint, with `topic partition offset` on each line.
pub(crate) fn format_offsets(offsets: &BTreeMap<TopicPartition, Offset>) -> String {
    format_partitions(offsets)
}

/// Reads what [`format_offsets`] writes.
pub(crate) fn parse_offsets(text: &str) -> Option<BTreeMap<TopicPartition, Offset>> {
    parse_partitions(text, |offset| {
        offset.parse().ok().map(Offset).filter(|offset| offset.0 >= 0)
    })
}

/// What a log knew of its committed records, besides their end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommittedEpoch {
    /// A later topic may get the log's name.
    pub topic: TopicId,
    /// The leader epoch of the last committed record, unless all were deleted.
    pub epoch: Option<LeaderEpoch>,
    pub log_start: Offset,
}

/// Formats `topic partition topicId:epoch:logStartOffset` on each line, with -1 for no epoch. Kafka has no such file.
pub(crate) fn format_committed_epochs(epochs: &BTreeMap<TopicPartition, CommittedEpoch>) -> String {
    let values = epochs.iter().map(|(partition, value)| {
        let epoch = value.epoch.map_or(-1, |epoch| epoch.0);
        (
            partition.clone(),
            format!("{}:{epoch}:{}", value.topic, value.log_start),
        )
    });
    format_partitions(&values.collect::<BTreeMap<_, _>>())
}

/// Reads what [`format_committed_epochs`] writes.
pub(crate) fn parse_committed_epochs(text: &str) -> Option<BTreeMap<TopicPartition, CommittedEpoch>> {
    parse_partitions(text, |value| {
        let (topic, rest) = value.split_once(':')?;
        let (epoch, log_start) = rest.split_once(':')?;
        let epoch: i32 = epoch.parse().ok()?;
        Some(CommittedEpoch {
            topic: topic.parse().ok()?,
            epoch: (epoch >= 0).then_some(LeaderEpoch(epoch)),
            log_start: Offset(log_start.parse().ok()?),
        })
    })
}

fn format_partitions(values: &BTreeMap<TopicPartition, impl Display>) -> String {
    let mut text = format!("0\n{}\n", values.len());
    for (partition, value) in values {
        let _ = writeln!(text, "{} {} {value}", partition.topic, partition.partition);
    }
    text
}

fn parse_partitions<T>(text: &str, parse: impl Fn(&str) -> Option<T>) -> Option<BTreeMap<TopicPartition, T>> {
    parse_lines(text, |line| {
        let mut fields = line.split(' ');
        let topic = fields.next()?.to_owned();
        let partition = fields.next()?.parse().ok()?;
        let value = parse(fields.next()?)?;
        let is_valid = fields.next().is_none() && !topic.is_empty();
        is_valid.then_some((TopicPartition { topic, partition }, value))
    })
}

/// Formats the list of logs without a directory, with `topic partition topicId` on each line. Kafka has no such file.
pub(crate) fn format_empty_logs(logs: &BTreeMap<TopicPartition, TopicId>) -> String {
    format_partitions(logs)
}

/// Reads what [`format_empty_logs`] writes.
pub(crate) fn parse_empty_logs(text: &str) -> Option<BTreeMap<TopicPartition, TopicId>> {
    parse_partitions(text, |topic_id| topic_id.parse().ok())
}

/// Formats a leader epoch checkpoint, with `epoch startOffset` on each line.
pub(crate) fn format_epochs(entries: &[EpochEntry]) -> String {
    let mut text = format!("0\n{}\n", entries.len());
    for entry in entries {
        let _ = writeln!(text, "{} {}", entry.epoch, entry.start);
    }
    text
}

/// Reads what [`format_epochs`] writes.
pub(crate) fn parse_epochs(text: &str) -> Option<Vec<EpochEntry>> {
    parse_lines(text, |line| {
        let (epoch, start) = line.split_once(' ')?;
        let entry = EpochEntry {
            epoch: LeaderEpoch(epoch.parse().ok()?),
            start: Offset(start.parse().ok()?),
        };
        (entry.epoch.0 >= 0 && entry.start.0 >= 0).then_some(entry)
    })
}

/// Parses a version line, a count line, and exactly that many entries.
fn parse_lines<T, C: FromIterator<T>>(text: &str, entry: impl Fn(&str) -> Option<T>) -> Option<C> {
    // A truncated line could still parse as an entry with a smaller number.
    let mut lines = text.strip_suffix('\n')?.split('\n');
    if lines.next()? != "0" {
        return None;
    }
    let count: usize = lines.next()?.parse().ok()?;
    let entries: Vec<T> = lines.map(entry).collect::<Option<_>>()?;
    (entries.len() == count).then(|| entries.into_iter().collect())
}

/// Formats `topic partition reason` on each line. Kafka has no such file.
pub(crate) fn format_untrusted_logs(logs: &BTreeMap<TopicPartition, String>) -> String {
    format_partitions(logs)
}

/// Reads what [`format_untrusted_logs`] writes.
pub(crate) fn parse_untrusted_logs(text: &str) -> Option<BTreeMap<TopicPartition, String>> {
    parse_partitions(text, |reason| Some(reason.to_owned()))
}

/// Appends a line with the CRC-32C of `lines`. Only files that Kafka does not have can take one.
pub(crate) fn with_checksum(lines: &str) -> String {
    format!("{lines}checksum {}\n", crc32c::crc32c(lines.as_bytes()))
}

/// Returns the lines that [`with_checksum`] was given, unless the text is damaged.
pub(crate) fn verified_lines(text: &str) -> Option<&str> {
    let (lines, checksum) = text.strip_suffix('\n')?.rsplit_once("checksum ")?;
    (checksum.parse() == Ok(crc32c::crc32c(lines.as_bytes()))).then_some(lines)
}

/// The contents of `partition.metadata`.
pub(crate) fn format_partition_metadata(topic: TopicId) -> String {
    format!("version: 0\ntopic_id: {topic}")
}

/// Reads what [`format_partition_metadata`] writes.
pub(crate) fn parse_partition_metadata(text: &str) -> Option<TopicId> {
    let mut lines = text.lines();
    let version = lines.next()?.strip_prefix("version:")?.trim();
    let topic = lines.next()?.strip_prefix("topic_id:")?.trim();
    if version != "0" {
        return None;
    }
    topic.parse().ok()
}

/// The contents of `.kafka_cleanshutdown`.
pub(crate) fn format_clean_shutdown(marker: &CleanShutdown) -> String {
    let epoch = marker.broker_epoch.unwrap_or(-1);
    let unserved: Vec<String> = marker.unserved.iter().map(|id| format!("\"{id}\"")).collect();
    let unserved = if unserved.is_empty() {
        String::new()
    } else {
        format!(",\"unserved\":[{}]", unserved.join(","))
    };
    format!("{{\"version\":0,\"brokerEpoch\":{epoch}{unserved}}}")
}

/// Parses the output of [`format_clean_shutdown`]. An empty marker, as old Kafka versions write it, is valid too.
pub(crate) fn parse_clean_shutdown(text: &str) -> CleanShutdown {
    CleanShutdown {
        broker_epoch: json_field(text, "brokerEpoch").and_then(parse_epoch),
        unserved: json_field(text, "unserved")
            .map(parse_unserved)
            .unwrap_or_default(),
    }
}

/// Returns the text after `"key":`.
fn json_field<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let (_, rest) = text.split_once(&format!("\"{key}\""))?;
    rest.trim_start().strip_prefix(':').map(str::trim_start)
}

fn parse_epoch(value: &str) -> Option<i64> {
    let is_number = |c: char| c == '-' || c.is_ascii_digit();
    let digits = value.split(|c| !is_number(c)).next()?;
    digits.parse().ok().filter(|epoch| *epoch >= 0)
}

/// Parses a list of incarnation IDs, skipping invalid entries.
fn parse_unserved(value: &str) -> Vec<IncarnationId> {
    let list = value.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    let ids = list.map(|(ids, _)| ids.split(',')).into_iter().flatten();
    ids.filter_map(|id| id.trim().trim_matches('"').parse().ok())
        .collect()
}

#[cfg(test)]
mod tests {

    use super::*;

    fn partition(topic: &str, partition: i32) -> TopicPartition {
        TopicPartition {
            topic: topic.into(),
            partition,
        }
    }

    #[test]
    fn an_offset_checkpoint_has_kafkas_format() {
        let offsets = BTreeMap::from([(partition("b", 0), Offset(7)), (partition("a.x", 11), Offset(0))]);
        let text = format_offsets(&offsets);

        assert_eq!(text, "0\n2\na.x 11 0\nb 0 7\n");
        assert_eq!(parse_offsets(&text), Some(offsets));
    }

    #[test]
    fn a_torn_checkpoint_is_none() {
        let text = "0\n2\na 0 12\nb 0 34\n";
        for cut in 0..text.len() {
            assert_eq!(parse_offsets(&text[..cut]), None, "{:?}", &text[..cut]);
        }
        assert_eq!(parse_offsets("1\n0\n"), None);
        assert_eq!(parse_offsets("0\n1\na 0 -5\n"), None);
        assert_eq!(parse_offsets("0\n0\n"), Some(BTreeMap::new()));
        assert_eq!(parse_epochs("0\n1\n\0\0\0\n"), None);
    }

    proptest::proptest! {
        #[test]
        fn committed_epochs_are_read_back_unless_they_are_torn(epoch in -1..9_i32, log_start in 0..i64::MAX) {
            let value = CommittedEpoch {
                topic: "ASNFZ4mrze_-3LqYdlQyEA".parse().unwrap(),
                epoch: (epoch >= 0).then_some(LeaderEpoch(epoch)),
                log_start: Offset(log_start),
            };
            let epochs = BTreeMap::from([(partition("a", 1), value)]);
            let text = format_committed_epochs(&epochs);

            assert_eq!(parse_committed_epochs(&text), Some(epochs));
            for cut in 0..text.len() {
                assert_eq!(parse_committed_epochs(&text[..cut]), None);
            }
        }
    }

    #[test]
    fn an_epoch_checkpoint_has_kafkas_format() {
        let entries = vec![
            EpochEntry {
                epoch: LeaderEpoch(0),
                start: Offset(0),
            },
            EpochEntry {
                epoch: LeaderEpoch(5),
                start: Offset(1_000),
            },
        ];
        let text = format_epochs(&entries);

        assert_eq!(text, "0\n2\n0 0\n5 1000\n");
        assert_eq!(parse_epochs(&text), Some(entries));
    }

    #[test]
    fn partition_metadata_has_kafkas_format() {
        let topic = "ASNFZ4mrze_-3LqYdlQyEA".parse::<TopicId>().unwrap();
        assert_eq!(
            format_partition_metadata(topic),
            "version: 0\ntopic_id: ASNFZ4mrze_-3LqYdlQyEA"
        );
        assert_eq!(
            parse_partition_metadata("version: 0\ntopic_id: ASNFZ4mrze_-3LqYdlQyEA\n"),
            Some(topic)
        );
        assert_eq!(
            parse_partition_metadata("version: 1\ntopic_id: ASNFZ4mrze_-3LqYdlQyEA"),
            None
        );
        assert_eq!(parse_partition_metadata(""), None);
    }

    #[test]
    fn the_clean_shutdown_marker_contains_the_broker_epoch() {
        let marker = CleanShutdown {
            broker_epoch: Some(42),
            unserved: Vec::new(),
        };
        assert_eq!(
            format_clean_shutdown(&marker),
            "{\"version\":0,\"brokerEpoch\":42}"
        );
        for (text, broker_epoch) in [
            ("{\"version\":0,\"brokerEpoch\":42}", Some(42)),
            ("{ \"brokerEpoch\" : 7 , \"version\" : 0 }", Some(7)),
            ("{\"version\":0,\"brokerEpoch\":-1}", None),
            ("", None),
        ] {
            let expected = CleanShutdown {
                broker_epoch,
                unserved: Vec::new(),
            };
            assert_eq!(parse_clean_shutdown(text), expected, "{text}");
        }
    }

    #[test]
    fn the_clean_shutdown_marker_names_the_processes_that_did_not_serve() {
        let marker = CleanShutdown {
            broker_epoch: Some(4),
            unserved: vec![
                IncarnationId(ids::Uuid::from_bytes([0; 16])),
                IncarnationId(ids::Uuid::from_bytes([255; 16])),
            ],
        };
        let text = format_clean_shutdown(&marker);
        let (first, second) = ("A".repeat(22), format!("{}w", "_".repeat(21)));
        assert_eq!(
            text,
            format!("{{\"version\":0,\"brokerEpoch\":4,\"unserved\":[\"{first}\",\"{second}\"]}}")
        );
        assert_eq!(parse_clean_shutdown(&text), marker);

        for list in ["[]", "[\"short\", 7", "{}", "[,]"] {
            let text = format!("{{\"unserved\" : {list}, \"brokerEpoch\" : 4}}");
            let found = parse_clean_shutdown(&text);
            assert_eq!((found.broker_epoch, found.unserved), (Some(4), vec![]), "{text}");
        }
    }
}
