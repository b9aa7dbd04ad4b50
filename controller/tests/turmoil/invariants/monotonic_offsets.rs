//! Invariant: a process never publishes an older state than it published before.

use std::collections::BTreeMap;

use crate::history::{History, Observation};

pub fn check(history: &History) -> Result<(), String> {
    let mut ends = BTreeMap::new();
    for observation in history.iter() {
        let Observation::Published {
            node,
            incarnation,
            next_offset,
            ..
        } = observation
        else {
            continue;
        };
        let before = ends.insert((*node, *incarnation), *next_offset);
        if before.is_some_and(|before| *next_offset < before) {
            return Err(format!(
                "{node}/{incarnation} publishes {next_offset} after {before:?}"
            ));
        }
    }
    Ok(())
}

#[test]
fn an_older_state_is_rejected() {
    let published = |incarnation, next_offset| Observation::Published {
        node: 1,
        incarnation,
        next_offset,
        digest: 0,
    };
    assert!(
        check(&History::from_iter([
            published(0, 4),
            published(1, 3),
            published(1, 3)
        ]))
        .is_ok()
    );
    assert!(check(&History::from_iter([published(0, 4), published(0, 3)])).is_err());
}
