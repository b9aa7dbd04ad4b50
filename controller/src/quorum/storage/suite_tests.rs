//! Runs openraft's storage test suite on every backend.

use std::sync::Arc;

use host::{Disk, OsDisk};
use openraft::StorageError;
use openraft::testing::log::{StoreBuilder, Suite};
use tempfile::TempDir;
use tokio::sync::mpsc;

use super::log_backend::LogBackend;
use super::log_store::LogStore;
use super::mem_backend::MemMedium;
use super::reserve::DiskReserve;
use super::sled_backend::SledBackend;
use super::snapshots::{BlockingMode, SnapshotContents, SnapshotStore};
use super::state_machine::{Committed, StateMachine};
use crate::quorum::types::TypeConfig;

struct Builder<F>(F);

impl<B: LogBackend, F: Fn(&TempDir) -> B + Send + Sync>
    StoreBuilder<TypeConfig, LogStore, StateMachine, TempDir> for Builder<F>
{
    async fn build(&self) -> Result<(TempDir, LogStore, StateMachine), StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().unwrap();
        let store = LogStore::open(self.0(&dir), &OsDisk, &dir.path().join("floor")).unwrap();
        let snapshots = SnapshotStore::open(
            Arc::new(OsDisk),
            &dir.path().join("snapshots"),
            BlockingMode::Threads,
        )
        .unwrap();
        let (driver, mut committed) = mpsc::unbounded_channel();
        let (state_machine, _) = StateMachine::new(snapshots, None, driver);
        tokio::spawn(async move {
            while let Some(next) = committed.recv().await {
                if let Committed::CaptureSnapshot(reply_tx) = next {
                    let _ = reply_tx.send(Box::new(SnapshotContents::default));
                }
            }
        });
        Ok((dir, store, state_machine))
    }
}

#[test]
fn openraft_suite_passes_in_memory() {
    Suite::test_all_in(Builder(|_: &TempDir| MemMedium::default().open()));
}

#[test]
fn openraft_suite_passes_on_sled() {
    Suite::test_all_in(Builder(|dir: &TempDir| {
        let disk: Arc<dyn Disk> = Arc::new(OsDisk);
        let reserve = DiskReserve::new(disk.clone(), dir.path());
        SledBackend::open(&disk, &dir.path().join("raft"), reserve).unwrap()
    }));
}

/// Runs a suite on a runtime of its own.
trait TestAllIn<B> {
    fn test_all_in(builder: B);
}

impl<B> TestAllIn<B> for Suite<TypeConfig, LogStore, StateMachine, B, TempDir>
where
    B: StoreBuilder<TypeConfig, LogStore, StateMachine, TempDir>,
{
    fn test_all_in(builder: B) {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        runtime.block_on(Self::test_all(builder)).unwrap();
    }
}
