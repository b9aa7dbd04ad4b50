//! Keeps IDs from being given out again after the topic may have lost records.
//!
//! If the topic still has schemas, new IDs skip a range. If it has none, registration waits until an operator has imported them:
//! a new schema would take a version number that the import needs.

use std::sync::Arc;

use crate::error::{ApiError, ErrorKind};
use crate::highest_ids::HighestIds;
use crate::record::{Losses, Record};
use crate::state::Registry;
use crate::subject::GLOBAL_CONTEXT;

/// More IDs than the lost end of a topic is expected to have.
const GAP: i32 = 100_000;
/// A skip adds up to this many IDs. That leaves room for about 400 skips.
const SPREAD: i64 = 10_000_000;
/// 2025-01-01, the origin of the clock readings.
const CLOCK_ORIGIN_MS: i64 = 1_735_689_600_000;
/// About 31 years. A clock that is wrong by more must not use up the IDs.
const CLOCK_MAX_S: i64 = 1_000_000_000;

impl Registry {
    /// Returns the records that must precede any other change, or none. `events` names those that the metadata shows and that may
    /// have cost the topic records. `seen` has the IDs that this broker has read at any time.
    pub fn records_after_loss(&self, events: &[String], seen: &HighestIds, wall_time_ms: i64) -> Vec<Record> {
        let is_recorded = events.iter().all(|event| self.losses.events.contains(event));
        if is_recorded && self.highest_ids.covers(seen) {
            return Vec::new();
        }
        let mut highest = self.highest_ids.clone();
        highest.raise_to(seen);
        let is_waiting = self.losses.is_waiting || self.versions.is_empty();
        if !is_waiting {
            highest = skipped(&highest, wall_time_ms);
        }
        let losses = Losses {
            events: events.to_vec(),
            is_waiting,
        };
        records(&highest, &losses)
    }

    /// Checks that new versions may be registered.
    ///
    /// # Errors
    /// The registry waits for an operator.
    pub fn check_ids_known(&self) -> Result<(), ApiError> {
        if !self.losses.is_waiting {
            return Ok(());
        }
        Err(ErrorKind::NotPermitted.because(
            "no schema can be registered, because _schemas may have lost its records; restore them with `millrace schema import \
             FILE`, or go on without them with `millrace schema skip-ids`",
        ))
    }

    /// Returns the records that skip a range and all IDs up to `above`, and that end the waiting.
    pub(crate) fn records_to_skip(&self, above: i32, wall_time_ms: i64) -> Vec<Record> {
        let mut highest = self.highest_ids.clone();
        highest.raise(&GLOBAL_CONTEXT.into(), above);
        let losses = Losses {
            events: self.losses.events.clone(),
            is_waiting: false,
        };
        records(&skipped(&highest, wall_time_ms), &losses)
    }
}

/// The lost records may include an earlier skip, so two that start from the same IDs must end far apart. The clock's seconds
/// separate them over months, and its milliseconds within hours.
fn skipped(highest: &HighestIds, wall_time_ms: i64) -> HighestIds {
    let clock_ms = wall_time_ms.saturating_sub(CLOCK_ORIGIN_MS).max(0);
    let seconds = (clock_ms / 1_000).min(CLOCK_MAX_S) as i32;
    let spread = (clock_ms % SPREAD) as i32;
    let mut skipped = HighestIds::default();
    // Releases without the global entry read only those of the single contexts.
    let always = [Arc::default(), GLOBAL_CONTEXT.into()];
    for context in highest.iter().map(|(context, _)| context).chain(&always) {
        let past_gap = highest.of(context).saturating_add(GAP);
        skipped.raise(context, past_gap.max(seconds).saturating_add(spread));
    }
    skipped
}

fn records(highest: &HighestIds, losses: &Losses) -> Vec<Record> {
    let ids = highest
        .iter()
        .map(|(context, id)| Record::highest_id(context, id));
    ids.chain([Record::losses(losses)]).collect()
}
