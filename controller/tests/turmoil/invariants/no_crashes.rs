//! No process ends by itself, and each starts on what a kill or a power loss has left: the disks here keep what was
//! synced, so nothing that happens is a reason to stop or to call a store damaged.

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
