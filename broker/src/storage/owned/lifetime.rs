//! How a partition begins here and how it ends: its log is opened, closed in order, or deleted.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use arc_swap::ArcSwap;
use broker_core::replica::{Replica, ReplicaAssignment};
use ids::{DirectoryId, PartitionId};
use partition_log::{Log, LogFault, SyncJob, SyncReceipt, TopicPartition};
use tracing::{info, warn};

use super::super::dirs::Marks;
use super::super::event::LaneHandle;
use super::super::hosted::{Hosted, Seen};
use super::super::shared::{Doomed, LogConfigs, Shared};
use super::super::told::Waits;
use super::super::waiting_fetches::WaitingFetches;
use super::Owned;
use crate::convert;

/// Why a log is not open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unopened {
    /// Something had run out, such as room on the disk: to be tried again.
    NoRoom,
    /// Nothing changes by trying again.
    ForGood,
}

impl Owned {
    /// Opens the log, or creates it, and takes up the role.
    ///
    /// # Errors
    /// Why not. The partition then stays out of service: until there is room, or for good when the disk failed, which
    /// the heartbeat tells the controller.
    pub fn open(
        shared: &Shared,
        waits: &mut Waits,
        lane: &LaneHandle,
        assignment: ReplicaAssignment,
        configs: &mut LogConfigs<'_>,
    ) -> Result<Owned, Unopened> {
        let id = assignment.partition;
        let topic = configs.image.topics.get(&id.topic);
        let topic = topic.ok_or(Unopened::ForGood)?.name.clone();
        let name = TopicPartition {
            topic,
            partition: id.index.0,
        };
        let (config, assigned) = (configs.get(shared, id), directory_of(&assignment));
        let opened = shared
            .dirs
            .open_log(&name, id.topic, assigned, config, shared.wall());
        let (log, dir, report) = opened.map_err(|fault| unopened(shared, id, (&name, assigned), &fault))?;
        let now = shared.now();
        let facts = convert::facts(log.bounds());
        let (replica, effects) = Replica::open(assignment, facts, shared.lag_max, now);
        let traffic = shared.metrics.traffic.of(id.topic, &name.topic);
        let hosted = Arc::new(Hosted {
            id,
            name,
            lane: lane.clone(),
            log: log.view(),
            dir: dir.0.into(),
            seen: ArcSwap::from_pointee(Seen::of(&replica, None)),
            waits: WaitingFetches::default(),
            followers: Default::default(),
            traffic,
            lag: AtomicU64::new(0),
            producers: 0.into(),
            held_since_ms: i64::MAX.into(),
        });
        if shared.partitions.insert(Arc::clone(&hosted)) {
            info!(partition = %hosted.name, "the log is open now: its partition is served here again");
        }
        let noted = shared
            .dirs
            .written_recovery_point(&hosted.name, dir)
            .max(log.first_dirty_offset());
        let mut owned = Owned {
            replica,
            log,
            dir,
            noted,
            hosted,
            unanswered: VecDeque::new(),
            last_used: now,
            files_are_open: true,
            synced_at: now,
            owes_sync: false,
            not_synced_since: None,
            sync_again: None,
            put_away_at: ids::Offset::ZERO,
            oldest_open: None,
        };
        owned.publish_watermark(facts.high_watermark);
        owned.carry_out(shared, waits, effects);
        // Thousands may be opened in one go, and few of them are written to at once.
        owned.save_recovery(shared, waits, &report);
        owned.put_away(shared, Log::release_after_open);
        Ok(owned)
    }

    /// The replica leaves this broker, or its topic is gone.
    pub fn delete(mut self, shared: &Shared, waits: &mut Waits) {
        shared.partitions.remove(self.hosted.id);
        let offline = Replica::offline(self.replica.assignment().clone(), shared.lag_max);
        let ended = std::mem::replace(&mut self.replica, offline);
        let effects = ended.remove();
        self.carry_out(shared, waits, effects);
        let delay = self.log.config().file_delete_delay;
        drop(self.log);
        match shared.dirs.delete(&self.hosted.name, self.hosted.id.topic) {
            Ok(Some((dir, path))) => {
                info!(partition = %self.hosted.name, "log deleted");
                shared.remove_later(delay, Doomed::Partition(dir, path));
            }
            Ok(None) => {}
            Err(fault) => shared
                .dirs
                .report(self.dir, "a log cannot be deleted", &self.hosted.name, &fault),
        }
    }

    /// Writes down what the log still has in memory. What must then be made durable, if anything, is done beside that of
    /// other logs; [`Owned::closed`] follows.
    ///
    /// # Errors
    /// Faults of the disk: the log is recovered at the next start.
    pub fn close(&mut self, shared: &Shared) -> Result<Option<SyncJob>, LogFault> {
        shared.partitions.remove(self.hosted.id);
        if shared.dirs.has_failed(self.dir) {
            return Ok(None);
        }
        if self.log.needs_rewrite() {
            self.log.rewrite_unsynced()?;
        }
        self.log.close()
    }

    /// Closes it after all, if something had run out: beside it no other log has files open now.
    ///
    /// # Errors
    /// As [`Owned::close`].
    pub fn close_alone(&mut self, shared: &Shared) -> Result<Option<SyncReceipt>, LogFault> {
        let job = self.close(shared)?;
        job.map(|job| job.run()).transpose()
    }

    /// The log is closed in order, or could not be. What is written into the checkpoints then.
    pub fn closed(mut self, shared: &Shared, closed: Result<Option<SyncReceipt>, LogFault>) -> Option<Marks> {
        match closed {
            Ok(Some(synced)) => self.log.finish_sync(synced),
            Ok(None) => {}
            Err(fault) => {
                self.report(shared, "a log cannot be closed", &fault);
                shared.dirs.was_not_closed(self.dir);
            }
        }
        // Of a log that could not be closed, too: its recovery point says how much of it is safe.
        self.marks(shared)
    }
}

/// A log cannot be opened. An operator is told so once, and why, and what to do; clients are told that it is the disk.
fn unopened(
    shared: &Shared,
    id: PartitionId,
    (name, assigned): (&TopicPartition, DirectoryId),
    fault: &LogFault,
) -> Unopened {
    let dir = shared.dirs.holding(name, assigned);
    shared.dirs.report(dir, "a log cannot be opened", name, fault);
    let is_new = shared.partitions.cannot_be_opened(id);
    let next = match fault {
        LogFault::DiskFull { .. } => Some("make room on that disk: it is then opened by itself"),
        LogFault::Exhausted { .. } => {
            Some("it is opened by itself when this machine has enough descriptors and memory again")
        }
        LogFault::Corrupt { .. } => Some(
            "where another replica is in sync, stop this broker, move the partition's directory away and start it again: \
             it is then fetched from there",
        ),
        // That is told of the whole directory.
        LogFault::Io { .. } => None,
    };
    if let Some(next) = next.filter(|_| is_new) {
        warn!(partition = %name, why = %fault, next, "a log cannot be opened: its partition is not served here");
    }
    match fault {
        LogFault::DiskFull { .. } | LogFault::Exhausted { .. } => Unopened::NoRoom,
        LogFault::Io { .. } | LogFault::Corrupt { .. } => Unopened::ForGood,
    }
}

/// The directory that the image assigns to this replica.
pub(super) fn directory_of(assignment: &ReplicaAssignment) -> DirectoryId {
    let directory = assignment.state.directory_on(assignment.me);
    directory.unwrap_or(DirectoryId::UNASSIGNED)
}
