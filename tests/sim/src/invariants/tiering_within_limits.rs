//! The cache, the remote segments and the delete requests stay within their configured sizes.
//!
//! A part that exceeds the whole cache is admitted alone, such as the snapshot of many producers. So are the indexes that
//! one lookup needs, so a partition that has the index cache to itself may exceed its limit by one lookup.
//!
//! A coordinator's batch may exceed a segment, and a compaction may add one batch to a full segment. So with diskless topics,
//! the last batch of a segment does not count.

use remote_log::RemoteSettings;
use wire::batch::Batches;

use super::Invariant;
use super::newest_image::NewestImage;
use crate::observation::Observation;
use crate::store::{Bucket, ResolvedLog, TieringEvent};

/// The cache counts this much for each part, besides its size.
const ENTRY_BYTES: u64 = 512;

/// Holds the limits of the run.
#[derive(Default)]
pub struct TieringWithinLimits {
    settings: RemoteSettings,
    has_diskless_topics: bool,
    bucket: Bucket,
    newest: NewestImage,
    /// The largest lookup that any committed pointer has allowed.
    lookup_bytes_max: u64,
}

/// A lookup needs at most the manifest, its pages, the index of one segment, and the indexes with aborted transactions.
fn lookup_bytes(log: &ResolvedLog) -> u64 {
    let segments = log.segments.iter().map(|(segment, _)| segment);
    let with_aborts = segments
        .clone()
        .filter(|segment| segment.summary.aborted_from.is_some());
    let mut sizes = log.manifest_sizes.clone();
    sizes.extend(segments.map(|segment| segment.index_bytes).max());
    sizes.extend(with_aborts.map(|segment| segment.index_bytes));
    sizes.iter().map(|size| u64::from(*size) + ENTRY_BYTES).sum()
}

pub(super) fn check(subject: &str, size: u64, limit: u64) -> Result<(), String> {
    if size <= limit {
        Ok(())
    } else {
        Err(format!("{subject} has the size {size}, and the limit is {limit}"))
    }
}

impl Invariant for TieringWithinLimits {
    fn name(&self) -> &'static str {
        "tiered storage keeps its limits"
    }

    fn source(&self) -> &'static str {
        "tiered-storage.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if let Some(before) = self.newest.advance(observation) {
            for (id, log) in &self.newest.image.remote.logs {
                if before.remote.log(*id) != *log
                    && let Ok(resolved) = self.bucket.resolve(*id, log)
                {
                    self.lookup_bytes_max = self.lookup_bytes_max.max(lookup_bytes(&resolved));
                }
            }
        }
        let Observation::Tiering(event) = observation else {
            return Ok(());
        };
        self.bucket.apply(event);
        match event {
            TieringEvent::Configured(settings) => self.settings = *settings,
            TieringEvent::WalConfigured(_) => self.has_diskless_topics = true,
            TieringEvent::CacheUsed {
                record_bytes,
                record_parts,
                index_bytes,
                indexed_partitions,
            } => {
                if *record_parts != 1 {
                    check(
                        "the record cache",
                        *record_bytes,
                        self.settings.record_cache_bytes,
                    )?;
                }
                let mut limit = self.settings.index_cache_bytes;
                if *indexed_partitions == 1 {
                    limit += self.lookup_bytes_max;
                }
                check("the index cache", *index_bytes, limit)?;
            }
            TieringEvent::Written { key, bytes } if key.ends_with(".segment") => {
                let batches = Batches::new(bytes.clone())
                    .map_while(Result::ok)
                    .take_while(|batch| batch.check().is_ok());
                let mut sizes: Vec<_> = batches.map(|batch| batch.bytes.len() as u64).collect();
                if self.has_diskless_topics {
                    sizes.pop();
                }
                check(key, sizes.iter().sum(), self.settings.segment_bytes.into())?;
            }
            TieringEvent::Deleted(keys) => check(
                "a delete request",
                keys.len() as u64,
                self.settings.request_keys as u64,
            )?,
            _ => {}
        }
        Ok(())
    }
}
