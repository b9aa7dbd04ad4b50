//! Opening a log: tidying what a crash left, checking what may be damaged, rebuilding what follows from the batches
//! (L-16 to L-21).
//!
//! What is synced is trusted, what is behind the recovery point is checked batch by batch; at the first bad one the log
//! ends. What is left there is written again and synced, for a sync may have failed before: then what is read never was on the
//! disk. Must not: fail because of damage, or serve any of it.

mod check;
mod listing;
mod replacement;
mod report;
mod segments;
mod settle;

use std::path::Path;
use std::sync::Arc;

use host::WallMs;

use self::listing::list_and_tidy;
use self::segments::Recovery;
use crate::checkpoint;
use crate::config::LogConfig;
use crate::epochs::EpochHistory;
use crate::errors::LogFault;
use crate::files::{EPOCH_CHECKPOINT, LogHost, PARTITION_METADATA, read_text};
use crate::log::{Active, AgeFrom, Bounds, Log, LogParts, Names};
use crate::segment::Segment;
use ids::Offset;

pub use self::report::{OpenReport, Opening, TailCut};

impl Log {
    /// Opens the log in a directory, recovering it if need be (L-16 to L-21). On a full disk, too: what a start writes down is
    /// made of the batches, and can be made again. Two logs need room: one without any segment, for a segment, and one with a
    /// damaged index of aborted transactions, for a new one.
    ///
    /// # Errors
    /// Faults of the disk. Damage behind the recovery point is no error: it is cut off and reported. `Damaged` means that
    /// what was durable once cannot be walked; then nothing is deleted.
    pub fn open(
        host: &LogHost,
        dir: &Path,
        config: LogConfig,
        opening: Opening,
        now: WallMs,
    ) -> Result<(Log, OpenReport), LogFault> {
        let listing = list_and_tidy(host, dir)?;
        let epochs = read_text(host, &dir.join(EPOCH_CHECKPOINT))?.and_then(|t| checkpoint::parse_epochs(&t));
        let topic = read_text(host, &dir.join(PARTITION_METADATA))?.and_then(|t| checkpoint::parse_topic(&t));
        let seals = listing.seals(host, dir)?;
        let mut recovery = Recovery {
            host,
            dir,
            config: &config,
            seals: &seals,
            unsealed: Vec::new(),
            rebuild_epochs: epochs.is_none(),
            epochs: EpochHistory::from_entries(epochs.unwrap_or_default()),
            segments: Vec::new(),
            log_end: Offset::ZERO,
            report: OpenReport::default(),
        };
        let checked_from = recovery.run(&listing, opening)?;
        let log_start = recovery.settle_log_start(opening)?;
        let epochs_file = recovery.settle_epochs(log_start)?;
        let (producers, snapshot_at) =
            recovery.producers(&listing.snapshots, log_start, checked_from, now)?;

        let (segments, log_end) = (recovery.segments, recovery.log_end);
        let (epochs, report) = (recovery.epochs, recovery.report);
        let high_watermark = opening.high_watermark.clamp(log_start, log_end);
        let recovery_point = opening.recover_from.unwrap_or(log_end).min(log_end);
        let active = Active::new(host, &config, age_of_last(&segments), now);
        // A log that was closed cleanly and is only looked at needs no sync.
        let names = match opening.recover_from.is_none() && report == OpenReport::default() {
            true => Names::AsBefore,
            false => Names::Changed,
        };
        let bounds = Bounds {
            log_start,
            last_stable: log_start,
            high_watermark,
            log_end,
        };
        let mut log = Log::assemble(LogParts {
            host: host.clone(),
            dir: dir.to_owned(),
            config,
            topic,
            segments,
            active,
            bounds,
            recovery_point,
            epochs,
            epochs_file,
            producers,
            seals,
            snapshot_at,
            names,
        });
        log.was_cleaned(opening.cleaned_upto, now);
        log.seal_aborted()?;
        log.save_recovered(opening.recover_from, report.tail_cut.is_some())?;
        log.publish(high_watermark, log.last_stable_below(high_watermark));
        Ok((log, report))
    }
}

fn age_of_last(segments: &[Arc<Segment>]) -> AgeFrom {
    match segments[segments.len() - 1].size() {
        0 => AgeFrom::Empty,
        _ => AgeFrom::Unknown,
    }
}
