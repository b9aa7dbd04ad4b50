//! The first walk of a cleaning: which record of each key is the newest in the dirty part of the log (L-37).
//!
//! Must not: change anything, or take a record into account that a damaged batch or an aborted transaction holds.

use std::ops::Range;

use wire::batch::{Batch, BatchError};

use super::keys::{Keys, Newest, Print};
use super::order::Order;
use super::transactions::Transactions;
use super::walk::{Pace, Walk, each_record};
use crate::errors::CleaningStop;
use ids::Offset;

/// Keys are looked up so many at a time: the processor then waits for their slots side by side.
const NOTED_TOGETHER: usize = 256;

/// What the first walk found.
pub(super) struct Survey {
    pub newest: Newest,
    /// Every record in here was noted. It ends early where the keys had no more room.
    pub noted: Range<Offset>,
}

impl Survey {
    pub(super) fn of(order: &Order, pace: &mut Pace<'_>) -> Result<Survey, CleaningStop> {
        let mut secret = [0; 16];
        order.host.entropy.fill(&mut secret);
        let mut noting = Noting {
            keys: Keys::new(order.limits.keys, secret),
            waiting: Vec::with_capacity(NOTED_TOGETHER),
            full_at: None,
        };
        let mut transactions = Transactions::of(order.segments.clone());
        let dirty = order
            .sources
            .iter()
            .filter(|source| order.dirty.start < source.end);
        'sources: for source in dirty {
            transactions.enter(source)?;
            let mut walk = Walk::new(source, pace)?;
            while let Some(batch) = walk.next(pace)? {
                if batch.header.last_offset() < order.dirty.start.0 {
                    continue;
                }
                batch.check().map_err(|error| walk.flawed(error))?;
                if batch.header.attributes.is_control() {
                    transactions.ended(&batch.header);
                } else if !transactions.is_aborted(&batch.header) {
                    noting.batch(&batch, order).map_err(|error| walk.flawed(error))?;
                }
                if noting.full_at.is_some() {
                    break 'sources;
                }
            }
        }
        noting.catch_up();
        if noting.full_at == Some(order.dirty.start) {
            return Err(CleaningStop::TooManyKeys {
                at: order.dirty.start,
            });
        }
        Ok(Survey {
            newest: noting.keys.finish(),
            noted: order.dirty.start..noting.full_at.unwrap_or(order.dirty.end),
        })
    }
}

struct Noting {
    keys: Keys,
    waiting: Vec<(Print, Offset)>,
    /// The first record that had no room.
    full_at: Option<Offset>,
}

impl Noting {
    fn batch(&mut self, batch: &Batch, order: &Order) -> Result<(), BatchError> {
        each_record(batch, order.limits.record_bytes_max(), |offset, record, _| {
            if let Some(key) = record.key.filter(|_| order.dirty.start <= offset) {
                self.waiting.push((self.keys.print(key), offset));
            }
            if self.waiting.len() == NOTED_TOGETHER {
                self.catch_up();
            }
        })
    }

    fn catch_up(&mut self) {
        for (key, offset) in self.waiting.drain(..) {
            if self.full_at.is_none() && self.keys.note(key, offset).is_err() {
                self.full_at = Some(offset);
            }
        }
    }
}
