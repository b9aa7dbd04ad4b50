//! Reports partitions that are stored in more than one log directory (L-25), all in one error and with the facts that
//! distinguish the copies.
//!
//! This module must not choose a copy. The broker cannot know who copied a log or why.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use host::WallMs;
use local_log::{LogHost, LogSummary, TopicPartition};

use super::directory::DirIndex;

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;

/// The maximum number of partitions listed by name. Each listed copy is read, and a whole directory may have been
/// copied.
const LISTED_MAX: usize = 20;

/// The partitions with more than one log.
#[derive(Clone, Debug)]
pub struct DuplicateLogs {
    /// The first [`LISTED_MAX`] partitions.
    listed: Vec<DuplicatePartition>,
    /// The total number, including those not listed.
    count: usize,
}

/// A partition with more than one log.
#[derive(Clone, Debug)]
struct DuplicatePartition {
    partition: TopicPartition,
    copies: Vec<DuplicateLog>,
}

#[derive(Clone, Debug)]
struct DuplicateLog {
    path: PathBuf,
    summary: LogSummary,
    now: WallMs,
}

/// Returns the directory of each partition.
///
/// # Errors
/// A partition is stored in several directories.
pub(super) fn unique_locations(
    host: &LogHost,
    paths: &[PathBuf],
    found: BTreeMap<TopicPartition, Vec<DirIndex>>,
    now: WallMs,
) -> Result<BTreeMap<TopicPartition, DirIndex>, DuplicateLogs> {
    let mut locations = BTreeMap::new();
    let mut listed = Vec::new();
    let mut count = 0;
    for (partition, dirs) in found {
        if let [only] = dirs[..] {
            locations.insert(partition, only);
            continue;
        }
        count += 1;
        if listed.len() == LISTED_MAX {
            continue;
        }
        let copy = |dir: &DirIndex| {
            let path = paths[dir.0].join(partition.to_string());
            let summary = LogSummary::read(host, &path);
            DuplicateLog { path, summary, now }
        };
        let copies = dirs.iter().map(copy).collect();
        listed.push(DuplicatePartition { partition, copies });
    }
    if listed.is_empty() {
        Ok(locations)
    } else {
        Err(DuplicateLogs { listed, count })
    }
}

/// One line with the cause and the fix, one per listed partition, and one with the number not listed.
impl fmt::Display for DuplicateLogs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.count {
            1 => f.write_str("1 partition is stored")?,
            count => write!(f, "{count} partitions are stored")?,
        }
        f.write_str(
            " in more than one log directory. Keep one copy of each and move the others out of \
             log.dirs. Keep the copy whose topic id matches the topic's; if several match, the one with \
             the higher log end offset; if those are equal, the one written last. No data is lost if \
             another broker has an in-sync replica",
        )?;
        for entry in &self.listed {
            write!(f, "\n  {entry}")?;
        }
        match self.count - self.listed.len() {
            0 => Ok(()),
            rest => write!(f, "\n  and {rest} more"),
        }
    }
}

impl fmt::Display for DuplicatePartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.partition)?;
        for (index, copy) in self.copies.iter().enumerate() {
            let separator = if index == 0 { "" } else { "; " };
            write!(f, "{separator}{copy}")?;
        }
        Ok(())
    }
}

impl fmt::Display for DuplicateLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LogSummary {
            topic_id: topic,
            log_end,
            modified,
        } = self.summary;
        let unknown = || "unknown".to_owned();
        let log_end = log_end.map_or_else(unknown, |end| end.0.to_string());
        let written = modified.map_or_else(unknown, |index| format_age(self.now.0.saturating_sub(index.0)));
        let topic = topic.map_or_else(unknown, |id| id.to_string());
        let path = self.path.display();
        write!(
            f,
            "{path} (log end {log_end}, written {written}, topic id {topic})"
        )
    }
}

fn format_age(millis: i64) -> String {
    let (count, unit) = match millis.max(0) {
        millis if millis < 2 * MINUTE_MS => (millis / 1_000, "s"),
        millis if millis < 2 * HOUR_MS => (millis / MINUTE_MS, "min"),
        millis if millis < 2 * DAY_MS => (millis / HOUR_MS, "h"),
        millis => (millis / DAY_MS, "days"),
    };
    format!("{count} {unit} ago")
}

#[cfg(test)]
mod tests {

    use std::sync::Arc;

    use host::{SimClock, SimDisk};
    use ids::{LeaderEpoch, TopicId};
    use local_log::{DirOwner, Log, LogConfig};

    use super::super::{LogDirs, LogDirsError};
    use super::*;
    use crate::testing::{batch, host_on};

    const NOW: WallMs = WallMs(1_000_000);

    fn opened(disk: &SimDisk) -> Result<LogDirs, LogDirsError> {
        let owner = DirOwner {
            cluster_id: "a cluster".to_owned(),
            node_id: 1,
        };
        let paths = ["/a", "/b", "/c"].map(PathBuf::from);
        let locked = crate::dirs::lock(host_on(disk), &paths).unwrap();
        LogDirs::open(locked, Arc::new(SimClock::new(NOW)), &owner)
    }

    /// Creates a log with `batches` batches of three records.
    fn log_at(disk: &SimDisk, path: &str, batches: i64) {
        let config = LogConfig::default();
        let mut log = Log::create(
            &host_on(disk),
            path.as_ref(),
            config,
            TopicId(ids::Uuid::from_bytes([7; 16])),
            NOW,
        )
        .unwrap();
        for n in 0..batches {
            log.append_as_follower(&batch(3 * n, b'a'), LeaderEpoch(0), NOW)
                .unwrap();
        }
    }

    /// Regression: startup failed on one partition at a time and did not report which copy to keep.
    #[test]
    fn error_lists_every_duplicate_partition_with_its_copies() {
        let disk = SimDisk::new();
        drop(opened(&disk).unwrap());
        for (path, batches) in [
            ("/a/orders-0", 2),
            ("/c/orders-0", 5),
            ("/a/orders-1", 1),
            ("/b/orders-1", 1),
        ] {
            log_at(&disk, path, batches);
        }
        log_at(&disk, "/b/orders-2", 1);

        let message = opened(&disk).unwrap_err().to_string();

        let lines: Vec<&str> = message.lines().collect();
        assert_eq!(lines.len(), 3, "{message}");
        assert!(
            lines[0].starts_with("2 partitions are stored in more than one log directory. Keep one"),
            "{message}"
        );
        assert!(
            lines[1].starts_with("  orders-0: /a/orders-0 (log end 6, written "),
            "{message}"
        );
        assert!(
            lines[1].contains("; /c/orders-0 (log end 15, written "),
            "{message}"
        );
        assert!(
            lines[2].starts_with("  orders-1: /a/orders-1 (log end 3, written "),
            "{message}"
        );
        assert!(
            lines[2].ends_with(", topic id BwcHBwcHBwcHBwcHBwcHBw)"),
            "{message}"
        );
    }

    /// Regression: the message used the plural for one partition, and opened and listed every log of a copied
    /// directory.
    #[test]
    fn error_uses_the_singular_for_one_partition_and_caps_the_list() {
        let disk = SimDisk::new();
        drop(opened(&disk).unwrap());
        let copied = |partition: usize| {
            for dir in ["a", "b"] {
                log_at(&disk, &format!("/{dir}/orders-{partition}"), 1);
            }
            opened(&disk).unwrap_err().to_string()
        };

        let message = copied(0);
        assert!(
            message.starts_with("1 partition is stored in more than one"),
            "{message}"
        );
        let message: Vec<String> = (1..LISTED_MAX).map(copied).collect();
        let message = &message[LISTED_MAX - 2];
        assert_eq!(message.lines().count(), 1 + LISTED_MAX, "{message}");
        copied(LISTED_MAX);
        let message = copied(LISTED_MAX + 1);
        assert_eq!(message.lines().count(), 1 + LISTED_MAX + 1, "{message}");
        assert!(
            message.starts_with("22 partitions are stored in more"),
            "{message}"
        );
        assert!(message.ends_with("\n  and 2 more"), "{message}");
    }

    #[test]
    fn format_age_picks_a_readable_unit() {
        let ages = [-5, 119_000, 120_000, 2 * HOUR_MS, 50 * HOUR_MS].map(format_age);
        assert_eq!(
            ages,
            ["0 s ago", "119 s ago", "2 min ago", "2 h ago", "2 days ago"]
        );
    }
}
