//! `checkpoint-checksums`: the CRC-32C of each checkpoint of a log directory, because Kafka's formats have no room for one.
//!
//! ```text
//! NAME CRC…          the contents that the checkpoint may have; 0 stands for no file
//! checksum CRC       the CRC-32C of the lines before
//! ```
//! The file is written before a checkpoint, with the old and the new checksum, so a crash leaves no mismatch. One mismatch
//! is damage, and that checkpoint counts as empty. Several, or a clean shutdown marker that is not listed, show that an older
//! release has run since. Its checkpoints are compared with each other instead, like those for which there is no checksum.

use std::collections::BTreeMap;

use super::{CLEAN_SHUTDOWN, CLEANER_OFFSETS, HIGH_WATERMARKS, LOG_STARTS, LogDir, RECOVERY_POINTS};
use super::{COMMITTED_EPOCHS, Checksums, EMPTY_LOGS, UNTRUSTED_LOGS};
use crate::checkpoint::{self, verified_lines, with_checksum};
use crate::errors::LogFault;
use crate::files::{read_if_exists, read_text, remove_if_exists};

const CHECKSUMS: &str = "checkpoint-checksums";
const CHECKPOINTS: [&str; 7] = [
    RECOVERY_POINTS,
    LOG_STARTS,
    HIGH_WATERMARKS,
    CLEANER_OFFSETS,
    COMMITTED_EPOCHS,
    EMPTY_LOGS,
    UNTRUSTED_LOGS,
];
/// After a failed write the file may have either contents. This many are remembered.
const CONTENTS_MAX: usize = 8;

/// A checkpoint as a start finds it.
struct StoredCheckpoint {
    bytes: Option<Vec<u8>>,
    /// `None` if no checksum is known.
    is_intact: Option<bool>,
}

type StoredCheckpoints = BTreeMap<&'static str, StoredCheckpoint>;

impl LogDir {
    /// Loads every checkpoint. One that is missing or damaged counts as empty, and recovery recomputes it (L-17).
    pub(super) fn load_checkpoints(&mut self) -> Result<(), LogFault> {
        let stored = self.read_checkpoints()?;
        self.recovery_points = self.parse(&stored, RECOVERY_POINTS, checkpoint::parse_offsets);
        self.log_starts = self.parse(&stored, LOG_STARTS, checkpoint::parse_offsets);
        self.high_watermarks = self.parse(&stored, HIGH_WATERMARKS, checkpoint::parse_offsets);
        self.cleaner_offsets = self.parse(&stored, CLEANER_OFFSETS, checkpoint::parse_offsets);
        self.committed_epochs = self.parse(&stored, COMMITTED_EPOCHS, checkpoint::parse_committed_epochs);
        self.empty_logs = self.parse(&stored, EMPTY_LOGS, checkpoint::parse_empty_logs);
        self.untrusted_logs = self.parse(&stored, UNTRUSTED_LOGS, checkpoint::parse_untrusted_logs);
        // The names become paths.
        self.empty_logs.retain(|log, _| !log.topic.contains(['/', '\0']));
        let is_verified = |name: &str| stored[name].is_intact == Some(true) && stored[name].bytes.is_some();
        if is_verified(LOG_STARTS) {
            self.has_exact_log_starts = true;
        } else {
            self.confirm_log_starts(is_verified(COMMITTED_EPOCHS));
        }
        if !is_verified(HIGH_WATERMARKS) && self.clean_shutdown.is_some() {
            self.confirm_high_watermarks();
        }
        Ok(())
    }

    fn read_checkpoints(&mut self) -> Result<StoredCheckpoints, LogFault> {
        let text = read_text(&self.host, &self.path.join(CHECKSUMS))?;
        let listed = text.as_deref().and_then(parse_checksums).unwrap_or_default();
        let mut stored = StoredCheckpoints::new();
        for name in CHECKPOINTS {
            let bytes = read_if_exists(&self.host, &self.path.join(name))?;
            let crc = crc32c::crc32c(bytes.as_deref().unwrap_or_default());
            let is_intact = listed.get(name).map(|known| known.contains(&crc));
            #[cfg(feature = "mutants")]
            let is_intact =
                is_intact.map(|is_intact| is_intact || crate::mutants::checkpoints_not_verified());
            self.checksums.insert(name.to_owned(), vec![crc]);
            stored.insert(name, StoredCheckpoint { bytes, is_intact });
        }
        let marker = read_if_exists(&self.host, &self.path.join(CLEAN_SHUTDOWN))?;
        let is_own_marker =
            marker.is_none_or(|bytes| listed.get(CLEAN_SHUTDOWN) == Some(&vec![crc32c::crc32c(&bytes)]));
        let mut mismatching = CHECKPOINTS.to_vec();
        mismatching.retain(|name| stored[name].is_intact == Some(false));
        match mismatching[..] {
            [] if is_own_marker => {}
            [damaged] if is_own_marker => {
                self.checksums.insert(damaged.to_owned(), listed[damaged].clone());
            }
            _ => adopt(&mut stored),
        }
        // Contents that nothing has verified get no checksum, until this process writes the checkpoint.
        self.unverified = CHECKPOINTS
            .into_iter()
            .filter(|name| stored[name].is_intact.is_none())
            .collect();
        Ok(stored)
    }

    fn parse<T: Default>(
        &mut self,
        stored: &StoredCheckpoints,
        name: &str,
        parse: fn(&str) -> Option<T>,
    ) -> T {
        let parsed = match &stored[name] {
            StoredCheckpoint {
                is_intact: Some(false),
                ..
            } => None,
            StoredCheckpoint { bytes: None, .. } => Some(T::default()),
            StoredCheckpoint {
                bytes: Some(bytes), ..
            } => str::from_utf8(bytes).ok().and_then(parse),
        };
        if parsed.is_none() {
            self.damaged_checkpoints.push(self.path.join(name));
        }
        parsed.unwrap_or_default()
    }

    /// Compares the log start offsets with their second copy. The lower one counts, because it deletes nothing.
    fn confirm_log_starts(&mut self, is_copy_verified: bool) {
        self.has_exact_log_starts = !self.committed_epochs.is_empty();
        for (partition, copy) in &self.committed_epochs {
            let stored = self.log_starts.get(partition).copied();
            if stored == Some(copy.log_start) {
                continue;
            }
            self.has_exact_log_starts = false;
            let replaces = stored.map_or(is_copy_verified, |stored| copy.log_start < stored);
            if replaces && self.has_log_of(partition, copy.topic) {
                self.log_starts.insert(partition.clone(), copy.log_start);
            }
        }
    }

    /// After a clean shutdown, each recovery point is the end of its log.
    fn confirm_high_watermarks(&mut self) {
        for (partition, high_watermark) in &mut self.high_watermarks {
            if let Some(log_end) = self.recovery_points.get(partition) {
                *high_watermark = (*high_watermark).min(*log_end);
            }
        }
    }

    /// Durably replaces a checkpoint, or removes it if `text` is empty.
    pub(super) fn write_checkpoint(&mut self, name: &str, text: &str) -> Result<(), LogFault> {
        let crc = crc32c::crc32c(text.as_bytes());
        if self.unverified.contains(name) || !self.checksums[name].contains(&crc) {
            self.add_checksum(name, crc)?;
        }
        let path = self.path.join(name);
        if text.is_empty() {
            remove_if_exists(&*self.host.disk, &path)?;
            self.sync()?;
        } else {
            host::replace_file(&*self.host.disk, &path, text.as_bytes())
                .map_err(LogFault::io("write", &path))?;
        }
        self.checksums.insert(name.to_owned(), vec![crc]);
        Ok(())
    }

    fn add_checksum(&mut self, name: &str, crc: u32) -> Result<(), LogFault> {
        let mut known = self.checksums[name].clone();
        if known.len() == CONTENTS_MAX {
            // The first is that of the last successful write.
            known.remove(1);
        }
        known.push(crc);
        self.write_checksums(name, known.clone())?;
        self.checksums.insert(name.to_owned(), known);
        self.unverified.remove(name);
        Ok(())
    }

    /// Writes the checksums of the verified checkpoints, and those of one more file.
    pub(super) fn write_checksums(&self, name: &str, known: Vec<u32>) -> Result<(), LogFault> {
        let mut listed = self.checksums.clone();
        listed.retain(|other, _| !self.unverified.contains(other.as_str()));
        listed.insert(name.to_owned(), known);
        let path = self.path.join(CHECKSUMS);
        host::replace_file(&*self.host.disk, &path, format_checksums(&listed).as_bytes())
            .map_err(LogFault::io("write", &path))
    }
}

/// Takes the checkpoints of an older release as unverified.
fn adopt(stored: &mut StoredCheckpoints) {
    // Release 0.2.0 does not keep the second copy of the log start offsets up to date.
    let is_copy_stale =
        stored[LOG_STARTS].is_intact == Some(false) && stored[COMMITTED_EPOCHS].is_intact == Some(true);
    for (name, checkpoint) in stored {
        checkpoint.is_intact = None;
        if is_copy_stale && *name == COMMITTED_EPOCHS {
            checkpoint.bytes = None;
        }
    }
}

fn format_checksums(checksums: &Checksums) -> String {
    let mut text = String::new();
    for (name, known) in checksums {
        let numbers: Vec<String> = known.iter().map(u32::to_string).collect();
        text += &format!("{name} {}\n", numbers.join(" "));
    }
    with_checksum(&text)
}

fn parse_checksums(text: &str) -> Option<Checksums> {
    let entries = verified_lines(text)?.lines().map(|line| {
        let (name, numbers) = line.split_once(' ')?;
        let known: Option<Vec<u32>> = numbers.split(' ').map(|number| number.parse().ok()).collect();
        Some((name.to_owned(), known?))
    });
    entries.collect()
}
