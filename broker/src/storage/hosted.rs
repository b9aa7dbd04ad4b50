//! The partitions of this broker as everyone but their lane sees them: what to read, what role they have, where to
//! send events.
//!
//! Must not: change a partition. Only its lane does.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use broker_core::fetch::ReplicaSelector;
use broker_core::replica::{Replica, ReplicaAssignment, ReplicaView, ServingState};
use ids::{BrokerId, LeaderEpoch, PartitionId};
use metadata::image::{LogEndPosition, LogReport, Partition};
use parking_lot::{Mutex, RwLock};
use partition_log::{ReadView, TopicPartition};

use super::dirs::DirIndex;
use super::event::{Event, LaneHandle};
use super::ticket::Ticket;
use super::waiting_fetches::WaitingFetches;
use crate::metrics::TopicTraffic;

/// One partition with a replica here.
pub struct Hosted {
    /// Its identity.
    pub id: PartitionId,
    /// Its name.
    pub name: TopicPartition,
    /// Its owner.
    pub lane: LaneHandle,
    /// Its log, to be read.
    pub log: ReadView,
    /// Where it lies; see [`Hosted::dir`].
    pub(super) dir: AtomicUsize,
    /// Its role, published by the lane.
    pub seen: ArcSwap<Seen>,
    /// Fetches that wait here.
    pub waits: WaitingFetches,
    /// What fetches have told of its followers; empty unless consumers are sent to them (F-44).
    pub followers: Mutex<ReplicaSelector>,
    /// What its topic counts.
    pub traffic: Arc<TopicTraffic>,
    /// While this broker follows: how many committed records of the leader were missing here after the last fetch.
    pub lag: AtomicU64,
    /// How many producers its log remembered a moment ago.
    pub producers: AtomicUsize,
    /// Since when one open transaction has held its readers up, in ms since 1970; the largest number if there is none.
    pub held_since_ms: AtomicI64,
}

impl Hosted {
    /// Where its log lies.
    pub fn dir(&self) -> DirIndex {
        DirIndex(self.dir.load(Ordering::Acquire))
    }

    /// What an unclean election wants to know of it.
    pub fn report(&self) -> LogReport {
        // The epoch first: once it is seen, the fetcher has stopped, and the log stays as it is.
        let view = &self.seen.load().view;
        let bounds = self.log.bounds();
        let last = ids::Offset(bounds.log_end.0 - 1);
        let last_epoch = self.log.epochs().epoch_for_offset(last);
        let leads = matches!(view.serving, ServingState::Leader { .. });
        let committed_end = match i64::try_from(self.lag.load(Ordering::Relaxed)) {
            Ok(lag @ 1..) if !leads => bounds.log_end.0.saturating_add(lag),
            _ => bounds.high_watermark.0,
        };
        LogReport {
            leader_epoch: view.leader_epoch,
            log_end: LogEndPosition {
                last_epoch,
                end_offset: bounds.log_end.0,
            },
            committed_end,
        }
    }

    pub(super) fn lies_in(&self, dir: DirIndex) {
        self.dir.store(dir.0, Ordering::Release);
    }
}

/// What readers see of a replica. Bounds of the log are not taken from here: [`ReadView::bounds`] is newer.
#[derive(Clone, Debug)]
pub struct Seen {
    /// Role, leader, epoch.
    pub view: ReplicaView,
    /// What the image says of it.
    pub assignment: ReplicaAssignment,
    /// The last leadership that this broker had, if any since it started.
    pub led: Option<LeaderEpoch>,
}

impl Seen {
    /// A replica as it is now; `led` is what was seen before.
    pub fn of(replica: &Replica, led: Option<LeaderEpoch>) -> Seen {
        let view = replica.view();
        let leads = matches!(view.serving, ServingState::Leader { .. });
        let led = if leads { Some(view.leader_epoch) } else { led };
        Seen {
            view,
            assignment: replica.assignment().clone(),
            led,
        }
    }
}

/// Why a partition is not served here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotHere {
    /// This broker leads it, and could not open its log.
    Unopened,
    /// It has no replica here, as far as this broker knows, or an unopened one while somebody else leads.
    Unknown,
}

/// A replica that this broker is to have.
enum Here {
    /// A lane has its log open.
    Hosted(Arc<Hosted>),
    /// Its log could not be opened.
    Unopened,
}

/// All partitions with a replica here.
#[derive(Default)]
pub struct Partitions {
    by_id: RwLock<HashMap<PartitionId, Here>>,
}

impl Partitions {
    /// The partition, if it has a replica here whose log is open.
    pub fn get(&self, id: PartitionId) -> Option<Arc<Hosted>> {
        match self.by_id.read().get(&id) {
            Some(Here::Hosted(hosted)) => Some(Arc::clone(hosted)),
            Some(Here::Unopened) | None => None,
        }
    }

    /// The partition, of which the image says `state`; `me` is this broker.
    ///
    /// # Errors
    /// Why it is not served here. Where another broker leads, the client is better off there, whatever this one lacks.
    pub fn find(&self, id: PartitionId, state: &Partition, me: BrokerId) -> Result<Arc<Hosted>, NotHere> {
        match self.by_id.read().get(&id) {
            Some(Here::Hosted(hosted)) => Ok(Arc::clone(hosted)),
            Some(Here::Unopened) if state.leader == Some(me) => Err(NotHere::Unopened),
            Some(Here::Unopened) | None => Err(NotHere::Unknown),
        }
    }

    /// Waits until everything of a ticket is decided. After `time` what waits for replicas is timed out.
    pub async fn decide_within(&self, ticket: &Ticket, time: Duration) {
        if tokio::time::timeout(time, ticket.decided()).await.is_ok() {
            return;
        }
        // Appends take their time on a slow disk, and their outcome must be known; only waits can be given up.
        ticket.appended().await;
        for (partition, waiter) in ticket.expire() {
            if let Some(hosted) = self.get(partition) {
                hosted.lane.send(Event::Forget(partition, waiter));
            }
        }
    }

    /// Shows each whose log is open.
    pub fn each(&self, mut show: impl FnMut(&Hosted)) {
        open(&self.by_id.read()).for_each(|hosted| show(hosted));
    }

    /// How many of them this broker leads.
    pub fn led(&self) -> usize {
        let mut led = 0;
        self.each(|hosted| {
            let leads = matches!(hosted.seen.load().view.serving, ServingState::Leader { .. });
            led += usize::from(leads);
        });
        led
    }

    /// All of them, in no order.
    pub fn all(&self) -> Vec<Arc<Hosted>> {
        open(&self.by_id.read()).cloned().collect()
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        open(&self.by_id.read()).count()
    }

    /// A lane has opened this one, or opened it again. Returns whether it could not be opened before.
    pub fn insert(&self, hosted: Arc<Hosted>) -> bool {
        let before = self.by_id.write().insert(hosted.id, Here::Hosted(hosted));
        matches!(before, Some(Here::Unopened))
    }

    /// A lane could not open this one. Returns whether that is new.
    pub fn cannot_be_opened(&self, id: PartitionId) -> bool {
        let before = self.by_id.write().insert(id, Here::Unopened);
        !matches!(before, Some(Here::Unopened))
    }

    /// A lane has let this one go.
    pub fn remove(&self, id: PartitionId) {
        self.by_id.write().remove(&id);
    }
}

fn open(by_id: &HashMap<PartitionId, Here>) -> impl Iterator<Item = &Arc<Hosted>> {
    by_id.values().filter_map(|here| match here {
        Here::Hosted(hosted) => Some(hosted),
        Here::Unopened => None,
    })
}
