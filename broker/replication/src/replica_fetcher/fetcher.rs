//! Fetches from one leader: applies `broker_core::replica_fetcher` over two connections. Kafka's equivalent is
//! `ReplicaFetcherThread`.
//!
//! ```text
//!  lane commands ─► ReplicaFetcher ─► Fetch (Kafka) ─► leader
//!                            ▲                           │
//!   lane: append, truncate ──┴──────── effects ◄── response
//! ```
//! This module must not touch a log. The log's lane works on the log.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use broker_core::offsets::{EpochEndOffset, HighWatermark, LogEnd, LogStart};
use broker_core::replica_fetcher::{
    Effect, FetchAction, FetchPlan, FetchRequestId, LogWriteOutcome, PartitionError, PartitionResponse,
    ReplicaFetcher, Throttling,
};
use broker_network::peers::broker_client::{BrokerAddress, BrokerClient};
use broker_partitions::event::Event;
use broker_partitions::fetched_data::{FetchedData, FollowerOp};
use broker_partitions::fetcher_command::FetcherCommand;
use broker_remote_log::RemoteStorage;
use broker_remote_log::restart::restart_follower;
use broker_state::Node;
use bytes::Bytes;
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use ids::{BrokerId, LeaderEpoch, MetadataOffset, Offset, PartitionId, PartitionIndex};
use local_log::TopicPartition;
use metadata::load_report::CopyFailure;
use task::SmallFutureSet;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;
use tracing::{debug, info, warn};
use wire::messages::fetch::FetchResponse;
use wire::{ErrorCode, Records};

use super::request;
use crate::leader_offsets::{EARLIEST, EARLIEST_LOCAL, LATEST};

/// The interval at which throttled partitions are checked again.
const THROTTLE_BACKOFF: Duration = Duration::from_millis(50);

/// The result of a fetch.
type FetchResult = (FetchRequestId, io::Result<(FetchResponse, BrokerClient)>);

/// The result of an operation on one partition, with the leader epoch in which it started.
type PartitionCompletion = (PartitionId, LeaderEpoch, Completion);

/// A completed operation on one partition.
enum Completion {
    /// The outcome is `None` if the replica changed roles; the lane then sends a new command.
    Applied(LogOpKind, Option<LogWriteOutcome>),
    LeaderEndOffset(Result<Offset, PartitionError>),
    LeaderStartOffset(Result<Offset, PartitionError>),
    LeaderLocalStart(Result<Offset, PartitionError>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LogOpKind {
    Append,
    Truncate,
}

/// The reason that fetching from the leader fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ConnectFailure {
    Unreachable,
    AuthenticationFailed,
    NotAuthorized,
}

#[doc(alias = "ReplicaFetcherThread")]
struct FetcherTask {
    node: Arc<Node>,
    remote: Option<Arc<RemoteStorage>>,
    id: BrokerId,
    fetcher: ReplicaFetcher,
    /// The names of the followed partitions.
    followed: BTreeMap<PartitionId, TopicPartition>,
    clients: Vec<BrokerClient>,
    fetches: SmallFutureSet<BoxFuture<'static, FetchResult>>,
    in_flight: FuturesUnordered<BoxFuture<'static, PartitionCompletion>>,
    /// The records of the response being processed.
    records: BTreeMap<PartitionId, Bytes>,
    /// The metadata offset at which the throttled replicas were last examined.
    throttles_checked_at: Option<MetadataOffset>,
    /// The last failure that was logged.
    last_failure: Option<ConnectFailure>,
}

/// Fetches until the node stops.
pub async fn run(
    node: Arc<Node>,
    remote: Option<Arc<RemoteStorage>>,
    id: BrokerId,
    mut commands: UnboundedReceiver<FetcherCommand>,
) {
    let fetcher = ReplicaFetcher::new(id, node.settings.replica_fetch.backoff);
    let mut leader = FetcherTask {
        node,
        remote,
        id,
        fetcher,
        followed: BTreeMap::new(),
        clients: Vec::new(),
        fetches: SmallFutureSet::default(),
        in_flight: FuturesUnordered::new(),
        records: BTreeMap::new(),
        throttles_checked_at: None,
        last_failure: None,
    };
    loop {
        while let Ok(command) = commands.try_recv() {
            leader.handle_command(command);
        }
        let pause = leader.send_due_fetches();
        let has_in_flight = !leader.in_flight.is_empty();
        tokio::select! {
            biased;
            command = commands.recv() => match command {
                Some(command) => leader.handle_command(command),
                None => return,
            },
            fetched = leader.fetches.next() => leader.on_fetch_result(fetched),
            Some((partition, leader_epoch, completion)) = leader.in_flight.next(), if has_in_flight => {
                leader.on_completion(partition, leader_epoch, completion);
            }
            () = task::sleep_or_pending(pause) => {}
        }
    }
}

impl FetcherTask {
    fn handle_command(&mut self, command: FetcherCommand) {
        match command {
            FetcherCommand::Start {
                partition,
                name,
                leader,
                leader_epoch,
                log,
                high_watermark,
            } => {
                debug!(partition = %name, %leader, %leader_epoch, from = log.end.0.0, "following");
                self.followed.insert(partition, name);
                let effects = self
                    .fetcher
                    .add_partition(partition, leader_epoch, log, high_watermark);
                self.apply_effects(effects);
            }
            FetcherCommand::Stop(partition) => {
                self.followed.remove(&partition);
                self.fetcher.remove_partition(partition);
                if self.fetcher.is_idle() {
                    self.clients.clear();
                }
            }
            FetcherCommand::Repair(_) => unreachable!("a repair has no leader"),
        }
    }

    /// Sends the fetches that are due and returns the time until the next one.
    fn send_due_fetches(&mut self) -> Option<Duration> {
        loop {
            match self.next_action() {
                FetchAction::Send(plan) => self.send(plan),
                FetchAction::WaitUntil(moment) => return Some(moment.since(self.node.now())),
                FetchAction::Wait => return None,
            }
        }
    }

    fn next_action(&mut self) -> FetchAction {
        let node = &self.node;
        let now = self.node.now();
        if node.follower_throttle.lock().is_disabled() {
            self.throttles_checked_at = None;
            return self.fetcher.next_action(now);
        }
        let throttle = node.follower_throttle.lock();
        let published = node.published.load();
        let offset = published.image.next_offset;
        if self.throttles_checked_at.replace(offset) != Some(offset) {
            self.fetcher.recheck_throttles();
        }
        let mut any_throttled = false;
        let next = self.fetcher.next_throttled_action(now, |partition, end| {
            let replica = (partition, node.id);
            if !throttle.is_throttled(&published.image, replica) {
                Throttling::Exempt
            } else if throttle.is_quota_exceeded(replica, end.0, 0, now) {
                any_throttled = true;
                Throttling::OverQuota
            } else {
                Throttling::WithinQuota
            }
        });
        match next {
            FetchAction::WaitUntil(moment) if any_throttled => {
                FetchAction::WaitUntil(moment.min(now.after(THROTTLE_BACKOFF)))
            }
            FetchAction::Wait if any_throttled => FetchAction::WaitUntil(now.after(THROTTLE_BACKOFF)),
            next => next,
        }
    }

    /// Charges fetched bytes to the follower throttle if the replica is throttled.
    fn record_throttled_bytes(&self, partition: PartitionId, bytes: usize, high_watermark: HighWatermark) {
        let mut throttle = self.node.follower_throttle.lock();
        let replica = (partition, self.node.id);
        if throttle.is_throttled(&self.node.published.load().image, replica) {
            throttle.record(replica, bytes as u64, high_watermark.0, self.node.now());
        }
    }

    fn send(&mut self, plan: FetchPlan) {
        let client = self.clients.pop();
        let address = self.address();
        let node = Arc::clone(&self.node);
        let timeout = node.settings.replica_fetch.socket_timeout;
        self.fetches.push(Box::pin(async move {
            let result = async {
                let mut client = reuse_or_connect(client, address, &node).await?;
                let fetch = request::fetch(&node, &plan);
                let response = client.call(request::FETCH_VERSION, &fetch, timeout).await?;
                io::Result::Ok((response, client))
            };
            (plan.request, result.await)
        }));
    }

    /// Returns the leader's address in the latest image.
    fn address(&self) -> Option<BrokerAddress> {
        let published = self.node.published.load();
        BrokerAddress::from_image(
            &published.image,
            self.id,
            &self.node.settings.inter_broker_listener,
        )
    }

    fn on_fetch_result(&mut self, (request, result): FetchResult) {
        match result {
            Ok((response, client)) if response.error_code != ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
                if self.last_failure.take().is_some() {
                    info!(leader = %self.id, "the leader is reachable again");
                }
                self.clients.push(client);
                self.process_response(request, response);
            }
            result => {
                self.log_failure(result.map(|_| ()));
                self.fetcher.unreachable(request, self.node.now());
            }
        }
    }

    /// Logs a fetch failure whenever its kind changes: an unreachable leader may come back and then reject this broker.
    fn log_failure(&mut self, result: io::Result<()>) {
        let kind = match &result {
            Ok(()) => ConnectFailure::NotAuthorized,
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                ConnectFailure::AuthenticationFailed
            }
            Err(_) => ConnectFailure::Unreachable,
        };
        if self.last_failure.replace(kind) == Some(kind) {
            return;
        }
        match result {
            Ok(()) => warn!(
                leader = %self.id,
                "the leader does not authorize this broker to replicate, so replication from it is \
                 stalled; add this broker's principal to super.users on the leader"
            ),
            Err(error) if kind == ConnectFailure::AuthenticationFailed => {
                let reason = tls::describe_error(&error);
                warn!(leader = %self.id, why = reason, "authentication or authorization with the leader failed; replication from it is stalled");
            }
            Err(error) => {
                info!(leader = %self.id, error = tls::describe_error(&error), "cannot reach the leader");
            }
        }
    }

    fn on_completion(&mut self, partition: PartitionId, leader_epoch: LeaderEpoch, completion: Completion) {
        if let Completion::Applied(_, Some(outcome)) = &completion {
            self.record_outcome(partition, *outcome);
        }
        let fetcher = &mut self.fetcher;
        let now = self.node.now();
        let effects = match completion {
            Completion::Applied(_, None) => Vec::new(),
            Completion::Applied(LogOpKind::Append, Some(outcome)) => {
                fetcher.on_appended(partition, leader_epoch, outcome, now);
                Vec::new()
            }
            Completion::Applied(LogOpKind::Truncate, Some(outcome)) => {
                fetcher.on_truncated(partition, leader_epoch, outcome, now);
                Vec::new()
            }
            Completion::LeaderLocalStart(start) => {
                return self.restart_from_remote(partition, leader_epoch, start);
            }
            Completion::LeaderEndOffset(end) => {
                fetcher.on_latest_offset(partition, leader_epoch, end.map(LogEnd), now)
            }
            Completion::LeaderStartOffset(start) => {
                fetcher.on_earliest_offset(partition, leader_epoch, start.map(LogStart), now)
            }
        };
        self.apply_effects(effects);
    }

    fn record_outcome(&self, partition: PartitionId, outcome: LogWriteOutcome) {
        let failure = match outcome {
            LogWriteOutcome::Done(_) | LogWriteOutcome::OffsetMismatch(_) => return,
            LogWriteOutcome::CorruptRecords => CopyFailure::LeaderLog,
            LogWriteOutcome::RemoteUnavailable => CopyFailure::ObjectStore,
            LogWriteOutcome::DiskFull | LogWriteOutcome::Failed | LogWriteOutcome::Repairing => {
                CopyFailure::OwnLog
            }
        };
        self.record_failure(partition, failure);
    }

    /// The controller needs the failure to explain a stalled move.
    fn record_failure(&self, partition: PartitionId, failure: CopyFailure) {
        if let Some(handle) = self.node.partitions.get(partition) {
            handle.record_copy_failure(failure);
        }
    }

    fn process_response(&mut self, request: FetchRequestId, response: FetchResponse) {
        let mut responses = BTreeMap::new();
        self.records.clear();
        if response.error_code.is_error() {
            debug!(leader = %self.id, error = %response.error_code, "the leader rejected a fetch");
            self.fetcher.unreachable(request, self.node.now());
            return;
        }
        let session = request::session_id(&response);
        for topic in response.responses {
            let id = ids::TopicId(topic.topic_id);
            for data in topic.partitions {
                let partition = PartitionId {
                    topic: id,
                    index: PartitionIndex(data.partition_index),
                };
                let result = match data.error_code {
                    // An invalid end offset: retry.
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
                            local_end: self.local_epoch_end(partition, epoch),
                        }
                    }
                    ErrorCode::NONE => PartitionResponse::Records {
                        high_watermark: HighWatermark(Offset(data.high_watermark)),
                        last_stable: Offset(data.last_stable_offset),
                        log_start: LogStart(Offset(data.log_start_offset)),
                    },
                    error => {
                        if [ErrorCode::KAFKA_STORAGE_ERROR, ErrorCode::CORRUPT_MESSAGE].contains(&error) {
                            self.record_failure(partition, CopyFailure::LeaderLog);
                        }
                        PartitionResponse::Error(classify_error(error))
                    }
                };
                if let Records::Bytes(bytes) = data.records {
                    self.records.insert(partition, bytes);
                }
                responses.insert(partition, result);
            }
        }
        let effects = self
            .fetcher
            .on_response(request, session, &responses, self.node.now());
        self.apply_effects(effects);
    }

    fn local_epoch_end(&self, partition: PartitionId, epoch: LeaderEpoch) -> Option<EpochEndOffset> {
        let handle = self.node.partitions.get(partition)?;
        match handle.log.end_offset_for_epoch(epoch) {
            local_log::EpochEnd::Undefined => None,
            local_log::EpochEnd::At { epoch, end } => Some(EpochEndOffset { epoch, end }),
        }
    }

    fn apply_effects(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Append {
                    partition,
                    leader_epoch,
                    at: log_end,
                    high_watermark,
                    last_stable,
                    log_start,
                } => {
                    let batches = self.records.remove(&partition).unwrap_or_default();
                    self.record_throttled_bytes(partition, batches.len(), high_watermark);
                    let op = FollowerOp::Append {
                        from: log_end.0,
                        batches,
                        high_watermark,
                        last_stable,
                        log_start,
                    };
                    self.submit_to_lane(partition, leader_epoch, op, LogOpKind::Append);
                }
                Effect::TruncateTo {
                    partition,
                    leader_epoch,
                    to,
                } => {
                    let op = FollowerOp::Truncate(to.0);
                    self.submit_to_lane(partition, leader_epoch, op, LogOpKind::Truncate);
                }
                Effect::TruncateFullyAndStartAt {
                    partition,
                    leader_epoch,
                    start,
                } => {
                    let op = FollowerOp::Restart(start);
                    self.submit_to_lane(partition, leader_epoch, op, LogOpKind::Truncate);
                }
                Effect::FetchLatestOffset {
                    partition,
                    leader_epoch,
                } => self.query_leader_offset(partition, leader_epoch, LATEST),
                Effect::FetchEarliestOffset {
                    partition,
                    leader_epoch,
                } => self.query_leader_offset(partition, leader_epoch, EARLIEST),
                Effect::RestartFromRemote {
                    partition,
                    leader_epoch,
                } => self.query_leader_offset(partition, leader_epoch, EARLIEST_LOCAL),
            }
        }
    }

    fn submit_to_lane(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        op: FollowerOp,
        kind: LogOpKind,
    ) {
        let (done, mut outcome) = oneshot::channel();
        let part = FetchedData {
            partition,
            leader_epoch,
            op,
            done,
        };
        match self.node.partitions.get(partition) {
            Some(handle) => handle.lane.send_or_run_inline(Event::Fetched(part)),
            None => part.discard(),
        }
        match outcome.try_recv() {
            Err(oneshot::error::TryRecvError::Empty) => {}
            done => return self.on_completion(partition, leader_epoch, Completion::Applied(kind, done.ok())),
        }
        self.in_flight.push(Box::pin(async move {
            (
                partition,
                leader_epoch,
                Completion::Applied(kind, outcome.await.ok()),
            )
        }));
    }

    fn restart_from_remote(
        &mut self,
        partition: PartitionId,
        leader_epoch: LeaderEpoch,
        local_start: Result<Offset, PartitionError>,
    ) {
        let node = Arc::clone(&self.node);
        let remote = self.remote.clone();
        self.in_flight.push(Box::pin(async move {
            let outcome = match (node.partitions.get(partition), local_start) {
                (Some(handle), Ok(start)) => {
                    restart_follower(remote.as_ref(), &handle, leader_epoch, start).await
                }
                _ => Some(LogWriteOutcome::RemoteUnavailable),
            };
            (
                partition,
                leader_epoch,
                Completion::Applied(LogOpKind::Truncate, outcome),
            )
        }));
    }

    fn query_leader_offset(&mut self, partition: PartitionId, leader_epoch: LeaderEpoch, timestamp: i64) {
        let completion = match timestamp {
            LATEST => Completion::LeaderEndOffset,
            EARLIEST => Completion::LeaderStartOffset,
            _ => Completion::LeaderLocalStart,
        };
        let Some(name) = self.followed.get(&partition) else {
            return;
        };
        let list_offsets = request::list_offsets(self.node.id, name, leader_epoch, timestamp);
        let client = self.clients.pop();
        let address = self.address();
        let node = Arc::clone(&self.node);
        let timeout = node.settings.replica_fetch.socket_timeout;
        self.in_flight.push(Box::pin(async move {
            let result = async {
                let mut client = reuse_or_connect(client, address, &node).await?;
                client
                    .call(request::LIST_OFFSETS_VERSION, &list_offsets, timeout)
                    .await
            };
            let offset = match result.await {
                Ok(response) => request::parse_offset(&response),
                Err(_) => Err(PartitionError::Retriable),
            };
            (partition, leader_epoch, completion(offset))
        }));
    }
}

/// Reuses `client` if it is still connected to the leader's address, and otherwise connects.
async fn reuse_or_connect(
    client: Option<BrokerClient>,
    address: Option<BrokerAddress>,
    node: &Node,
) -> io::Result<BrokerClient> {
    let address = address.ok_or_else(|| io::Error::other("the leader has no address"))?;
    match client.filter(|client| client.is_usable_for(&address, node.clock.now())) {
        Some(client) => Ok(client),
        // Boxed, so that the future of every fetch does not have room for the handshakes.
        None => Box::pin(node.connector.connect(address)).await,
    }
}

fn classify_error(error: ErrorCode) -> PartitionError {
    match error {
        ErrorCode::OFFSET_OUT_OF_RANGE => PartitionError::OutOfRange,
        ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE => PartitionError::MovedToTieredStorage,
        ErrorCode::FENCED_LEADER_EPOCH => PartitionError::FencedLeaderEpoch,
        _ => PartitionError::Retriable,
    }
}
