//! The cache, the remote segments and the delete requests stay within their configured sizes.
//!
//! A part that exceeds the whole cache is admitted alone, such as the snapshot of many producers. So are the indexes that
//! one lookup needs, which is why their limit is only checked while several partitions share it.
//!
//! A coordinator's batch may exceed a segment, and a compaction may add one batch to a full segment. So with diskless topics,
//! the last batch of a segment does not count.

use remote_log::RemoteSettings;
use wire::batch::Batches;

use super::Invariant;
use crate::observation::Observation;
use crate::store::TieringEvent;

/// Holds the limits of the run.
#[derive(Default)]
pub struct TieringWithinLimits {
    settings: RemoteSettings,
    has_diskless_topics: bool,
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
        let Observation::Tiering(event) = observation else {
            return Ok(());
        };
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
                if *indexed_partitions != 1 {
                    check("the index cache", *index_bytes, self.settings.index_cache_bytes)?;
                }
            }
            TieringEvent::Written { key, bytes } if key.ends_with(".segment") => {
                let batches = Batches::new(bytes.clone())
                    .map_while(Result::ok)
                    .take_while(|batch| batch.check().is_ok());
                let mut sizes: Vec<_> = batches.map(|batch| batch.bytes.len() as u64).collect();
                sizes.pop_if(|_| self.has_diskless_topics);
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
