//! The cache, the remote segments and the delete requests stay within their configured sizes.
//!
//! A single batch or part may exceed a limit in the product, but none is that large in a run.

use remote_log::RemoteSettings;
use wire::batch::Batches;

use super::Invariant;
use crate::observation::Observation;
use crate::store::TieringEvent;

/// Holds the limits of the run.
#[derive(Default)]
pub struct TieringWithinLimits(RemoteSettings);

fn check(subject: &str, size: u64, limit: u64) -> Result<(), String> {
    match size <= limit {
        true => Ok(()),
        false => Err(format!("{subject} has the size {size}, and the limit is {limit}")),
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
            TieringEvent::Configured(settings) => self.0 = *settings,
            TieringEvent::CacheUsed {
                record_bytes,
                index_bytes,
            } => {
                check("the record cache", *record_bytes, self.0.record_cache_bytes)?;
                check("the index cache", *index_bytes, self.0.index_cache_bytes)?;
            }
            TieringEvent::Written { key, bytes } if key.ends_with(".segment") => {
                let batches = Batches::new(bytes.clone())
                    .map_while(Result::ok)
                    .take_while(|it| it.check().is_ok());
                check(
                    key,
                    batches.map(|it| it.bytes.len() as u64).sum(),
                    self.0.segment_bytes.into(),
                )?;
            }
            TieringEvent::Deleted(keys) => {
                check("a delete request", keys.len() as u64, self.0.request_keys as u64)?
            }
            _ => {}
        }
        Ok(())
    }
}
