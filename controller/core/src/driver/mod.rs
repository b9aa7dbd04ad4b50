//! The state machine around the decisions: it tracks whether this node is active, proposes batches, and replies once
//! results are committed.
//!
//! ```text
//!  commands ──► decide on `decided` ──► Propose ──► the log ──► Applied ──► `committed` ──► Publish
//!                     ▲     │ records replayed at once             │
//!                     │     └─ reply held ◄──── its batch applied ─┘
//!                     └── := committed, whenever a proposal fails
//! ```
//!
//! Two images share structure: `decided` includes every proposal, and `committed` only what the log has committed. A
//! batch is never proposed twice; only the caller can have a command decided again, by retrying. This module must not
//! touch a clock, a socket or the quorum: the driver receives events and returns effects.

mod balancer;
mod balancer_state;
mod clock_jumps;
mod commit;
mod diskless_timers;
pub mod event;
mod heartbeat_replies;
mod leadership;
mod pending_elections;
mod periodic;
mod propose;
#[cfg(test)]
mod regression_tests;
mod retries;
mod role;
mod rollback;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use balancer_state::BalancerState;
use bytes::Bytes;
use clock_jumps::ClockBaseline;
use config::NodeConfig;
use diskless_timers::DisklessTimers;
use event::{CommandId, Effect, Event, LogPosition, TICK_INTERVAL_MS};
use ids::{BrokerId, MetadataOffset, Moment, Term};
use metadata::batch::Provenance;
use metadata::image::Image;
use metadata::principal::Principal;
use metadata::rollback::BrokerLineage;
use pending_elections::PendingElections;
use retries::RetryCache;
use role::{Role, Stage};

use crate::command::{Command, Reply, UncleanElection};
use crate::liveness::{BrokerLiveness, StreamId};
use crate::mutants::{self, Mutant};
use crate::mutation_quota::MutationAccounts;
use crate::refusal::Refusal;
use crate::requester::Requester;
use crate::rollback::reset::term_to_reach;
use crate::settings::Settings;
use crate::time::Now;

/// The maximum number of commands that wait while the driver cannot decide. Further commands are rejected.
const QUEUED_MAX: usize = 4096;

/// The maximum number of proposals in flight. At the limit, commands wait.
const PENDING_MAX: usize = 1024;

/// A tick that is this late means that the driver was paused and could not receive heartbeats.
const LAG_MIN: Duration = Duration::from_millis(100);

/// A commit slower than this delays heartbeat replies, which keeps brokers from sending their next heartbeat.
const COMMIT_LATENCY_THRESHOLD: Duration = Duration::from_millis(250);

/// The state machine of one controller, leader or follower. [`Driver::step`] feeds it events.
#[derive(Debug)]
#[doc(alias = "QuorumController")]
pub struct Driver {
    settings: Settings,
    role: Role,
    committed: Arc<Image>,
    /// The last log position in `committed`.
    position: LogPosition,
    /// The term of the last applied entry. A term's blank entry may be applied before the leadership event arrives.
    applied_term: Option<Term>,
    /// `committed` plus all pending proposals. Equal to `committed` on a follower.
    decided: Image,
    liveness: BrokerLiveness,
    mutation_accounts: MutationAccounts,
    /// Proposals in flight, oldest first.
    pending: VecDeque<Proposal>,
    /// Replies without records of their own, held until the state that they read is committed.
    deferred_replies: VecDeque<DeferredReply>,
    /// Commands that wait until the driver can decide again.
    queued: VecDeque<CommandRequest>,
    retry_cache: RetryCache,
    pending_elections: PendingElections,
    /// Commands that wait for brokers to report their log ends.
    awaiting_log_reports: Vec<CommandRequest>,
    last_proposal: Moment,
    /// The time of the last preferred leader election, or of activation.
    last_preferred_election: Moment,
    /// The time of activation, or of the last change to the elections that a rollback deferred.
    deferred_changed_at: Moment,
    deferred_tried_at: Moment,
    restarts_checked_at: Moment,
    tokens_checked_at: Moment,
    diskless: DisklessTimers,
    balancer: BalancerState,
    last_tick: Option<Moment>,
    clock_baseline: ClockBaseline,
    /// Set when the log cannot be replayed. Nothing is applied or decided after that.
    quarantine: Option<String>,
}

/// A proposed batch that has no outcome yet.
#[derive(Debug)]
struct Proposal {
    proposed_at: Moment,
    base_offset: MetadataOffset,
    end: MetadataOffset,
    bytes: Bytes,
    reply: Option<(CommandId, Reply)>,
    /// The request that produced the batch.
    request: Option<InFlightRequest>,
    /// Reported when the batch commits.
    unclean_elections: Vec<UncleanElection>,
}

/// A request whose batch is in flight.
#[derive(Clone, Debug)]
struct InFlightRequest {
    request_id: String,
    /// The image that the request was decided on.
    before: Image,
    partitions_changed: u32,
}

/// A reply that is held until the log is committed up to `until`.
#[derive(Debug)]
struct DeferredReply {
    until: MetadataOffset,
    id: CommandId,
    result: Result<Reply, Refusal>,
    /// True if no pending proposal affects the result.
    is_independent: bool,
}

/// A command with its origin and arrival time.
#[derive(Debug)]
struct CommandRequest {
    id: CommandId,
    arrived: Moment,
    stream: Option<StreamId>,
    provenance: Provenance,
    requester: Option<Requester>,
    lineage: Option<BrokerLineage>,
    command: Box<Command>,
}

impl Driver {
    /// Creates a driver from the image that the node restored up to `position`.
    #[must_use]
    pub fn new(settings: Settings, image: Image, position: LogPosition) -> Self {
        Self {
            settings,
            role: Role::Follower,
            decided: image.clone(),
            committed: Arc::new(image),
            position,
            applied_term: None,
            liveness: BrokerLiveness::default(),
            mutation_accounts: MutationAccounts::default(),
            pending: VecDeque::new(),
            deferred_replies: VecDeque::new(),
            queued: VecDeque::new(),
            retry_cache: RetryCache::default(),
            pending_elections: PendingElections::default(),
            awaiting_log_reports: Vec::new(),
            last_proposal: Moment::default(),
            last_preferred_election: Moment::default(),
            deferred_changed_at: Moment::default(),
            deferred_tried_at: Moment::default(),
            restarts_checked_at: Moment::default(),
            tokens_checked_at: Moment::default(),
            diskless: DisklessTimers::default(),
            balancer: BalancerState::default(),
            last_tick: None,
            clock_baseline: ClockBaseline::default(),
            quarantine: None,
        }
    }

    /// Handles one event and returns the effects to apply, in order.
    #[must_use]
    pub fn step(&mut self, now: Now, event: Event) -> Vec<Effect> {
        let mut effects = Vec::new();
        match event {
            Event::BecameLeader { term, log_end } => {
                self.on_became_leader(now.at, term, log_end, &mut effects)
            }
            Event::QuorumAcknowledged { term, at } => self.role.on_quorum_acknowledged(term, at),
            Event::LeadershipLost => self.on_leadership_lost(&mut effects),
            Event::Applied {
                position,
                term,
                entry,
            } => self.on_applied(position, term, entry, &mut effects),
            Event::SnapshotInstalled { position, image } => {
                self.on_snapshot_installed(position, *image, &mut effects)
            }
            Event::ProposalRejected { term, base_offset } => {
                self.on_proposal_rejected(term, base_offset, &mut effects)
            }
            Event::Command {
                id,
                arrived,
                stream,
                provenance,
                requester,
                lineage,
                command,
            } => self.on_command(
                now,
                CommandRequest {
                    id,
                    arrived,
                    stream,
                    provenance,
                    requester,
                    lineage,
                    command,
                },
                &mut effects,
            ),
            Event::StreamClosed { stream, end } => self.liveness.stream_closed(stream, end, now.at),
            Event::BalancerRoundFinished(round) => self.finish_balancer_round(now, *round, &mut effects),
            Event::Tick => self.tick(now, &mut effects),
        }
        self.advance(now, &mut effects);
        effects
    }

    /// Returns the committed image.
    #[must_use]
    pub fn committed(&self) -> &Arc<Image> {
        &self.committed
    }

    /// Returns this controller's static configuration.
    #[must_use]
    pub fn node_config(&self) -> &NodeConfig {
        &self.settings.node
    }

    /// Sets the principals that need no ACLs.
    pub fn set_super_users(&mut self, principals: &[Principal]) {
        if let Some(authorizer) = &mut self.settings.authorizer
            && authorizer.super_users != principals
        {
            authorizer.super_users = principals.to_vec();
        }
    }

    /// Returns the term in which this node is the active controller, if it is active.
    #[must_use]
    pub fn active_term(&self) -> Option<Term> {
        self.role.active_term()
    }

    /// Returns the active controller's broker liveness state.
    #[must_use]
    pub fn liveness(&self) -> &BrokerLiveness {
        &self.liveness
    }

    /// Returns the unfenced brokers that show signs of failure, but not enough to fence them.
    #[must_use]
    pub fn suspected_brokers(&self, now: Moment) -> Vec<BrokerId> {
        self.liveness
            .suspected_brokers(&self.decided, &self.settings, now)
    }

    /// Returns the reason why replay stopped, if it did.
    #[must_use]
    pub fn quarantine(&self) -> Option<&str> {
        self.quarantine.as_deref()
    }

    fn on_command(&mut self, now: Now, request: CommandRequest, effects: &mut Vec<Effect>) {
        if let Some(reason) = &self.quarantine {
            let refusal = Refusal::Unavailable(reason.clone());
            effects.push(self.reply(request.id, Err(refusal)));
        } else if self.can_decide(now) && self.queued.is_empty() {
            self.decide(now, request, effects);
        } else if self.role.may_decide_soon() && self.queued.len() < QUEUED_MAX {
            self.queued.push_back(request);
        } else {
            effects.push(self.reply(request.id, Err(Refusal::NotActive)));
        }
    }

    fn can_decide(&self, now: Now) -> bool {
        self.pending.len() < PENDING_MAX
            && self.role.can_decide(now.at, self.settings.quorum_lease)
            && term_to_reach(&self.decided, self.role.active_term()).is_none()
    }

    fn reply(&self, id: CommandId, result: Result<Reply, Refusal>) -> Effect {
        Effect::Reply {
            id,
            result,
            visible_at: self.committed.next_offset,
        }
    }

    /// Makes all possible progress: finishes draining, activates, and decides queued commands.
    fn advance(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if self.quarantine.is_some() {
            return;
        }
        self.maybe_finish_draining(now.at);
        self.maybe_activate(now, effects);
        if self.can_decide(now) {
            self.record_recovery(now, effects);
        }
        // Nothing can be decided before the bootstrap records, and their proposal may be rejected like any other.
        if self.can_decide(now) && self.decided.is_empty() {
            self.propose_bootstrap(now, effects);
        }
        let is_initialized =
            self.decided.security.is_bootstrapped || self.settings.initial_credentials.is_empty();
        if self.can_decide(now) && !is_initialized {
            self.propose_initial_credentials(now, effects);
        }
        while self.can_decide(now) {
            let Some(request) = self.queued.pop_front() else {
                break;
            };
            self.decide(now, request, effects);
        }
    }

    fn tick(&mut self, now: Now, effects: &mut Vec<Effect>) {
        self.account_for_own_delay(now.at);
        self.retry_cache.tick(now.at);
        self.balancer.watch(&self.committed, now.at);
        self.demote_if_lease_expired(now.at, effects);
        if self.quarantine.is_some() || !self.role.can_decide(now.at, self.settings.quorum_lease) {
            return;
        }
        if let Some(term) = term_to_reach(&self.committed, self.role.active_term()) {
            return effects.push(Effect::RaiseTerm(term));
        }
        self.release_heartbeat_replies(now.at, effects);
        self.fence_expired_brokers(now, effects);
        if !self.is_waiting_for_rejoins(now) {
            self.elect_deferred_leaders(now, effects);
            self.elect_unclean_leaders(now, effects);
        }
        self.check_restarts(now, effects);
        self.remove_expired_tokens(now, effects);
        self.place_diskless_leaders(now, effects);
        self.elect_preferred_leaders(now, effects);
        self.start_balancer_round(now, effects);
        let is_idle = |interval| now.at.since(self.last_proposal) >= interval;
        if self.role.stage() == Some(Stage::Active) && self.settings.idle_interval.is_some_and(is_idle) {
            self.propose_no_op(now, effects);
        }
    }

    /// Discounts time in which this controller was paused or slow to reply, because it is no evidence of broker
    /// failure.
    fn account_for_own_delay(&mut self, now: Moment) {
        let elapsed = self
            .last_tick
            .replace(now)
            .map_or(Duration::ZERO, |last| now.since(last));
        if mutants::is_selected(Mutant::IgnoresBusyController) {
            return;
        }
        let lag = elapsed.saturating_sub(Duration::from_millis(TICK_INTERVAL_MS));
        let is_overdue = |proposal: &Proposal| now.since(proposal.proposed_at) > COMMIT_LATENCY_THRESHOLD;
        if lag >= LAG_MIN {
            self.liveness.driver_lagged(lag, now);
        } else if self.pending.front().is_some_and(is_overdue)
            || !self.role.can_decide(now, self.settings.quorum_lease)
        {
            self.liveness.excuse_delay(elapsed);
        }
    }
}
