//! Fetches from one leader: carries out [`broker_core::fetcher`] over two connections.
//!
//! ```text
//!  orders of the lanes ─► Fetcher ─► Fetch (Kafka) ─► leader
//!                            ▲                           │
//!        lane: append, cut ──┴───────── effects ◄── answer
//! ```
//! Must not: touch a log; its lane does.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use broker_core::fetcher::{
    Effect, FetchAction, FetchPlan, FetchRequestId, LogWriteOutcome, PartitionError, PartitionResponse,
    ReplicaFetcher,
};
use broker_core::offsets::{EpochEndOffset, HighWatermark, LogEnd, LogStart};
use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use ids::{BrokerId, LeaderEpoch, Offset, PartitionId, PartitionIndex};
use partition_log::TopicPartition;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;
use tracing::{debug, info, warn};
use wire::messages::fetch::FetchResponse;
use wire::{ErrorCode, Records};

use super::link::{Address, Link};
use super::order::FetchOrder;
use super::request;
use crate::few::Few;
use crate::node::Node;
use crate::pause;
use crate::storage::event::Event;
use crate::storage::follower::{FetchedPart, Work};

/// How soon what a throttle holds back is looked at again.
const THROTTLE_PAUSE: Duration = Duration::from_millis(50);

/// What became of a fetch.
type Fetched = (FetchRequestId, io::Result<(FetchResponse, Link)>);

/// What became of something about one partition, under the leadership for which it was asked.
type OfPartition = (PartitionId, LeaderEpoch, Answered);

/// What was asked about one partition.
enum Answered {
    /// Nothing became of it where the lane has taken up another role: it gives another order.
    Worked(WorkKind, Option<LogWriteOutcome>),
    LeaderEnd(Result<Offset, PartitionError>),
    LeaderStart(Result<Offset, PartitionError>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WorkKind {
    Append,
    Cut,
}

/// Why nothing comes from the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    Away,
    NotLetIn,
    NotTakenForABroker,
}

struct Leader {
    node: Arc<Node>,
    id: BrokerId,
    fetcher: ReplicaFetcher,
    /// The names of the partitions that are followed.
    followed: HashMap<PartitionId, TopicPartition>,
    links: Vec<Link>,
    fetches: Few<BoxFuture<'static, Fetched>>,
    at_work: FuturesUnordered<BoxFuture<'static, OfPartition>>,
    /// Records of the answer that is being taken in.
    records: BTreeMap<PartitionId, Bytes>,
    /// What keeps this broker from the leader, as it was told last.
    trouble: Option<Trouble>,
}

/// Fetches until the node stops.
pub async fn run(node: Arc<Node>, id: BrokerId, mut orders: UnboundedReceiver<FetchOrder>) {
    let fetcher = ReplicaFetcher::new(id, node.settings.replica_fetch.backoff);
    let mut leader = Leader {
        node,
        id,
        fetcher,
        followed: HashMap::new(),
        links: Vec::new(),
        fetches: Few::new(),
        at_work: FuturesUnordered::new(),
        records: BTreeMap::new(),
        trouble: None,
    };
    loop {
        while let Ok(order) = orders.try_recv() {
            leader.order(order);
        }
        let pause = leader.send_what_is_due();
        let is_at_work = !leader.at_work.is_empty();
        tokio::select! {
            order = orders.recv() => match order {
                Some(order) => leader.order(order),
                None => return,
            },
            fetched = leader.fetches.ended() => fetched.into_iter().for_each(|fetched| leader.take(fetched)),
            Some((partition, leader_epoch, answered)) = leader.at_work.next(), if is_at_work => {
                leader.answered(partition, leader_epoch, answered);
            }
            () = pause::over(pause) => {}
        }
    }
}

impl Leader {
    fn order(&mut self, order: FetchOrder) {
        match order {
            FetchOrder::Start {
                partition,
                name,
                leader,
                leader_epoch,
                log,
                watermark,
            } => {
                info!(partition = %name, %leader, %leader_epoch, from = log.end.0.0, "following");
                self.followed.insert(partition, name);
                let effects = self
                    .fetcher
                    .add_partition(partition, leader_epoch, log, watermark);
                self.carry_out(effects);
            }
            FetchOrder::Stop(partition) => {
                self.followed.remove(&partition);
                self.fetcher.remove_partition(partition);
                if self.fetcher.is_idle() {
                    self.links.clear();
                }
            }
        }
    }

    /// Sends what is due; then how long nothing is.
    fn send_what_is_due(&mut self) -> Option<Duration> {
        loop {
            match self.next() {
                FetchAction::Send(plan) => self.send(plan),
                FetchAction::WaitUntil(moment) => return Some(moment.since(self.node.now())),
                FetchAction::Wait => return None,
            }
        }
    }

    fn next(&mut self) -> FetchAction {
        let (node, now) = (&self.node, self.node.now());
        if node.follower_throttle.lock().is_disabled() {
            return self.fetcher.next_action(now);
        }
        let (throttle, published) = (node.follower_throttle.lock(), node.published.load());
        let mut holds_any = false;
        let next = self.fetcher.next_action_excluding(now, |partition, end| {
            let copy = (partition, node.id);
            let is_held = throttle.is_throttled(&published.image, copy)
                && throttle.is_quota_exceeded(copy, end.0, 0, now);
            holds_any |= is_held;
            is_held
        });
        match next {
            FetchAction::WaitUntil(moment) if holds_any => {
                FetchAction::WaitUntil(moment.min(now.after(THROTTLE_PAUSE)))
            }
            FetchAction::Wait if holds_any => FetchAction::WaitUntil(now.after(THROTTLE_PAUSE)),
            next => next,
        }
    }

    /// Charges what came of a log that is committed so far, if it is throttled.
    fn charge(&self, partition: PartitionId, bytes: usize, watermark: HighWatermark) {
        let (mut throttle, copy) = (self.node.follower_throttle.lock(), (partition, self.node.id));
        if throttle.is_throttled(&self.node.published.load().image, copy) {
            throttle.record(copy, bytes as u64, watermark.0, self.node.now());
        }
    }

    fn send(&mut self, plan: FetchPlan) {
        let link = self.link_for(&plan);
        let address = self.address();
        let node = Arc::clone(&self.node);
        let patience = node.settings.replica_fetch.socket_timeout;
        let FetchPlan { request, fetches } = plan;
        self.fetches.push(Box::pin(async move {
            let result = async {
                let mut link = usable(link, address, &node).await?;
                let fetch = request::fetch(&node, &link.told.build_request(&fetches));
                let response = link.call(request::FETCH_VERSION, &fetch, patience).await?;
                match response.error_code.is_error() {
                    true => link.told.on_error(),
                    false => link.told.on_response(request::session_of(&response)),
                }
                io::Result::Ok((response, link))
            };
            (request, result.await)
        }));
    }

    /// The connection over which the least is to be said.
    fn link_for(&mut self, plan: &FetchPlan) -> Option<Link> {
        let links = self.links.iter().enumerate();
        let best = links.max_by_key(|(_, link)| link.told.count_unchanged(&plan.fetches));
        let at = best.map(|(at, _)| at)?;
        Some(self.links.swap_remove(at))
    }

    /// Where the leader is now, by the newest image.
    fn address(&self) -> Option<Address> {
        let published = self.node.published.load();
        Address::of(
            &published.image,
            self.id,
            &self.node.settings.inter_broker_listener,
        )
    }

    fn take(&mut self, (request, result): Fetched) {
        match result {
            Ok((response, link)) if response.error_code != ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
                if self.trouble.take().is_some() {
                    info!(leader = %self.id, "the leader can be reached again");
                }
                self.links.push(link);
                self.fetched(request, response);
            }
            result => {
                self.tell(result.map(|_| ()));
                self.fetcher.unreachable(request, self.node.now());
            }
        }
    }

    /// Tells what keeps this broker from its leader, and again when that becomes something else: one that was away may come back
    /// and not let this broker in.
    fn tell(&mut self, result: io::Result<()>) {
        let trouble = match &result {
            Ok(()) => Trouble::NotTakenForABroker,
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Trouble::NotLetIn,
            Err(_) => Trouble::Away,
        };
        if self.trouble.replace(trouble) == Some(trouble) {
            return;
        }
        match result {
            Ok(()) => warn!(
                leader = %self.id,
                "the leader does not take this broker for one, and nothing is replicated from it; add the principal \
                 of this broker to its super.users"
            ),
            Err(error) if trouble == Trouble::NotLetIn => {
                let why = tls::describe_error(&error);
                warn!(leader = %self.id, why, "this broker and the leader do not let each other in, and nothing is replicated from it");
            }
            Err(error) => {
                info!(leader = %self.id, error = tls::describe_error(&error), "the leader cannot be reached");
            }
        }
    }

    fn answered(&mut self, partition: PartitionId, leader_epoch: LeaderEpoch, answered: Answered) {
        let (fetcher, now) = (&mut self.fetcher, self.node.now());
        let effects = match answered {
            Answered::Worked(_, None) => Vec::new(),
            Answered::Worked(WorkKind::Append, Some(outcome)) => {
                fetcher.on_appended(partition, leader_epoch, outcome, now);
                Vec::new()
            }
            Answered::Worked(WorkKind::Cut, Some(outcome)) => {
                fetcher.on_truncated(partition, leader_epoch, outcome, now);
                Vec::new()
            }
            Answered::LeaderEnd(end) => {
                fetcher.on_latest_offset(partition, leader_epoch, end.map(LogEnd), now)
            }
            Answered::LeaderStart(start) => {
                fetcher.on_earliest_offset(partition, leader_epoch, start.map(LogStart), now)
            }
        };
        self.carry_out(effects);
    }

    fn fetched(&mut self, request: FetchRequestId, response: FetchResponse) {
        let mut answers = BTreeMap::new();
        self.records.clear();
        if response.error_code.is_error() {
            debug!(leader = %self.id, error = %response.error_code, "the leader refuses a fetch");
            self.fetcher.unreachable(request, self.node.now());
            return;
        }
        for topic in response.responses {
            let id = ids::TopicId(topic.topic_id);
            for data in topic.partitions {
                let partition = PartitionId {
                    topic: id,
                    index: PartitionIndex(data.partition_index),
                };
                let answer = match data.error_code {
                    // An end that no log can have: to be asked again.
                    ErrorCode::NONE
                        if data.diverging_epoch.epoch != -1 && data.diverging_epoch.end_offset < 0 =>
                    {
                        PartitionResponse::Error(PartitionError::Retriable)
                    }
                    ErrorCode::NONE if data.diverging_epoch.epoch != -1 => {
                        let epoch = LeaderEpoch(data.diverging_epoch.epoch);
                        let theirs = EpochEndOffset {
                            epoch,
                            end: Offset(data.diverging_epoch.end_offset),
                        };
                        PartitionResponse::Diverging {
                            leader_end: theirs,
                            local_end: self.own_epoch_end(partition, epoch),
                        }
                    }
                    ErrorCode::NONE => PartitionResponse::Records {
                        high_watermark: HighWatermark(Offset(data.high_watermark)),
                        log_start: LogStart(Offset(data.log_start_offset)),
                    },
                    error => PartitionResponse::Error(failure(error)),
                };
                if let Records::Bytes(bytes) = data.records {
                    self.records.insert(partition, bytes);
                }
                answers.insert(partition, answer);
            }
        }
        let effects = self.fetcher.on_response(request, &answers, self.node.now());
        self.carry_out(effects);
    }

    fn own_epoch_end(&self, partition: PartitionId, epoch: LeaderEpoch) -> Option<EpochEndOffset> {
        let hosted = self.node.partitions.get(partition)?;
        match hosted.log.end_offset_for_epoch(epoch) {
            partition_log::EpochEnd::Undefined => None,
            partition_log::EpochEnd::At { epoch, end } => Some(EpochEndOffset { epoch, end }),
        }
    }

    fn carry_out(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Append {
                    partition,
                    leader_epoch,
                    at,
                    high_watermark: watermark,
                    log_start,
                } => {
                    let batches = self.records.remove(&partition).unwrap_or_default();
                    self.charge(partition, batches.len(), watermark);
                    let work = Work::Append {
                        from: at.0,
                        batches,
                        watermark,
                        log_start,
                    };
                    self.work(partition, leader_epoch, work, WorkKind::Append);
                }
                Effect::TruncateTo {
                    partition,
                    leader_epoch,
                    to,
                } => {
                    self.work(partition, leader_epoch, Work::Truncate(to.0), WorkKind::Cut);
                }
                Effect::TruncateFullyAndStartAt {
                    partition,
                    leader_epoch,
                    start,
                } => {
                    self.work(partition, leader_epoch, Work::Restart(start), WorkKind::Cut);
                }
                Effect::FetchLatestOffset {
                    partition,
                    leader_epoch,
                } => {
                    self.ask(partition, leader_epoch, request::LATEST, Answered::LeaderEnd);
                }
                Effect::FetchEarliestOffset {
                    partition,
                    leader_epoch,
                } => {
                    self.ask(partition, leader_epoch, request::EARLIEST, Answered::LeaderStart);
                }
            }
        }
    }

    fn work(&mut self, partition: PartitionId, leader_epoch: LeaderEpoch, work: Work, kind: WorkKind) {
        let (done, mut outcome) = oneshot::channel();
        let part = FetchedPart {
            partition,
            leader_epoch,
            work,
            done,
        };
        match self.node.partitions.get(partition) {
            Some(hosted) => hosted.lane.bring(Event::Fetched(part)),
            None => part.nobody_is_here(),
        }
        match outcome.try_recv() {
            Err(oneshot::error::TryRecvError::Empty) => {}
            done => return self.answered(partition, leader_epoch, Answered::Worked(kind, done.ok())),
        }
        self.at_work.push(Box::pin(async move {
            (
                partition,
                leader_epoch,
                Answered::Worked(kind, outcome.await.ok()),
            )
        }));
    }

    fn ask(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        timestamp: i64,
        answered: fn(Result<Offset, PartitionError>) -> Answered,
    ) {
        let Some(name) = self.followed.get(&partition) else {
            return;
        };
        let question = request::list_offsets(self.node.id, name, leader_epoch, timestamp);
        let (link, address) = (self.links.pop(), self.address());
        let node = Arc::clone(&self.node);
        let patience = node.settings.replica_fetch.socket_timeout;
        self.at_work.push(Box::pin(async move {
            let result = async {
                let mut link = usable(link, address, &node).await?;
                link.call(request::LIST_OFFSETS_VERSION, &question, patience)
                    .await
            };
            let offset = match result.await {
                Ok(response) => request::offset_of(&response),
                Err(_) => Err(PartitionError::Retriable),
            };
            (partition, leader_epoch, answered(offset))
        }));
    }
}

/// A connection to where the leader is now: the old one, if it leads there.
async fn usable(link: Option<Link>, address: Option<Address>, node: &Node) -> io::Result<Link> {
    let address = address.ok_or_else(|| io::Error::other("the leader has no address"))?;
    match link.filter(|link| link.is_good_for(&address, node.clock.now())) {
        Some(link) => Ok(link),
        None => Link::open(address, node.nodes.as_ref(), &*node.clock).await,
    }
}

fn failure(error: ErrorCode) -> PartitionError {
    match error {
        ErrorCode::OFFSET_OUT_OF_RANGE => PartitionError::OutOfRange,
        ErrorCode::FENCED_LEADER_EPOCH => PartitionError::FencedLeaderEpoch,
        _ => PartitionError::Retriable,
    }
}
