//! The state machine as the consensus library sees it: it hands every committed entry to the driver, in order, and
//! keeps the snapshots. It holds no metadata of its own.
//!
//! Must not interpret a batch, and must not answer for an entry before the driver's queue has it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::snapshots::{LoadedSnapshot, SnapshotContents, SnapshotFile, SnapshotStore};
use crate::quorum::types::{LogId, SnapshotMeta, StoredMembership, TypeConfig, position};

/// What the quorum committed, in order.
pub enum Committed {
    /// One entry of the log.
    Entry {
        /// Its position.
        position: u64,
        /// Its term.
        term: u64,
        /// The encoded batch in it; `None` for a leader's first entry and for changes of the membership.
        batch: Option<Bytes>,
    },
    /// Everything so far is replaced: the leader's log no longer reached back far enough.
    SnapshotInstalled {
        /// The last position that it contains.
        position: u64,
        /// The new state.
        snapshot: SnapshotContents,
    },
    /// Asks for the state at exactly this point.
    CaptureSnapshot(oneshot::Sender<SnapshotCapture>),
}

/// Dumps the state of the moment in which it was made, later and elsewhere.
pub type SnapshotCapture = Box<dyn FnOnce() -> SnapshotContents + Send>;

type Snapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>;
type CurrentSnapshot = Arc<Mutex<Option<(SnapshotMeta, SnapshotFile)>>>;

/// Hands on what is committed.
pub struct StateMachine {
    applied: Option<LogId>,
    membership: StoredMembership,
    driver: mpsc::UnboundedSender<Committed>,
    snapshots: SnapshotStore,
    current: CurrentSnapshot,
    /// Bytes of batches applied since the last snapshot, for the policy.
    bytes_since_snapshot: Arc<AtomicU64>,
}

impl StateMachine {
    /// Starts from the newest snapshot, whose dump is returned for the driver.
    pub fn new(
        snapshots: SnapshotStore,
        newest: Option<LoadedSnapshot>,
        driver: mpsc::UnboundedSender<Committed>,
    ) -> (StateMachine, Option<SnapshotContents>) {
        let (current, snapshot) = match newest {
            None => (None, None),
            Some((meta, file, snapshot)) => (Some((meta, file)), Some(snapshot)),
        };
        let meta = current.as_ref().map(|(meta, _)| meta.clone()).unwrap_or_default();
        let state_machine = StateMachine {
            applied: meta.last_log_id,
            membership: meta.last_membership,
            driver,
            snapshots,
            current: Arc::new(Mutex::new(current)),
            bytes_since_snapshot: Arc::new(AtomicU64::new(0)),
        };
        (state_machine, snapshot)
    }

    /// What the newest snapshot stands for.
    pub fn snapshot_end(&self) -> Option<LogId> {
        self.current
            .lock()
            .as_ref()
            .and_then(|(meta, _)| meta.last_log_id)
    }

    /// Counts bytes of batches applied since the last snapshot.
    pub fn bytes_since_snapshot(&self) -> Arc<AtomicU64> {
        self.bytes_since_snapshot.clone()
    }

    fn send_to_driver(&self, committed: Committed) {
        // The driver ends a moment before the quorum when the node stops. If it ends otherwise, the node does too.
        let _ = self.driver.send(committed);
    }

    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: self.applied,
            last_membership: self.membership.clone(),
        }
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuildTask;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let batch = match entry.payload {
                EntryPayload::Blank => None,
                EntryPayload::Normal(proposal) => {
                    let size_bytes = proposal.0.len() as u64;
                    self.bytes_since_snapshot.fetch_add(size_bytes, Ordering::Relaxed);
                    Some(proposal.0)
                }
                EntryPayload::Membership(membership) => {
                    self.membership = StoredMembership::new(Some(entry.log_id), membership);
                    None
                }
            };
            self.send_to_driver(Committed::Entry {
                position: position(Some(entry.log_id)),
                term: entry.log_id.leader_id.term,
                batch,
            });
            self.applied = Some(entry.log_id);
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuildTask {
        let (tx, captured) = oneshot::channel();
        // A driver that has ended shows when the snapshot is built.
        self.send_to_driver(Committed::CaptureSnapshot(tx));
        SnapshotBuildTask {
            meta: self.meta(),
            captured: Some(captured),
            snapshots: self.snapshots.clone(),
            current: self.current.clone(),
            bytes_since_snapshot: self.bytes_since_snapshot.clone(),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotFile,
    ) -> Result<(), io::Error> {
        let (incoming, named) = (snapshot.path.clone(), meta.clone());
        let reading = move |snapshots: &SnapshotStore| snapshots.read(&snapshot.path);
        let (_, contents) = self.snapshots.blocking_with_retry(reading).await?;
        let adopting = move |snapshots: &SnapshotStore| snapshots.finalize(&named, &incoming);
        let file = self.snapshots.blocking_with_retry(adopting).await?;
        let position = position(meta.last_log_id);
        self.send_to_driver(Committed::SnapshotInstalled {
            position,
            snapshot: contents,
        });
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        *self.current.lock() = Some((meta.clone(), file));
        self.bytes_since_snapshot.store(0, Ordering::Relaxed);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        let current = self.current.lock().clone();
        Ok(current.map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

/// Builds one snapshot off the apply path, from the state captured when it was ordered.
pub struct SnapshotBuildTask {
    meta: SnapshotMeta,
    captured: Option<oneshot::Receiver<SnapshotCapture>>,
    snapshots: SnapshotStore,
    current: CurrentSnapshot,
    bytes_since_snapshot: Arc<AtomicU64>,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuildTask {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let ended = || io::Error::other("the driver has stopped");
        let captured = self.captured.take().ok_or_else(ended)?;
        let capture = captured.await.map_err(|_| ended())?;
        self.bytes_since_snapshot.store(0, Ordering::Relaxed);
        let contents = self.snapshots.blocking(move || Ok(capture())).await?;
        let meta = self.meta.clone();
        let writing = move |snapshots: &SnapshotStore| snapshots.write(&meta, &contents);
        let snapshot = self.snapshots.blocking_with_retry(writing).await?;
        let mut current = self.current.lock();
        // A snapshot installed meanwhile may stand for more.
        if current
            .as_ref()
            .is_none_or(|(existing, _)| existing.last_log_id < self.meta.last_log_id)
        {
            *current = Some((self.meta.clone(), snapshot.clone()));
        }
        let meta = self.meta.clone();
        Ok(Snapshot { meta, snapshot })
    }
}
