//! Invariant: when an entry is first applied, it is durable on at least one disk of every majority of the voters.

use std::collections::BTreeSet;

use crate::history::{History, Observation};

pub fn check(history: &History) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    for observation in history.iter() {
        let Observation::Applied {
            node,
            position,
            durable_on,
            needed,
            ..
        } = observation
        else {
            continue;
        };
        // Check only the first apply, because disks may be lost later.
        if seen.insert(*position) && durable_on < needed {
            return Err(format!(
                "{node} applies {position}, which is durable on {durable_on} disks only, and {needed} are needed"
            ));
        }
    }
    Ok(())
}

#[test]
fn an_entry_on_a_minority_of_disks_is_rejected() {
    let applied = |position, durable_on| Observation::Applied {
        node: 0,
        incarnation: 0,
        position,
        term: 1,
        batch: None,
        durable_on,
        needed: 2,
    };
    assert!(check(&History::from_iter([applied(1, 2), applied(1, 1)])).is_ok());
    assert!(check(&History::from_iter([applied(1, 2), applied(2, 1)])).is_err());
}
