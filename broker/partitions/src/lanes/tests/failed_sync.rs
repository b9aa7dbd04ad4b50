//! A failed sync takes its log directory offline, like any other disk failure. The process keeps running because it may
//! have other directories.

use broker_core::offsets::{HighWatermark, LogStart};
use broker_core::replica::ServingState;
use broker_core::replica_changes::ReplicaChange;
use broker_core::replica_fetcher::LogWriteOutcome;
use host::SyncFault;
use ids::Offset;

use super::super::testing::{Follower, batch, clean_shutdown_marker, dirs_on, image};
use crate::dirs::{DirIndex, LogLoading};
use crate::fetched_data::FollowerOp;

#[test]
fn failed_sync_takes_the_directory_offline_without_exiting() {
    let follower = Follower::new();
    follower.append(0, 2, b'a');
    follower.disk.fail_next_sync(SyncFault::Fails);
    let outcome = follower.try_apply(FollowerOp::Append {
        from: Offset(6),
        batches: batch(6, b'a'),
        high_watermark: HighWatermark(Offset(0)),
        last_stable: Offset(0),
        log_start: LogStart(Offset(0)),
    });

    assert!(matches!(outcome, LogWriteOutcome::Failed), "{outcome:?}");
    assert!(follower.dirs.is_offline(DirIndex(0)));
    assert_eq!(follower.serving(), Some(ServingState::Offline));
}

/// The disk fails during shutdown.
#[test]
fn a_directory_is_not_marked_clean_when_a_log_could_not_be_synced() {
    let follower = Follower::new();
    follower.apply_metadata(&image("1000000"), ReplicaChange::Update);
    follower.append(0, 3, b'a');
    follower.disk.fail_next_sync(SyncFault::Fails);

    let offsets = follower.close();

    assert!(
        offsets.iter().all(|entry| entry.recovery_point.0 == 0),
        "{offsets:?}"
    );
    let stopped = follower
        .dirs
        .mark_clean_shutdown(&clean_shutdown_marker(), LogLoading::Finished);
    assert!(stopped.is_ok());
    follower.disk.crash(0);
    assert_eq!(dirs_on(&follower.disk).clean_shutdown_marker(), None);
}
