//! Invariant: a process applies every position once, in order, starting after its snapshot. A snapshot only moves it
//! forward.

use std::collections::BTreeMap;

use crate::history::{History, Observation};

pub fn check(history: &History) -> Result<(), String> {
    let mut ends = BTreeMap::new();
    for observation in history.iter() {
        match observation {
            Observation::Started {
                node,
                incarnation,
                position,
            } => {
                ends.insert((*node, *incarnation), *position);
            }
            Observation::Applied {
                node,
                incarnation,
                position,
                ..
            } => {
                let end = ends.entry((*node, *incarnation)).or_insert(0);
                if *position != *end + 1 {
                    return Err(format!("{node}/{incarnation} is told {position} after {end}"));
                }
                *end = *position;
            }
            Observation::SnapshotInstalled {
                node,
                incarnation,
                position,
            } => {
                let end = ends.entry((*node, *incarnation)).or_insert(0);
                if *position <= *end {
                    return Err(format!(
                        "{node}/{incarnation} is put back from {end} to {position}"
                    ));
                }
                *end = *position;
            }
            _ => {}
        }
    }
    Ok(())
}

#[test]
fn a_gap_a_repetition_and_a_step_back_are_rejected() {
    let applied = |position| Observation::Applied {
        node: 0,
        incarnation: 3,
        position,
        term: 1,
        batch: None,
        durable_on: 2,
        needed: 2,
    };
    let start = Observation::Started {
        node: 0,
        incarnation: 3,
        position: 5,
    };
    let replaced = |position| Observation::SnapshotInstalled {
        node: 0,
        incarnation: 3,
        position,
    };
    let after = |observations: &[Observation]| {
        let all = std::iter::once(&start).chain(observations).cloned();
        check(&History::from_iter(all))
    };
    assert!(after(&[applied(6), replaced(9), applied(10)]).is_ok());
    assert!(after(&[applied(7)]).is_err());
    assert!(after(&[applied(6), applied(6)]).is_err());
    assert!(after(&[applied(6), replaced(6)]).is_err());
}
