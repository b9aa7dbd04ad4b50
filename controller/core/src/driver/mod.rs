//! The machine around the decisions: who is active, what is proposed, when an answer is certain.
//!
//! ```text
//!  commands ──► decide on `decided` ──► Propose ──► the log ──► Applied ──► `committed` ──► Publish
//!                     ▲     │ records replayed at once             │
//!                     │     └─ reply parked ◄── its batch applied ─┘
//!                     └── := committed, whenever a proposal came to nothing
//! ```
//!
//! Two images share structure: `decided` holds everything proposed, `committed` what the log has agreed on. A batch is
//! never proposed twice; only a command may be decided again, by whoever asked. Must not touch a clock, a socket or
//! the quorum: it is told events and returns effects.

mod commit;
pub mod event;
mod leadership;
mod pending_elections;
mod periodic;
mod propose;
#[cfg(test)]
mod regression_tests;
mod retries;
mod role;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ids::{BrokerId, MetadataOffset, Moment, Term};
use metadata::batch::Provenance;
use metadata::image::Image;

use crate::command::{Command, Reply, UncleanElection};
use crate::liveness::{BrokerLiveness, StreamId};
use crate::mutants::{self, Mutant};
use crate::mutation_quota::MutationAccounts;
use crate::refusal::Refusal;
use crate::requester::Requester;
use crate::settings::Settings;
use crate::time::Now;
use event::{CommandId, Effect, Event, LogPosition, TICK_INTERVAL_MS};
use pending_elections::PendingElections;
use retries::RetryCache;
use role::{Role, Stage};

/// Commands that wait while nothing can be decided; more are turned away.
const QUEUED_MAX: usize = 4096;

/// Proposals without an outcome; while there are so many, commands wait.
const PENDING_MAX: usize = 1024;

/// A tick this much later than due means that the driver did not run, and could not hear anybody.
const LAG_MIN: Duration = Duration::from_millis(100);

/// A proposal that waits longer keeps heartbeats from being answered, and so brokers from sending the next.
const COMMIT_LATENCY_THRESHOLD: Duration = Duration::from_millis(250);

/// The rules of one controller, leading or not. Feed it with [`Driver::step`].
#[derive(Debug)]
#[doc(alias = "QuorumController")]
pub struct Driver {
    settings: Settings,
    role: Role,
    /// What the log has agreed on.
    committed: Arc<Image>,
    /// The last log position in `committed`.
    position: LogPosition,
    /// Term of the last entry applied. The blank of a term may be applied before the leadership is told.
    applied_term: Option<Term>,
    /// `committed` and everything proposed on top; equal to it on a follower.
    decided: Image,
    liveness: BrokerLiveness,
    /// What clients owe for what they have changed.
    mutation_accounts: MutationAccounts,
    /// Proposals without an outcome, in the order they were made.
    pending: VecDeque<Proposal>,
    /// Answers without records of their own, that wait for what they have read to be committed.
    deferred_replies: VecDeque<DeferredReply>,
    /// Commands that wait until something can be decided again.
    queued: VecDeque<CommandRequest>,
    /// Requests that may come again.
    retry_cache: RetryCache,
    pending_elections: PendingElections,
    /// Commands that wait for an inquiry.
    awaiting_log_reports: Vec<CommandRequest>,
    last_proposal: Moment,
    /// When leadership went back to preferred replicas last, or the wait for that began.
    last_preferred_election: Moment,
    last_tick: Option<Moment>,
    /// Set once the log could not be replayed; nothing is applied or decided any more.
    quarantine: Option<String>,
}

/// A batch on its way into the log.
#[derive(Debug)]
struct Proposal {
    proposed_at: Moment,
    base_offset: MetadataOffset,
    end: MetadataOffset,
    bytes: Bytes,
    reply: Option<(CommandId, Reply)>,
    /// The request that it carries out.
    request: Option<InFlightRequest>,
    /// Told when it is committed.
    unclean_elections: Vec<UncleanElection>,
}

/// A request whose batch is on its way.
#[derive(Clone, Debug)]
struct InFlightRequest {
    request_id: String,
    /// On which it was decided.
    before: Image,
    partitions_changed: u32,
}

/// An answer that waits for `until` to be committed.
#[derive(Debug)]
struct DeferredReply {
    until: MetadataOffset,
    id: CommandId,
    result: Result<Reply, Refusal>,
}

/// A command with everything that came with it.
#[derive(Debug)]
struct CommandRequest {
    id: CommandId,
    arrived: Moment,
    stream: Option<StreamId>,
    provenance: Provenance,
    requester: Option<Requester>,
    command: Box<Command>,
}

impl Driver {
    /// A driver over the image that the node restored, up to a position of its log.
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
            last_tick: None,
            quarantine: None,
        }
    }

    /// Takes note of one event and returns what is to be done about it, in order.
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
                command,
            } => self.on_command(
                now,
                CommandRequest {
                    id,
                    arrived,
                    stream,
                    provenance,
                    requester,
                    command,
                },
                &mut effects,
            ),
            Event::StreamClosed { stream, end } => self.liveness.stream_closed(stream, end, now.at),
            Event::Tick => self.tick(now, &mut effects),
        }
        self.advance(now, &mut effects);
        effects
    }

    /// The committed image.
    #[must_use]
    pub fn committed(&self) -> &Arc<Image> {
        &self.committed
    }

    /// The term in which this node is the active controller, if it is.
    #[must_use]
    pub fn active_term(&self) -> Option<Term> {
        self.role.active_term()
    }

    /// Who was heard when, as the active controller knows it.
    #[must_use]
    pub fn liveness(&self) -> &BrokerLiveness {
        &self.liveness
    }

    /// Brokers in service against which something speaks, if not enough yet to fence them.
    #[must_use]
    pub fn suspected_brokers(&self, now: Moment) -> Vec<BrokerId> {
        self.liveness
            .suspected_brokers(&self.decided, &self.settings, now)
    }

    /// Why nothing is applied any more, if so.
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
        self.pending.len() < PENDING_MAX && self.role.can_decide(now.at, self.settings.quorum_lease)
    }

    fn reply(&self, id: CommandId, result: Result<Reply, Refusal>) -> Effect {
        Effect::Reply {
            id,
            result,
            visible_at: self.committed.next_offset,
        }
    }

    /// Does what has become possible: settles, activates, takes up what was held.
    fn advance(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if self.quarantine.is_some() {
            return;
        }
        self.maybe_finish_draining(now.at);
        self.maybe_activate(now, effects);
        // Nothing can be decided before the first records, and they may be refused like any others.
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
        self.demote_if_lease_expired(now.at, effects);
        if self.quarantine.is_some() || !self.role.can_decide(now.at, self.settings.quorum_lease) {
            return;
        }
        self.fence_expired_brokers(now, effects);
        self.elect_unclean_leaders(now, effects);
        self.elect_preferred_leaders(now, effects);
        let is_idle = |interval| now.at.since(self.last_proposal) >= interval;
        if self.role.stage() == Some(Stage::Active) && self.settings.idle_interval.is_some_and(is_idle) {
            self.propose_no_op(now, effects);
        }
    }

    /// Time in which this controller did not listen, or did not answer, says nothing about brokers.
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
