//! The objects of a write-ahead log (WAL), the uploads in progress and the bytes that wait stay within their limits.

use std::collections::BTreeSet;

use bytes::Bytes;
use metadata::wal::WalId;
use remote_log::WalSettings;
use remote_log::format::directory_bytes;
use remote_log::keys::parse_wal_object;
use wire::batch::Batches;

use super::Invariant;
use super::tiering_within_limits::check;
use crate::observation::Observation;
use crate::store::TieringEvent;

/// A takeover after a rollback relies on this number when it places its seals.
const UNCONFIRMED_OBJECTS_MAX: u64 = 4;

/// Holds the limits of the run, and the objects with records that were ever stored.
#[derive(Default)]
pub struct WalWithinLimits {
    settings: WalSettings,
    stored: BTreeSet<(WalId, u64)>,
}

impl WalWithinLimits {
    fn check_object(&mut self, key: &str, bytes: &Bytes) -> Result<(), String> {
        let Some((wal, number)) = parse_wal_object(key) else {
            return Ok(());
        };
        self.stored.insert((wal, number));
        if let Some(earlier) = number.checked_sub(UNCONFIRMED_OBJECTS_MAX)
            && !self.stored.contains(&(wal, earlier))
        {
            return Err(format!("{key} is written before object {earlier}"));
        }
        // The last batch may exceed the size.
        let batches = bytes.slice(directory_bytes(bytes) as usize..);
        let last = Batches::new(batches.clone()).map_while(Result::ok).last();
        let size_bytes = batches.len() - last.map_or(0, |batch| batch.bytes.len());
        check(key, size_bytes as u64, self.settings.object_bytes.into())
    }
}

impl Invariant for WalWithinLimits {
    fn name(&self) -> &'static str {
        "the WAL keeps its limits"
    }

    fn source(&self) -> &'static str {
        "diskless.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        let Observation::Tiering(event) = observation else {
            return Ok(());
        };
        match event {
            TieringEvent::WalConfigured(settings) => self.settings = *settings,
            TieringEvent::Written { key, bytes } if !bytes.is_empty() => self.check_object(key, bytes)?,
            TieringEvent::AppendAdmitted(status) => {
                check(
                    "the unconfirmed part",
                    status.unconfirmed_bytes,
                    self.settings.unconfirmed_bytes_max,
                )?;
                check(
                    "the unflushed part",
                    status.unflushed_bytes,
                    self.settings.unflushed_bytes_max,
                )?;
            }
            _ => {}
        }
        Ok(())
    }
}
