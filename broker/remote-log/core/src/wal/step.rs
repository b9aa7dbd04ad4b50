//! The inputs and the steps of the [`super::WalManager`].

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use ids::{BrokerId, LeaderEpoch, Moment, Offset, PartitionId};
use local_log::{ReadView, RestartPoint};
use metadata::image::Image;
use metadata::remote_log::{ObjectId, RemoteChange};
use metadata::wal::{HandoverStage, WalId, WalRequest};

use super::encode::EncodeJob;
use crate::settings::WalSettings;
use crate::step::StoreRequest;

/// The pause before a step is repeated. The image usually shows the result of a commit long before.
pub(super) const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// A partition in one leader epoch.
pub(super) type Leadership = (PartitionId, LeaderEpoch);

/// The current state of a registered broker.
#[derive(Clone, Copy)]
pub struct WalContext<'a> {
    /// At least as new as the image of every append that was reported.
    pub image: &'a Image,
    /// Returns a replica unless its log is offline or not open.
    pub replicas: &'a dyn Fn(PartitionId) -> Option<LocalReplica>,
    /// [`crate::Collector::is_store_verified`].
    pub is_store_verified: bool,
    pub is_disk_full: bool,
    pub now: Moment,
}

/// A replica on this broker.
#[derive(Clone, Debug)]
pub struct LocalReplica {
    pub leader_epoch: LeaderEpoch,
    /// False while [`crate::may_lead`] keeps the replica from serving.
    pub is_serving: bool,
    pub log: ReadView,
}

/// Batches that a diskless leader has appended to its local log.
#[derive(Clone, Debug)]
pub struct Appended {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    pub offsets: Range<Offset>,
    pub size_bytes: u32,
    /// They are a transaction marker or belong to `__transaction_state`.
    pub is_urgent: bool,
}

/// A request for proof that no newer leader has taken over a partition.
#[derive(Clone, Copy, Debug)]
pub struct LeadershipCheck {
    pub partition: PartitionId,
    pub leader_epoch: LeaderEpoch,
    /// Returned in [`LogCommand::ConfirmLeadership`], which also covers the earlier checks of the partition.
    pub id: u64,
}

/// A step for the broker to execute. Each ends with a call of [`super::WalManager::complete`]. Steps run concurrently, but
/// the commands for one log must be applied in order, and the commits of one poll should reach the controller together.
#[derive(Clone, Debug)]
pub enum WalStep {
    Store(StoreRequest),
    /// As [`crate::LeaderStep::Commit`].
    Commit(RemoteChange),
    /// Call [`EncodeJob::run`]. The outcome is `Encoded`.
    Encode(EncodeJob),
    /// Look up [`crate::RemoteReader::restart_point`] at the remote end, and apply it as [`LogCommand::Restart`]. The
    /// outcome is `Failed` if the lookup fails or times out.
    Restart(PartitionId, LeaderEpoch),
    /// Only look up that restart point, so that the cache has it. The partition has no local replica yet.
    Prefetch(PartitionId),
    /// The outcome is `Done`, or `Rejected` if the log has failed or the replica is in another leader epoch.
    Log(PartitionId, LeaderEpoch, LogCommand),
}

/// An operation on the local replica of a diskless partition. The first three apply only before it serves. The
/// partition's [`crate::LeaderTask`] must be woken after `Serve`, and when [`ReadView::flushable_end`] has moved.
#[derive(Clone, Debug)]
pub enum LogCommand {
    /// Call [`local_log::Log::restart_from_remote`].
    Restart(RestartPoint),
    /// Append all of these batches as a follower does.
    Append(Bytes),
    /// Call [`local_log::Log::end_takeover`] with this log start offset, and become the leader.
    Serve(Offset),
    /// The WAL has the log up to this offset.
    Confirm(Offset),
    /// The WAL had no seal after the [`LeadershipCheck`] with this ID was requested.
    ConfirmLeadership(u64),
    /// Call [`local_log::Log::roll_for_flush`].
    Roll,
    /// Call [`local_log::Log::evict_flushed`].
    Evict,
}

/// Identifies a step when it completes.
#[derive(Clone, Copy, Debug)]
pub struct WalTicket(pub(super) Purpose);

#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose {
    Probe,
    Report,
    Open,
    Encode(WalId),
    Upload(WalId, u64),
    Trim,
    Release(Leadership),
    Resign(Leadership),
    Flushed(Leadership),
    HandOver(Leadership),
    Prepared(PartitionId),
    /// A step of the preparation with this number.
    Preparation(u64, TakeoverPurpose),
    /// A command whose outcome matters only if the log has failed.
    Log(Leadership),
    /// A step of the takeover with this number.
    Takeover(u64, TakeoverPurpose),
    /// A request of the scan with this number.
    PackScan(u64, PackRequest),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum PackRequest {
    List,
    /// Reads this many bytes from the start of a pack.
    Directory(ObjectId, u64),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum TakeoverPurpose {
    FindLost,
    List(WalId),
    Seal(WalId, u64),
    Directory(WalId, u64),
    Read(usize),
    Log(Leadership),
    CheckEpoch(Leadership),
    Prefetch(PartitionId),
}

/// What the parts of the manager share during one poll.
pub(super) struct Poll<'a> {
    pub ctx: WalContext<'a>,
    pub me: BrokerId,
    pub settings: WalSettings,
    /// The diskless partitions that the image assigns to this broker.
    pub led: &'a BTreeMap<PartitionId, LeaderEpoch>,
    pub steps: Vec<(WalTicket, WalStep)>,
}

impl Poll<'_> {
    pub(super) fn leads(&self, (partition, epoch): Leadership) -> bool {
        self.led.get(&partition) == Some(&epoch)
    }

    /// Returns the replica if both it and the image are in this leader epoch.
    pub(super) fn replica(&self, leadership: Leadership) -> Option<LocalReplica> {
        (self.ctx.replicas)(leadership.0)
            .filter(|replica| replica.leader_epoch == leadership.1 && self.leads(leadership))
    }

    /// Returns the offset below which the next leader of a partition needs no WAL.
    pub(super) fn flushed_end(&self, partition: PartitionId) -> Offset {
        let log = self.ctx.image.remote.log(partition);
        log.start.max(log.end)
    }

    /// Returns the handovers of the partitions that this broker is about to get, or has just got.
    pub(super) fn incoming(&self) -> impl Iterator<Item = (PartitionId, HandoverStage)> {
        let handovers = self.ctx.image.wal.handovers.iter();
        handovers
            .filter(|(_, handover)| handover.to == self.me)
            .map(|(id, handover)| (*id, handover.stage))
    }

    pub(super) fn push(&mut self, purpose: Purpose, step: WalStep) {
        self.steps.push((WalTicket(purpose), step));
    }

    pub(super) fn command(&mut self, leadership: Leadership, command: LogCommand) {
        self.push(
            Purpose::Log(leadership),
            WalStep::Log(leadership.0, leadership.1, command),
        );
    }

    /// Sends a request to the controller, unless `retry` shows that it was sent a moment ago.
    pub(super) fn commit(&mut self, retry: &mut Retry, purpose: Purpose, request: WalRequest) {
        if retry.0.take_if(|due| *due <= self.ctx.now).is_some() {
            self.push(purpose, WalStep::Commit(RemoteChange::Wal(request)));
        }
    }
}

/// The time from which a commit may be sent, or `None` while it is in flight. It is repeated until the image shows it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Retry(Option<Moment>);

impl Default for Retry {
    fn default() -> Self {
        Self(Some(Moment::START))
    }
}

impl Retry {
    pub(super) fn paused(now: Moment) -> Self {
        Self(Some(now.after(RETRY_PAUSE)))
    }
}
