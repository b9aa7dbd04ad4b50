//! Invariant: logs that share an entry's index and term are identical up to that entry (Raft, log matching), and every
//! node always applies the same entry at a position (state machine safety).

use std::collections::BTreeMap;

use super::replayed::checksum;
use crate::history::{Entry, History, Log, Observation};

pub fn check(history: &History) -> Result<(), String> {
    let mut applied: BTreeMap<u64, Entry> = BTreeMap::new();
    let mut by_term: BTreeMap<(u64, u64), (u32, Option<Entry>)> = BTreeMap::new();
    for observation in history.iter() {
        match observation {
            Observation::Applied {
                node,
                position,
                term,
                batch,
                ..
            } => {
                let entry = (*term, checksum(batch.as_ref()));
                let first = *applied.entry(*position).or_insert(entry);
                if first != entry {
                    return Err(format!(
                        "{node} applies {entry:?} at {position}, where {first:?} was applied"
                    ));
                }
            }
            Observation::BecameLeader { node, log, .. } | Observation::LogObserved { node, log } => {
                matches(*node, log, &mut by_term)?
            }
            _ => {}
        }
    }
    Ok(())
}

/// Checks that an entry has the same content and the same predecessor in every log, which implies that whole prefixes
/// match.
fn matches(
    node: usize,
    log: &Log,
    seen: &mut BTreeMap<(u64, u64), (u32, Option<Entry>)>,
) -> Result<(), String> {
    let mut before = None;
    for (index, entry) in &log.entries {
        let (term, content) = *entry;
        let first = seen.entry((*index, term)).or_insert((content, before));
        if first.0 != content {
            return Err(format!(
                "{node} has another entry {index} of term {term} than was seen"
            ));
        }
        // The predecessor of a log's first entry is in a snapshot.
        match (first.1, before) {
            (Some(one), Some(other)) if one != other => {
                return Err(format!(
                    "{node} has {other:?} before entry {index} of term {term}, not {one:?}"
                ));
            }
            (None, Some(known)) => first.1 = Some(known),
            _ => {}
        }
        before = Some(*entry);
    }
    Ok(())
}

#[cfg(test)]
fn logged(node: usize, entries: &[(u64, Entry)]) -> Observation {
    let log = Log {
        begin: 0,
        entries: entries.iter().copied().collect(),
    };
    Observation::LogObserved { node, log }
}

#[test]
fn different_entry_or_different_prefix_is_rejected() {
    let one = logged(0, &[(0, (1, 5)), (1, (2, 6))]);
    assert!(
        check(&History::from_iter([
            one.clone(),
            logged(1, &[(1, (2, 6)), (2, (3, 7))])
        ]))
        .is_ok()
    );
    assert!(
        check(&History::from_iter([
            one.clone(),
            logged(1, &[(0, (1, 5)), (1, (3, 9))])
        ]))
        .is_ok()
    );
    assert!(check(&History::from_iter([one.clone(), logged(1, &[(1, (2, 9))])])).is_err());
    assert!(check(&History::from_iter([one, logged(1, &[(0, (1, 9)), (1, (2, 6))])])).is_err());
}

#[test]
fn two_entries_applied_at_one_position_are_rejected() {
    let applied = |node, term| Observation::Applied {
        node,
        incarnation: 0,
        position: 4,
        term,
        batch: None,
        durable_on: 2,
        needed: 2,
    };
    assert!(check(&History::from_iter([applied(0, 1), applied(1, 1)])).is_ok());
    assert!(check(&History::from_iter([applied(0, 1), applied(1, 2)])).is_err());
}
