//! Invariant: every acknowledged block of producer IDs is in the log, is applied, and is allocated only once.

use std::collections::BTreeSet;

use super::replayed::Replayed;
use crate::history::{History, Observation};

const BLOCK: i64 = 1000;

pub fn check(history: &History) -> Result<(), String> {
    let replayed = Replayed::from_history(history)?;
    let mut given = BTreeSet::new();
    for observation in history.iter() {
        let Observation::Acknowledged { node, first, .. } = observation else {
            continue;
        };
        if !given.insert(*first) {
            return Err(format!("{node} gives the ids from {first} away again"));
        }
        match replayed.blocks.get(&(first + BLOCK)) {
            Some(1) => {}
            other => {
                return Err(format!(
                    "{node} acknowledged the ids from {first}; the log gives them away {} times",
                    other.unwrap_or(&0)
                ));
            }
        }
    }
    Ok(())
}

#[test]
fn lost_or_duplicate_producer_id_block_is_rejected() {
    use super::replayed::{applied, block};
    let mut image = metadata::image::Image::default();
    let log: Vec<Observation> = (1..=2)
        .map(|position| applied(position, block(&mut image)))
        .collect();
    let acknowledged = |first| Observation::Acknowledged {
        node: 0,
        term: 1,
        first,
    };
    let after = |observations: &[Observation]| check(&log.iter().chain(observations).cloned().collect());
    assert!(after(&[acknowledged(0), acknowledged(1000)]).is_ok());
    assert!(after(&[acknowledged(2000)]).is_err());
    assert!(after(&[acknowledged(0), acknowledged(0)]).is_err());
}
