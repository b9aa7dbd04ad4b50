//! One partition as its lane owns it: the log, the replica that decides, and how its decisions are carried out.
//!
//! What may happen to a partition stands below, a file for each subject. Must not: decide by itself what an event means, or
//! be named by anyone but its lane.

mod appending;
mod cleaning;
mod effort;
mod following;
mod lifetime;
mod moving;
mod retention;
mod role;
mod syncing;
mod transactions;

use std::collections::VecDeque;
use std::sync::Arc;

use broker_core::fetch::WakeReason;
use broker_core::fetcher::LocalLog;
use broker_core::offsets::{HighWatermark, LogEnd, LogStart};
use broker_core::produce::Acks;
use broker_core::replica::{Effect, Replica, Role};
use ids::Moment;
use partition_log::{AppendInfo, Log, LogFault, ReadError};
use tracing::{error, info};

pub use self::effort::Effort;
pub use self::lifetime::Unopened;
use super::dirs::DirIndex;
use super::hosted::{Hosted, Seen};
use super::shared::Shared;
use super::ticket::Ticket;
use super::told::Waits;
use crate::replication::FetchOrder;

/// An append that is answered after a sync.
struct Unanswered {
    appended: AppendInfo,
    acks: Acks,
    ticket: (Arc<Ticket>, usize),
}

/// One partition and its log.
pub struct Owned {
    replica: Replica,
    log: Log,
    dir: DirIndex,
    /// No recovery point above this one is written down, or on its way there.
    noted: ids::Offset,
    hosted: Arc<Hosted>,
    unanswered: VecDeque<Unanswered>,
    last_used: Moment,
    files_are_open: bool,
    /// When everything was durable, or on its way there, for the last time.
    synced_at: Moment,
    /// What is there must be durable before anything else is written, or told of.
    owes_sync: bool,
    /// Since when what is there could not be made durable.
    not_synced_since: Option<Moment>,
    /// When a sync is tried again for which something had run out.
    sync_again: Option<Moment>,
    /// Up to here it was handed over to be synced when it fell idle.
    put_away_at: ids::Offset,
    /// Where the oldest open transaction began when last looked at.
    oldest_open: Option<ids::Offset>,
}

impl Owned {
    fn used(&mut self, shared: &Shared) {
        self.last_used = shared.now();
        self.files_are_open = true;
    }

    /// Gives its files back.
    fn put_away(&mut self, shared: &Shared, release: fn(&mut Log) -> Result<(), LogFault>) {
        if let Err(fault) = release(&mut self.log) {
            self.report(shared, "an idle log cannot be put away", &fault);
        }
        self.files_are_open = false;
    }

    /// The log as a fetcher must know it.
    fn local_log(&self) -> LocalLog {
        let bounds = self.log.bounds();
        LocalLog {
            start: LogStart(bounds.log_start),
            end: LogEnd(bounds.log_end),
            last_epoch: self.log.latest_epoch(),
        }
    }

    fn watermark(&self) -> HighWatermark {
        match self.replica.role() {
            Role::Offline(_) => HighWatermark(self.log.bounds().high_watermark),
            Role::Leader(leading) => leading.log().high_watermark,
            Role::Follower(following) => following.log().high_watermark,
        }
    }

    fn carry_out(&mut self, shared: &Shared, waits: &mut Waits, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::EpochStarted { leader_epoch, at } => {
                    info!(partition = %self.hosted.name, %leader_epoch, log_end = at.0.0, "leading");
                    self.log.assign_epoch_start(leader_epoch);
                }
                Effect::StartFetching {
                    leader, leader_epoch, ..
                } => {
                    let (partition, name) = (self.hosted.id, self.hosted.name.clone());
                    let (log, watermark) = (self.local_log(), self.watermark());
                    self.order(
                        shared,
                        FetchOrder::Start {
                            partition,
                            name,
                            leader,
                            leader_epoch,
                            log,
                            watermark,
                        },
                    );
                }
                Effect::StopFetching => self.order(shared, FetchOrder::Stop(self.hosted.id)),
                Effect::HighWatermarkMoved { to } => {
                    self.publish_watermark(to);
                    self.hosted.waits.wake(WakeReason::HighWatermarkMoved);
                }
                Effect::LogStartMoved { to } => {
                    if let Err(error) = self.log.increment_log_start(to.0) {
                        self.log_start_stays(shared, waits, &error);
                    }
                }
                Effect::ProposeIsr(proposal) => {
                    // The other end lives as long as the node.
                    let _ = shared.proposals.send(proposal);
                }
                Effect::IsrChanged { isr: in_sync } => {
                    self.count_change(shared, in_sync.len());
                    self.publish_role();
                    let members: Vec<i32> = in_sync.iter().map(|broker| broker.0).collect();
                    info!(partition = %self.hosted.name, ?members, "in-sync set changed");
                }
                Effect::Completed { waiter, outcome } => {
                    if let Some(told) = waits.remove(&waiter) {
                        told.tell(outcome);
                    }
                }
                Effect::RoleChanged => {
                    self.publish_role();
                    self.hosted.waits.wake(WakeReason::RoleChanged);
                }
            }
        }
    }

    /// What was published last is the set before the change.
    fn count_change(&self, shared: &Shared, members: usize) {
        let before = self.hosted.seen.load().assignment.state.isr.len();
        let counts = &shared.metrics.in_sync;
        match members.cmp(&before) {
            std::cmp::Ordering::Less => counts.shrinks.inc(),
            std::cmp::Ordering::Greater => counts.expands.inc(),
            std::cmp::Ordering::Equal => {}
        }
    }

    fn order(&self, shared: &Shared, order: FetchOrder) {
        // The other end lives as long as the node.
        let _ = shared.fetching.send(order);
    }

    fn publish_role(&self) {
        let led = self.hosted.seen.load().led;
        self.hosted.seen.store(Arc::new(Seen::of(&self.replica, led)));
    }

    fn publish_watermark(&mut self, to: HighWatermark) {
        let watermark = to.0;
        let last_stable = self.log.last_stable_offset(watermark);
        self.log.publish(watermark, last_stable);
    }

    /// The disk would not do something. Where that fails the directory, the log serves nothing any more, and the heartbeat
    /// tells the controller.
    fn faulted(&mut self, shared: &Shared, waits: &mut Waits, what: &'static str, fault: &LogFault) {
        self.report(shared, what, fault);
        if fault.is_log_dir_failure() {
            self.leave_service(shared, waits);
        }
    }

    fn report(&self, shared: &Shared, what: &'static str, fault: &LogFault) {
        // Where the next topic of this name has taken it, the files went with the name, and the disk is well.
        if shared.dirs.has_name(&self.hosted.name, self.hosted.id.topic) {
            shared.dirs.report(self.dir, what, &self.hosted.name, fault);
        }
    }

    fn log_start_stays(&mut self, shared: &Shared, waits: &mut Waits, error: &ReadError) {
        let what = "the log start cannot be raised";
        match error {
            ReadError::Fault(fault) => self.faulted(shared, waits, what, fault),
            ReadError::OffsetOutOfRange { .. } => error!(partition = %self.hosted.name, %error, what),
        }
    }

    fn leave_service(&mut self, shared: &Shared, waits: &mut Waits) {
        self.give_up_answers(shared, waits);
        let effects = self.replica.on_log_failed();
        self.carry_out(shared, waits, effects);
        self.publish_role();
    }

    fn is_offline(&self) -> bool {
        matches!(self.replica.role(), Role::Offline(_))
    }
}
