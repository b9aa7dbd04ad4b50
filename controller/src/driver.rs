//! The task that owns the driver of `controller-core`. It passes events to the driver and applies its effects, both in
//! order.
//!
//! This module must not decide anything, and must not wait for another controller or the disk: proposals are queued, and
//! their outcomes return as events.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::OverriddenKeys;
use controller_core::balancer::{BalancerStatus, FinishedRound, Round};
use controller_core::command::LeaseDenial;
use controller_core::driver::Driver;
use controller_core::driver::event::{
    CommandId, Effect, Entry, Event, LogPosition, Publication, PublishedBatch, TICK_INTERVAL_MS,
};
use controller_core::time::Now;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use host::Clock;
use ids::{BrokerId, MetadataOffset, Moment, Term};
use metadata::feature_update::is_downgrade;
use metadata::image::Image;
use metadata::record::Record;
use metadata::replay::ReplayOutcome;
use metadata::snapshot::{SnapshotHeader, snapshot_records};
use net::SuperUsers;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::MissedTickBehavior;

use crate::history::History;
use crate::inbox::{CommandOrigin, CommandResult, DriverInput};
use crate::log_changes;
use crate::metrics::ControllerMetrics;
use crate::published::PublishedMetadata;
use crate::quorum::{Committed, ProposalFuture, RaftNode, SnapshotContents};

type RejectedProposal = (Term, MetadataOffset);
type ProposalFutures = FuturesUnordered<futures::future::BoxFuture<'static, Option<RejectedProposal>>>;

/// The state of the driver task.
pub struct DriverTask {
    driver: Driver,
    quorum: Arc<RaftNode>,
    clock: Arc<dyn Clock>,
    published: Arc<PublishedMetadata>,
    history: History,
    active: watch::Sender<Option<Term>>,
    quarantine: Arc<Mutex<Option<String>>>,
    metrics: Arc<ControllerMetrics>,
    suspected_brokers: Arc<Mutex<Vec<BrokerId>>>,
    lease_waiters: Arc<Mutex<Vec<LeaseDenial>>>,
    balancer: Arc<Mutex<Option<Arc<BalancerStatus>>>>,
    balancer_rounds: FuturesUnordered<futures::future::BoxFuture<'static, FinishedRound>>,
    reply_senders: HashMap<CommandId, oneshot::Sender<CommandResult>>,
    next_command: u64,
    proposals: ProposalFutures,
    /// The newest term in which this node saw a leader.
    last_leader_term: Option<Term>,
    /// The term that the driver knows it leads.
    leader_term: Option<Term>,
    /// The newest acknowledgement passed to the driver.
    last_acknowledged: Option<Moment>,
    overridden_keys: OverriddenKeys,
    super_users: SuperUsers,
}

/// The shared state that the driver task updates.
pub struct DriverOutputs {
    /// The committed state.
    pub published: Arc<PublishedMetadata>,
    pub history: History,
    /// The term in which this node is active.
    pub active: watch::Sender<Option<Term>>,
    /// The reason why replay stopped, if it did.
    pub quarantine: Arc<Mutex<Option<String>>>,
    pub metrics: Arc<ControllerMetrics>,
    /// Brokers that show signs of failure.
    pub suspected_brokers: Arc<Mutex<Vec<BrokerId>>>,
    /// The nodes that wait for a restart lease.
    pub lease_waiters: Arc<Mutex<Vec<LeaseDenial>>>,
    pub balancer: Arc<Mutex<Option<Arc<BalancerStatus>>>>,
    /// The task only reads these.
    pub super_users: SuperUsers,
}

impl DriverTask {
    /// Creates a task for `driver`, whose image must be the published one.
    pub fn new(
        driver: Driver,
        quorum: Arc<RaftNode>,
        clock: Arc<dyn Clock>,
        outputs: DriverOutputs,
    ) -> DriverTask {
        DriverTask {
            driver,
            quorum,
            clock,
            published: outputs.published,
            history: outputs.history,
            active: outputs.active,
            quarantine: outputs.quarantine,
            metrics: outputs.metrics,
            suspected_brokers: outputs.suspected_brokers,
            lease_waiters: outputs.lease_waiters,
            balancer: outputs.balancer,
            super_users: outputs.super_users,
            balancer_rounds: FuturesUnordered::new(),
            reply_senders: HashMap::new(),
            next_command: 0,
            proposals: FuturesUnordered::new(),
            last_leader_term: None,
            leader_term: None,
            last_acknowledged: None,
            overridden_keys: OverriddenKeys::default(),
        }
    }

    /// Runs until the queues are closed.
    pub async fn run(
        mut self,
        mut committed: mpsc::UnboundedReceiver<Committed>,
        mut inputs: mpsc::Receiver<DriverInput>,
    ) {
        let mut changes = self.quorum.watch_status();
        let mut ticks = tokio::time::interval(Duration::from_millis(TICK_INTERVAL_MS));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                _ = ticks.tick() => {
                    self.quorum.renew_lease_after_pause().await;
                    // Handle waiting events before the tick, or a pause would fence brokers whose heartbeats are still
                    // queued.
                    self.drain(&mut committed, &mut inputs).await;
                    self.poll_quorum_status().await;
                    self.driver.set_super_users(self.super_users.principals());
                    self.step(Event::Tick).await;
                    *self.suspected_brokers.lock() = self.driver.suspected_brokers(self.clock.now());
                    let waiters = self.driver.liveness().restarts.waiters(self.clock.now());
                    *self.lease_waiters.lock() = waiters.cloned().collect();
                    *self.balancer.lock() = self.driver.balancer_status();
                }
                next = committed.recv() => match next {
                    Some(next) => self.on_committed(next).await,
                    None => return,
                },
                Some(rejected) = self.proposals.next() => self.on_proposal_rejected(rejected).await,
                Some(round) = self.balancer_rounds.next() => self.step(Event::BalancerRoundFinished(Box::new(round))).await,
                () = changes.changed() => self.poll_quorum_status().await,
                next = inputs.recv() => match next {
                    Some(input) => self.on_input(input).await,
                    None => return,
                },
            }
        }
    }

    async fn drain(
        &mut self,
        committed: &mut mpsc::UnboundedReceiver<Committed>,
        inputs: &mut mpsc::Receiver<DriverInput>,
    ) {
        for _ in 0..committed.len() {
            if let Ok(next) = committed.try_recv() {
                self.on_committed(next).await;
            }
        }
        for _ in 0..inputs.len() {
            if let Ok(input) = inputs.try_recv() {
                self.on_input(input).await;
            }
        }
    }

    async fn on_committed(&mut self, committed: Committed) {
        match committed {
            Committed::Entry {
                position,
                term,
                batch,
            } => {
                let entry = batch.map_or(Entry::Blank, Entry::Batch);
                self.step(Event::Applied {
                    position: LogPosition(position),
                    term: Term(term),
                    entry,
                })
                .await;
            }
            Committed::SnapshotInstalled { position, snapshot } => match image_from_snapshot(snapshot) {
                Ok(image) => {
                    self.step(Event::SnapshotInstalled {
                        position: LogPosition(position),
                        image: Box::new(image.clone()),
                    })
                    .await;
                    self.set_quarantine(None);
                    self.published.replace(Arc::new(image));
                    self.history.checkpoint(self.published.image());
                }
                Err(reason) => self.enter_quarantine(&reason),
            },
            // The snapshot was requested just before the quarantine began. It fails, which stops this controller.
            Committed::CaptureSnapshot(_) if self.quarantine.lock().is_some() => {}
            Committed::CaptureSnapshot(reply_tx) => {
                let image = self.published.image();
                self.history.checkpoint(image.clone());
                // The requester may have been cancelled.
                let _ = reply_tx.send(Box::new(move || snapshot_from_image(&image)));
            }
        }
    }

    async fn on_input(&mut self, input: DriverInput) {
        match input {
            DriverInput::Command {
                arrived,
                stream,
                origin,
                command,
                reply_tx,
            } => {
                let waited = self.clock.now().since(arrived);
                self.metrics.queue_time.record(waited);
                self.metrics.commands.inc();
                let CommandOrigin {
                    provenance,
                    requester,
                    lineage,
                } = *origin;
                let id = CommandId(self.next_command);
                self.next_command += 1;
                self.reply_senders.insert(id, reply_tx);
                self.step(Event::Command {
                    id,
                    arrived,
                    stream,
                    provenance,
                    requester,
                    lineage,
                    command,
                })
                .await;
            }
            DriverInput::StreamClosed { stream, end } => self.step(Event::StreamClosed { stream, end }).await,
        }
    }

    async fn on_proposal_rejected(&mut self, rejected: Option<RejectedProposal>) {
        if let Some((term, base_offset)) = rejected {
            self.step(Event::ProposalRejected { term, base_offset }).await;
        }
    }

    /// Notifies the driver of leadership changes and quorum acknowledgements.
    async fn poll_quorum_status(&mut self) {
        self.quorum.update_progress();
        let status = self.quorum.status();
        let leader_term = status.leader_term();
        if status.leader.is_some() && self.last_leader_term < Some(status.term) {
            self.last_leader_term = Some(status.term);
            self.metrics.new_active_controllers.inc();
        }
        if self.leader_term.is_some() && self.leader_term != leader_term {
            self.leader_term = None;
            self.last_acknowledged = None;
            tracing::info!("lost quorum leadership");
            self.step(Event::LeadershipLost).await;
        }
        let Some(term) = leader_term else {
            return;
        };
        if self.leader_term.is_none() {
            self.leader_term = Some(term);
            tracing::info!(%term, "elected quorum leader");
            let log_end = LogPosition(status.log_end);
            self.step(Event::BecameLeader { term, log_end }).await;
        }
        let Some(ago) = status.acknowledged_ago else {
            return;
        };
        let at = Moment::from_start(self.clock.now().since_start().saturating_sub(ago));
        if self.last_acknowledged < Some(at) {
            self.last_acknowledged = Some(at);
            self.step(Event::QuorumAcknowledged { term, at }).await;
        }
    }

    async fn step(&mut self, event: Event) {
        let now = Now {
            at: self.clock.now(),
            wall_time_ms: self.clock.wall().0,
        };
        let effects = task::block_in_place(|| self.driver.step(now, event));
        let elapsed = self.clock.now().since(now.at);
        self.metrics.processing_time.record(elapsed);
        for effect in effects {
            self.apply_effect(effect).await;
        }
    }

    async fn apply_effect(&mut self, effect: Effect) {
        match effect {
            Effect::Propose {
                term,
                base_offset,
                batch,
            } => self.propose(term, base_offset, batch).await,
            Effect::Reply {
                id,
                result,
                visible_at,
            } => {
                if let Some(reply_tx) = self.reply_senders.remove(&id) {
                    // The caller may have disconnected.
                    let _ = reply_tx.send(CommandResult { result, visible_at });
                }
            }
            Effect::Publish(publication) => self.publish(publication),
            Effect::Activated { term } => {
                tracing::info!(%term, "active");
                self.active.send_replace(Some(term));
                self.warn_of_overridden_keys(&self.published.image());
            }
            Effect::Deactivated { term } => {
                tracing::info!(%term, "no longer the active controller");
                self.active.send_replace(None);
            }
            Effect::RaiseTerm(term) => self.quorum.raise_term(term).await,
            Effect::RunBalancerRound(round) => self.run_balancer_round(round),
            Effect::BrokerFenced(expired) => {
                self.metrics.record_fencing(expired.cause);
                let silent_ms = expired.unresponsive_for.as_millis();
                let cause = expired.cause;
                let evidence = expired.evidence();
                tracing::info!(broker = %expired.broker, epoch = %expired.epoch, silent_ms, ?cause, evidence, "the controller has fenced a broker");
            }
            Effect::UncleanElectionCommitted(election) => {
                self.metrics
                    .unclean_records_lost
                    .inc_by(election.records_lost().unwrap_or(0).unsigned_abs());
                let partition = &election.name;
                let leader = election.chosen.map(|id| id.0);
                tracing::warn!(%partition, leader, "unclean leader election: {election}");
            }
            Effect::DecisionFailed { command, message } => {
                self.metrics.errors.inc();
                tracing::error!(
                    ?command,
                    message,
                    "internal error while deciding a command; the command was rejected"
                );
            }
            Effect::Quarantined(quarantine) => self.enter_quarantine(&quarantine.to_string()),
        }
    }

    fn run_balancer_round(&mut self, round: Box<Round>) {
        let clock = self.clock.clone();
        let metrics = self.metrics.clone();
        // Unlike a blocking task, this stays on one thread in the quorum's simulation, which must be deterministic.
        let running = task::spawn(async move {
            let started = clock.now();
            let finished = task::block_in_place(|| round.run());
            metrics.balancer.record_round(clock.now().since(started));
            finished
        });
        self.balancer_rounds.push(Box::pin(task::join(running)));
    }

    async fn propose(&mut self, term: Term, base_offset: MetadataOffset, batch: Bytes) {
        let clock = self.clock.clone();
        let metrics = self.metrics.clone();
        let start = self.clock.now();
        let outcome: ProposalFuture = self.quorum.propose(term, batch).await;
        self.proposals.push(Box::pin(async move {
            match outcome.await {
                Ok(()) => {
                    let now = clock.now();
                    metrics
                        .commit_ms
                        .record(now, now.since(start).as_secs_f64() * 1_000.0);
                    None
                }
                Err(refused) => {
                    tracing::debug!(%term, %base_offset, %refused, "proposal rejected");
                    Some((term, base_offset))
                }
            }
        }));
    }

    fn publish(&mut self, publication: Publication) {
        self.published
            .record_position(publication.position.0, publication.image.next_offset);
        self.metrics.record_progress();
        let Some(published) = publication.batch else {
            return;
        };
        match published.outcome {
            ReplayOutcome::Applied => {
                let records = match self.leader_term {
                    Some(_) => &self.metrics.appended,
                    None => &self.metrics.fetched,
                };
                records.record(self.clock.now(), published.batch.records.len() as f64);
                if self.active.borrow().is_some() {
                    self.metrics.record_delta(&published.delta);
                    self.record_balancer_batch(&published);
                    log_changes::log_delta(&self.published.image(), &published.delta);
                    log_changes::warn_of_late_handovers(&self.published.image(), &published);
                    let has_acls = |image: &Image| !image.security.acls.is_empty();
                    if !published.delta.configs.is_empty()
                        || !published.delta.brokers.is_empty()
                        || has_acls(&self.published.image()) != has_acls(&publication.image)
                    {
                        self.warn_of_overridden_keys(&publication.image);
                    }
                }
                let before = self.published.image();
                let after = &publication.image;
                if is_downgrade(&before, after) {
                    // An older release may rejoin now, and could not replay records of the higher level.
                    self.quorum.purge_upto(publication.position.0);
                }
                let has_changes = published
                    .batch
                    .records
                    .iter()
                    .any(|record| *record != Record::NoOp);
                self.history.append(
                    before,
                    has_changes.then(|| published.bytes.clone()),
                    after.snapshot_header(),
                );
                self.published
                    .push(&published.batch, published.bytes, publication.image);
            }
            ReplayOutcome::Skipped(reason) => {
                tracing::debug!(why = ?reason, base_offset = %published.batch.base_offset, "batch skipped");
            }
        }
    }

    fn record_balancer_batch(&self, published: &PublishedBatch) {
        let provenance = &published.batch.provenance;
        if provenance.actor == metadata::balancer::ACTOR {
            let records = published.batch.records.iter();
            let partitions = records
                .filter(|record| !matches!(record, Record::BalancerMoveSet(..)))
                .count()
                .max(published.delta.balancer_moves.len());
            self.metrics.balancer.changes.inc_by(partitions as u64);
            tracing::info!(
                partitions,
                reason = provenance.reason,
                "the balancer changed partitions"
            );
        }
    }

    /// Only the active controller warns, because a starting controller replays overrides that were removed long ago.
    fn warn_of_overridden_keys(&mut self, image: &Image) {
        for warning in self
            .overridden_keys
            .new_warnings(self.driver.node_config(), image)
        {
            tracing::warn!("{warning}");
        }
    }

    fn enter_quarantine(&self, reason: &str) {
        self.metrics.errors.inc();
        tracing::error!(
            why = reason,
            "cannot replay the metadata log any further; this controller now serves only reads"
        );
        self.set_quarantine(Some(reason.to_owned()));
    }

    fn set_quarantine(&self, reason: Option<String>) {
        self.quorum.set_quarantined(reason.is_some());
        *self.quarantine.lock() = reason;
    }
}

/// Builds an image from a snapshot.
///
/// # Errors
/// A message if a record cannot be decoded or replayed.
pub fn image_from_snapshot(snapshot: SnapshotContents) -> Result<Image, String> {
    let records: Result<Vec<_>, _> = snapshot
        .records
        .iter()
        .map(|bytes| Record::decode(bytes))
        .collect();
    let records = records.map_err(|error| error.to_string())?;
    let header = SnapshotHeader {
        next_offset: MetadataOffset(snapshot.next_offset),
        last_term: Term(snapshot.last_term),
    };
    Image::from_snapshot(header, records).map_err(|error| error.to_string())
}

/// Builds a snapshot of an image.
#[must_use]
pub fn snapshot_from_image(image: &Image) -> SnapshotContents {
    let next_offset = image.next_offset.0;
    #[cfg(feature = "mutants")]
    let next_offset = if crate::mutants::snapshot_without_next_offset() {
        0
    } else {
        next_offset
    };
    SnapshotContents {
        next_offset,
        last_term: image.last_term.0,
        records: snapshot_records(image).map(|record| record.encode()).collect(),
    }
}
