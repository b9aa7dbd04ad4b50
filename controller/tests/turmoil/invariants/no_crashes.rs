//! Invariant: no process exits by itself, and each restarts after a kill or a power loss. The simulated disks keep
//! synced data, so no fault justifies an exit or a corruption error.

use crate::history::{History, Observation};

pub fn check(history: &History) -> Result<(), String> {
    for observation in history.iter() {
        if let Observation::Crashed { node, reason } = observation {
            return Err(format!("{node}: {reason}"));
        }
    }
    Ok(())
}

#[test]
fn a_process_that_ended_is_rejected() {
    let died = Observation::Crashed {
        node: 1,
        reason: "its store is damaged".into(),
    };
    assert!(check(&History::default()).is_ok());
    assert!(check(&History::from_iter([died])).is_err());
}
