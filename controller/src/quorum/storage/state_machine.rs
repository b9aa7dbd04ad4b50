//! The state machine for openraft. It passes every committed entry to the driver, in order, and manages the snapshots.
//! It holds no metadata of its own.
//!
//! This module must not interpret a batch, and must not acknowledge an entry before it is in the driver's queue.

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

/// An item in the ordered stream from the quorum to the driver.
pub enum Committed {
    /// One entry of the log.
    Entry {
        position: u64,
        term: u64,
        /// The encoded batch; `None` for a leader's first entry and for membership changes.
        batch: Option<Bytes>,
    },
    /// A snapshot replaces the state, because the leader had purged the entries that this node needed.
    SnapshotInstalled {
        /// The last position that the snapshot covers.
        position: u64,
        snapshot: SnapshotContents,
    },
    /// Requests the state at exactly this point in the stream.
    CaptureSnapshot(oneshot::Sender<SnapshotCapture>),
}

/// A closure that encodes the captured state later, on another thread.
pub type SnapshotCapture = Box<dyn FnOnce() -> SnapshotContents + Send>;

type Snapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotFile>;
type CurrentSnapshot = Arc<Mutex<Option<(SnapshotMeta, SnapshotFile)>>>;

/// Forwards committed entries to the driver.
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
    /// Starts from the newest snapshot, and returns its contents for the driver.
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

    /// Returns the last log ID that the newest snapshot covers.
    pub fn snapshot_end(&self) -> Option<LogId> {
        self.current
            .lock()
            .as_ref()
            .and_then(|(meta, _)| meta.last_log_id)
    }

    /// Returns the counter of batch bytes applied since the last snapshot.
    pub fn bytes_since_snapshot(&self) -> Arc<AtomicU64> {
        self.bytes_since_snapshot.clone()
    }

    fn send_to_driver(&self, committed: Committed) {
        // At shutdown the driver stops just before the quorum. If it stops for another reason, the node exits.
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
        // If the driver has stopped, building the snapshot fails.
        self.send_to_driver(Committed::CaptureSnapshot(tx));
        self.bytes_since_snapshot.store(0, Ordering::Relaxed);
        SnapshotBuildTask {
            meta: self.meta(),
            captured: Some(captured),
            snapshots: self.snapshots.clone(),
            current: self.current.clone(),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotFile,
    ) -> Result<(), io::Error> {
        let incoming = snapshot.path.clone();
        let named = meta.clone();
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

/// Builds one snapshot off the apply path, from the state captured when it was requested.
pub struct SnapshotBuildTask {
    meta: SnapshotMeta,
    captured: Option<oneshot::Receiver<SnapshotCapture>>,
    snapshots: SnapshotStore,
    current: CurrentSnapshot,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuildTask {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let ended = || io::Error::other("the driver has stopped");
        let captured = self.captured.take().ok_or_else(ended)?;
        let capture = captured.await.map_err(|_| ended())?;
        let contents = self.snapshots.blocking(move || Ok(capture())).await?;
        let meta = self.meta.clone();
        let writing = move |snapshots: &SnapshotStore| snapshots.write(&meta, &contents);
        let snapshot = self.snapshots.blocking_with_retry(writing).await?;
        let mut current = self.current.lock();
        // A snapshot installed meanwhile may be newer.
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
