//! Reads backup files, and summarizes a backup for the operator.

use std::io::{self, IsTerminal as _, Read};
use std::path::{Path, PathBuf};

use cli_io::terminal::escape_control;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::times::format_time;
use grpc::backup::{Backup, PREAMBLE_BYTES, file_size_bytes};
use host::{Disk as _, EntryKind, OsDisk};
use metadata::image::Image;
use serde::Serialize;

/// Backups in a directory are named `metadata-<time>.backup`.
const NAME_PREFIX: &str = "metadata-";
const NAME_SUFFIX: &str = ".backup";
/// The UTC time in a name. It has no colon, which `scp` and `kubectl cp` would misread.
const NAME_TIME_FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";

/// Returns true for `-`, which stands for standard input or output.
pub fn is_standard_stream(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// Reads and verifies a backup.
///
/// # Errors
/// The reason, without the file's name.
pub fn read_backup(path: &Path) -> Result<Backup, String> {
    if !is_standard_stream(path) {
        return read_from(host::open_sequential(path).map_err(|error| error.to_string())?);
    }
    if io::stdin().is_terminal() {
        Err("it is a terminal; redirect a backup to it, or name a file".to_owned())
    } else {
        read_from(io::stdin().lock())
    }
}

fn read_from(mut source: impl Read) -> Result<Backup, String> {
    let mut file = Vec::new();
    let mut read_more = |file: &mut Vec<u8>, count: u64| {
        let read = source.by_ref().take(count).read_to_end(file);
        read.map_err(|error| error.to_string())
    };
    read_more(&mut file, PREAMBLE_BYTES as u64)?;
    // Reading slightly more than the stated size reveals trailing bytes.
    let size_bytes = file_size_bytes(&file).map_err(|error| error.to_string())?;
    read_more(&mut file, size_bytes)?;
    Backup::decode(&file.into()).map_err(|error| error.to_string())
}

/// Returns the files in a directory that are named like backups, sorted by name.
///
/// # Errors
/// I/O errors.
pub fn list_backups(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let files = OsDisk
        .list(dir)?
        .into_iter()
        .filter(|entry| entry.kind == EntryKind::File);
    let named = files.filter(|entry| is_backup_name(&entry.name));
    Ok(named.map(|entry| dir.join(entry.name)).collect())
}

/// Returns true for a time-stamped name. A copy that an operator has named is not one.
pub fn is_backup_name(name: &str) -> bool {
    let time = name
        .strip_prefix(NAME_PREFIX)
        .and_then(|rest| rest.strip_suffix(NAME_SUFFIX));
    time.is_some_and(|time| chrono::NaiveDateTime::parse_from_str(time, NAME_TIME_FORMAT).is_ok())
}

/// Returns the name for a backup in a directory.
pub fn backup_name(created_ms: i64) -> String {
    let time = chrono::DateTime::from_timestamp_millis(created_ms).unwrap_or_default();
    format!("{NAME_PREFIX}{}{NAME_SUFFIX}", time.format(NAME_TIME_FORMAT))
}

/// The description of a backup.
#[derive(Debug, Serialize)]
pub struct BackupSummary {
    cluster_id: String,
    created_ms: i64,
    release: String,
    offset: i64,
    term: u64,
    /// `None` if this release cannot replay the records.
    counts: Option<Counts>,
}

#[derive(Debug, Serialize)]
struct Counts {
    brokers: usize,
    topics: usize,
    partitions: usize,
    acls: usize,
    quotas: usize,
    users: usize,
}

impl BackupSummary {
    /// Summarizes a backup and its image.
    pub fn new(backup: &Backup, image: Option<&Image>) -> Self {
        let count = |image: &Image| Counts {
            brokers: image.brokers.len(),
            topics: image.topics.len(),
            partitions: image.topics.values().map(|topic| topic.partitions.len()).sum(),
            acls: image.security.acls.len(),
            quotas: image.security.quotas.iter().count(),
            users: image.security.scram.iter().count(),
        };
        Self {
            cluster_id: backup.cluster_id.clone(),
            created_ms: backup.created_ms,
            release: backup.release.clone(),
            offset: backup.position.next_offset.0,
            term: backup.position.last_term.0,
            counts: image.map(count),
        }
    }

    /// Returns the cluster, the position and the time.
    pub fn origin(&self) -> String {
        format!(
            "cluster {} at offset {}, taken {} by release {}",
            escape_control(&self.cluster_id),
            self.offset,
            format_time(self.created_ms),
            escape_control(&self.release)
        )
    }

    /// Returns the counts as a list.
    pub fn contents(&self) -> String {
        let Some(counts) = &self.counts else {
            return "records that this release cannot replay".to_owned();
        };
        let listed = [
            (counts.brokers, "broker"),
            (counts.topics, "topic"),
            (counts.partitions, "partition"),
            (counts.acls, "ACL"),
            (counts.quotas, "quota"),
            (counts.users, "user"),
        ];
        listed.map(|(count, what)| pluralize(count, what)).join(", ")
    }
}
