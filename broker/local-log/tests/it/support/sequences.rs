//! The property that an idempotent producer relies on, for any sequence of retries (T-1 to T-3).

use ids::Offset;
use local_log::{AppendOutcome, LogConfig};
use proptest::prelude::*;

use super::{append, batches, idempotent_batch, new_log};

/// A producer's next action.
#[derive(Clone, Copy, Debug)]
pub enum SendStep {
    /// Sends the next batch, with this many records.
    Next(usize),
    /// Retries a recent batch, this many batches back.
    Retry(usize),
}

/// Generates the actions of a producer with at most five requests in flight.
pub fn script() -> impl Strategy<Value = Vec<SendStep>> {
    let one = prop_oneof![
        (1..4usize).prop_map(SendStep::Next),
        (0..5usize).prop_map(SendStep::Retry)
    ];
    prop::collection::vec(one, 1..40)
}

/// Checks that each batch is stored once however often it was sent, and that each append returns its offset.
pub fn each_batch_is_stored_once(script: &[SendStep]) -> Result<(), String> {
    let (_disk, mut log) = new_log(LogConfig::default());
    // First sequence and record count. With a single producer, sequences equal offsets.
    let mut stored: Vec<(i32, usize)> = Vec::new();
    for sent in script {
        let next = stored.last().map_or(0, |(first, count)| first + *count as i32);
        let (first, count, outcome) = match *sent {
            SendStep::Next(count) => {
                stored.push((next, count));
                (next, count, AppendOutcome::Written)
            }
            SendStep::Retry(back) => match stored.iter().rev().nth(back) {
                Some((first, count)) => (*first, *count, AppendOutcome::Duplicate),
                None => continue,
            },
        };
        let appended = append(&mut log, &idempotent_batch(9, 0, first, count));
        let got = (appended.first_offset, appended.outcome);
        if got != (Offset(i64::from(first)), outcome) {
            return Err(format!("sequence {first} is stored once: {got:?}"));
        }
    }
    let current: Vec<i32> = batches(&log.view(), Offset::ZERO)
        .iter()
        .map(|batch| batch.header.base_sequence)
        .collect();
    let expected: Vec<i32> = stored.iter().map(|(first, _)| *first).collect();
    if current == expected {
        Ok(())
    } else {
        Err(format!(
            "each batch is stored once: {current:?}, sent {expected:?}"
        ))
    }
}
