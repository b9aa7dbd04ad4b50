//! Restores a damaged range without another replica: the page cache may still have it, and the log knows the base offsets and
//! leader epochs that a batch must have.

use bytes::Bytes;
use ids::Offset;
use wire::batch::{Batch, BatchHeader, Batches, set_base_offset, set_leader_epoch};

use crate::segment::{DamagedRange, Expectation, Segment};

/// A larger range is not one bad block.
const RANGE_BYTES_MAX: usize = 16 << 20;

/// Returns the batches of the range, if all of them are certain.
pub(super) fn restore(
    segment: &Segment,
    range: &DamagedRange,
    expectation: Expectation<'_>,
) -> Option<Vec<Batch>> {
    if range.positions.len() > RANGE_BYTES_MAX {
        return None;
    }
    let mut bytes = vec![0; range.positions.len()];
    let file = segment.log.get_uncached().ok()?;
    file.read_exact_at(&mut bytes, range.positions.start.into())
        .ok()?;
    let stored = Bytes::from(bytes);
    let mut batches = Batches::new(stored.clone());
    let headers: Vec<BatchHeader> = (batches.by_ref())
        .map(|batch| {
            batch
                .ok()
                .filter(|batch| batch.check().is_ok())
                .map(|batch| batch.header)
        })
        .collect::<Option<_>>()?;
    if !batches.rest().is_empty() {
        return None;
    }
    let offsets: i64 = headers
        .iter()
        .map(|header| i64::from(header.last_offset_delta) + 1)
        .sum();
    let is_contiguous = offsets == range.offsets.end.0 - range.offsets.start.0;
    let expectation = Expectation {
        end: range.offsets.end,
        ..expectation
    };
    let mut next = range.offsets.start;
    let mut restored = Vec::new();
    for batch in Batches::new(stored).map_while(Result::ok) {
        let mut bytes = batch.bytes.to_vec();
        let base = if is_contiguous {
            next.0
        } else {
            batch.header.base_offset
        };
        set_base_offset(&mut bytes, base);
        let last = Offset(base.checked_add(batch.header.last_offset_delta.into())?);
        if let Some(epoch) = expectation.epochs.epoch_for_offset(last) {
            set_leader_epoch(&mut bytes, epoch.0);
        }
        let batch = Batch::parse(&bytes.into()).ok()?;
        expectation.check(&batch.header, next).ok()?;
        next = last.next();
        restored.push(batch);
    }
    Some(restored)
}
