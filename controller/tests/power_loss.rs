//! Tests the store's core invariant: acknowledged writes survive a power loss.
//!
//! With the feature `mutants`, `MILLRACE_MUTANT` selects a mutant that this must catch: `commit_before_sync` or
//! `vote_not_synced`.

use std::sync::mpsc::channel;

use bytes::Bytes;
use controller::quorum::storage::crash_test_store::{CrashTestStore, PendingWrite};
use controller::quorum::storage::mem_backend::MemMedium;
use host::OsDisk;

/// Makes a change, and loses power when its sync begins or when it is acknowledged without a sync. Returns whether it
/// was acknowledged, and the store after a restart.
fn change_and_lose_power(change: impl FnOnce(&mut CrashTestStore) -> PendingWrite) -> (bool, CrashTestStore) {
    #[cfg(feature = "mutants")]
    if let Ok(mutant) = std::env::var("MILLRACE_MUTANT") {
        assert!(
            controller::mutants::select(&mutant),
            "there is no mutant {mutant}"
        );
    }
    let dir = tempfile::tempdir().unwrap();
    let checkpoint = dir.path().join("floor");
    let medium = MemMedium::default();
    let mut store = CrashTestStore::open_with_backend(medium.open(), &OsDisk, &checkpoint).unwrap();
    let (reached, at_sync) = channel();
    let (go_on, gate) = channel::<()>();
    medium.set_sync_hook(move || {
        // The second sync, when the store closes, has no receiver.
        let _ = reached.send(());
        let _ = gate.recv();
    });

    let durable = change(&mut store);
    let acknowledged = loop {
        if durable.is_acknowledged() {
            break true;
        }
        if at_sync.try_recv().is_ok() {
            break durable.is_acknowledged();
        }
        std::thread::yield_now();
    };
    // The disk contents if power were lost now.
    let survivor = medium.durable_copy();
    drop(go_on);
    drop(store);

    let fresh_checkpoint = dir.path().join("checkpoint of the survivor");
    let after = CrashTestStore::open_with_backend(survivor.open(), &OsDisk, &fresh_checkpoint).unwrap();
    (acknowledged, after)
}

#[test]
fn acknowledged_entry_survives_a_power_loss() {
    let (acknowledged, after) = change_and_lose_power(|store| store.append([Bytes::from_static(b"orders")]));

    assert!(
        !acknowledged || !after.entries().is_empty(),
        "an acknowledged entry was lost with the power"
    );
}

#[test]
fn granted_vote_survives_a_power_loss() {
    let (acknowledged, after) = change_and_lose_power(|store| store.vote(7));

    assert!(
        !acknowledged || after.voted_term() == Some(7),
        "a vote that was given was lost with the power"
    );
}
