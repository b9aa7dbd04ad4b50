//! Turns commands into proposals. Each is decided on all earlier proposals, replayed immediately, and proposed in
//! order.

use bytes::Bytes;
use metadata::batch::{MetadataBatch, Provenance};
use metadata::codec::{BATCH_BYTES_MAX, BATCH_RECORDS_MAX};
use metadata::image::Image;
use metadata::record::Record;

use super::clock_jumps::ClockBaseline;
use super::event::{CommandId, Effect};
use super::pending_elections::must_wait;
use super::retries::is_atomic;
use super::{CommandRequest, DeferredReply, Driver, InFlightRequest, Proposal, QUEUED_MAX};
use crate::command::{Command, Reply, UncleanElection};
use crate::decide::decide;
use crate::decision::{Atomicity, Decision, DecisionContext, catch_panic};
use crate::leaders::startup_wait::StartupWait;
use crate::leaders::unclean_election;
use crate::losses;
use crate::mutation_quota::MutationQuota;
use crate::refusal::Refusal;
use crate::requester::Requester;
use crate::rollback::admission;
use crate::time::Now;

/// The maximum number of unclean elections described in a batch's reason.
const REPORTED_ELECTIONS_MAX: usize = 3;

impl Driver {
    /// Decides a command and proposes its records.
    pub(super) fn decide(&mut self, now: Now, request: CommandRequest, effects: &mut Vec<Effect>) {
        if let Err(refusal) = admission::check(&self.decided, request.lineage.as_ref(), &request.command) {
            self.skip_lost_producer_ids(now, request.lineage.as_ref(), &refusal);
            return self.reply_when_committed(request.id, Err(refusal), effects);
        }
        self.observe_heartbeat(&request);
        self.observe_for_balancer(&request);
        if self.reply_to_retry(now, &request, effects) {
            return;
        }
        if self.awaiting_log_reports.len() < QUEUED_MAX
            && must_wait(
                &request.command,
                now.at.since(request.arrived),
                &self.startup_wait(now),
            )
        {
            return self.awaiting_log_reports.push(request);
        }
        let provenance = Provenance {
            wall_time_ms: now.wall_time_ms,
            ..request.provenance.clone()
        };
        let quota = self.mutation_quota(now, request.requester.as_ref());
        let decided = self.decide_safely(
            &self.decided,
            now,
            request.requester.as_ref(),
            quota,
            &request.command,
        );
        let result = match decided {
            Ok(result) => result,
            Err(message) => Err(self.decision_failed(&request.command, message, effects)),
        };
        match result {
            Ok(decision) => {
                let reply_to = Some(request.id);
                if let Err(refusal) = self.propose(now, &decision, &provenance, reply_to, effects) {
                    let refusal = match refusal {
                        Refusal::DecisionFailed(message) => {
                            self.decision_failed(&request.command, message, effects)
                        }
                        other => other,
                    };
                    self.reply_when_committed(request.id, Err(refusal), effects);
                } else {
                    self.mark_if_independent(&request);
                    self.bind_stream(&request, &decision);
                    self.charge_mutations(now, request.requester.as_ref(), &decision);
                }
            }
            Err(refusal) => self.reply_when_committed(request.id, Err(refusal), effects),
        }
    }

    /// Replies with the original result to a retry of a committed or in-flight request. Returns false if the request is
    /// not a retry.
    fn reply_to_retry(&mut self, now: Now, requested: &CommandRequest, effects: &mut Vec<Effect>) -> bool {
        let name = requested.provenance.request_id.as_str();
        if name.is_empty() || !is_atomic(&requested.command) {
            return false;
        }
        let in_flight = self
            .pending
            .iter()
            .filter_map(|proposal| proposal.request.as_ref());
        let mut in_flight = in_flight
            .filter(|request| request.request_id == name)
            .map(|request| (&request.before, request.partitions_changed));
        let done = self.retry_cache.lookup(name);
        let done = done.map(|(before, changed)| (before.as_ref(), changed));
        let Some((before, changed)) = done.or_else(|| in_flight.next()) else {
            return false;
        };
        let requester = requested.requester.as_ref();
        let quota = self.mutation_quota(now, requester).for_retry(changed);
        let result = match self.decide_safely(before, now, requester, quota, &requested.command) {
            Ok(result) => result.map(|decision| decision.reply),
            Err(message) => Err(self.decision_failed(&requested.command, message, effects)),
        };
        self.reply_when_committed(requested.id, result, effects);
        true
    }

    fn startup_wait(&self, now: Now) -> StartupWait<'_> {
        StartupWait {
            image: &self.decided,
            settings: &self.settings,
            liveness: &self.liveness,
            now: now.at,
        }
    }

    /// Records a heartbeat as contact at its arrival time, whatever the decision is (R1.20).
    fn observe_heartbeat(&mut self, request: &CommandRequest) {
        let Command::Heartbeat(heartbeat) = request.command.as_ref() else {
            return;
        };
        let registration = self.decided.brokers.get(&heartbeat.broker);
        if registration.is_none_or(|broker| broker.epoch != heartbeat.epoch) {
            return;
        }
        let broker = heartbeat.broker;
        let epoch = heartbeat.epoch;
        self.liveness
            .record_heartbeat(broker, epoch, heartbeat.applied_end, request.arrived);
        self.liveness.record_reports(heartbeat);
        self.liveness.startups.on_heartbeat(heartbeat, request.arrived);
        self.liveness
            .log_reports
            .record(broker, epoch, &heartbeat.log_reports);
        if let Some(stream) = request.stream {
            self.liveness.bind_stream(stream, broker, epoch, request.arrived);
        }
    }

    /// Binds the stream to the broker that registered on it.
    fn bind_stream(&mut self, request: &CommandRequest, decision: &Decision) {
        let command = match request.command.as_ref() {
            Command::RegisterBroker(command) => command,
            Command::RejoinBroker(command) => &command.registration,
            _ => return,
        };
        if let (Some(stream), Reply::Registered { epoch } | Reply::Rejoined { epoch, .. }) =
            (request.stream, &decision.reply)
        {
            self.liveness
                .bind_stream(stream, command.broker, *epoch, request.arrived);
        }
    }

    /// Returns the requester's remaining mutation quota.
    fn mutation_quota(&self, now: Now, requester: Option<&Requester>) -> MutationQuota {
        let quotas = &self.decided.security.quotas;
        let window = self.settings.mutation_window;
        self.mutation_accounts
            .quota_for(quotas, requester, window, now.at)
    }

    fn charge_mutations(&mut self, now: Now, requester: Option<&Requester>, decision: &Decision) {
        let quotas = &self.decided.security.quotas;
        if let Some(requester) = requester {
            self.mutation_accounts
                .charge(quotas, requester, decision.partitions_changed, now.at);
        }
    }

    /// Decides a command and catches panics. Deciding has no side effects, so a panic only fails that command.
    pub(super) fn decide_safely(
        &self,
        image: &Image,
        now: Now,
        requester: Option<&Requester>,
        quota: MutationQuota,
        command: &Command,
    ) -> Result<Result<Decision, Refusal>, String> {
        let context = DecisionContext {
            image,
            settings: &self.settings,
            now: now.at,
            term: self.role.active_term().unwrap_or_default(),
            wall_time_ms: now.wall_time_ms,
            requester,
            mutation_quota: quota,
        };
        catch_panic(|| decide(&context, &self.liveness, command))
    }

    pub(super) fn decision_failed(
        &self,
        command: &Command,
        message: String,
        effects: &mut Vec<Effect>,
    ) -> Refusal {
        effects.push(Effect::DecisionFailed {
            command: Box::new(command.clone()),
            message: message.clone(),
        });
        Refusal::DecisionFailed(message)
    }

    /// Replies once all earlier proposals are committed, because a reply without records may be based on uncommitted
    /// state (R0.2).
    fn reply_when_committed(
        &mut self,
        id: CommandId,
        result: Result<Reply, Refusal>,
        effects: &mut Vec<Effect>,
    ) {
        if self.pending.is_empty() {
            effects.push(self.reply(id, result));
        } else {
            let until = self.decided.next_offset;
            self.deferred_replies.push_back(DeferredReply {
                until,
                id,
                result,
                is_independent: false,
            });
        }
    }

    /// Proposes a decision's records. On error, no state is changed.
    pub(super) fn propose(
        &mut self,
        now: Now,
        decision: &Decision,
        provenance: &Provenance,
        reply_to: Option<CommandId>,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        let Some(term) = self.role.active_term() else {
            return Err(Refusal::NotActive);
        };
        let unclean = unclean_election::unclean_elections_in(
            &self.decided,
            &self.liveness.log_reports,
            &decision.records,
        );
        let decision = &losses::with_partition_losses(&self.decided, decision, &unclean, now.wall_time_ms);
        let template = MetadataBatch {
            decided_in_term: term,
            base_offset: self.decided.next_offset,
            provenance: Provenance {
                clock_jump_ms: self.clock_baseline.jump_ms(now),
                ..with_reasons(provenance, decision, &unclean)
            },
            records: Vec::new(),
        };
        let mut after = self.decided.clone();
        let batches = build_batches(&template, decision, &mut after)?;
        let before = std::mem::replace(&mut self.decided, after);
        let request_id = &provenance.request_id;
        let request = (!request_id.is_empty()).then(|| InFlightRequest {
            request_id: request_id.clone(),
            before,
            partitions_changed: decision.partitions_changed,
        });
        self.update_soft_state(now, decision);
        if batches.is_empty() {
            if let Some(id) = reply_to {
                self.reply_when_committed(id, Ok(decision.reply.clone()), effects);
            }
            return Ok(());
        }
        for (batch, bytes) in batches {
            let base_offset = batch.base_offset;
            effects.push(Effect::Propose {
                term,
                base_offset,
                batch: bytes.clone(),
            });
            self.pending.push_back(Proposal {
                proposed_at: now.at,
                base_offset,
                end: batch.end_offset(),
                bytes,
                reply: None,
                request: request.clone(),
                unclean_elections: Vec::new(),
            });
        }
        if let Some(last) = self.pending.back_mut() {
            last.reply = reply_to.map(|id| (id, decision.reply.clone()));
            last.unclean_elections = unclean;
        }
        self.last_proposal = now.at;
        Ok(())
    }

    /// Applies a decision's effects to the soft state.
    fn update_soft_state(&mut self, now: Now, decision: &Decision) {
        if let Some((broker, epoch)) = decision.shutting_down {
            self.liveness
                .enter_shutdown(broker, epoch, self.decided.next_offset);
        }
        if let Reply::LeaseDenied(denial) | Reply::ClusterStopping(denial) = &decision.reply {
            self.liveness.restarts.on_denial(denial, now.at);
        }
        for record in &decision.records {
            self.liveness.restarts.on_record(record, now.at);
            self.liveness
                .startups
                .on_record(record, &self.decided, &self.settings, now.at);
            match record {
                // A fenced or replaced process no longer holds its ID. A live one gets a new session with its next
                // heartbeat.
                Record::BrokerRegistrationChanged(change) if change.fenced == Some(true) => {
                    self.liveness.remove_session(change.broker);
                }
                Record::BrokerUnregistered { broker, .. } => self.liveness.remove_session(*broker),
                Record::BrokerRegistered(it) if it.registered_at.is_none() => {
                    self.liveness.remove_session(it.broker)
                }
                Record::EpochsRaised { distrusted, .. } => {
                    distrusted
                        .iter()
                        .for_each(|broker| self.liveness.remove_session(*broker));
                    self.deferred_changed_at = now.at;
                }
                Record::ElectionDeferred { .. } => self.deferred_changed_at = now.at,
                _ => {}
            }
        }
        if decision.records.iter().any(|record| *record != Record::NoOp) {
            self.pending_elections.is_stale = true;
            // The history omits no-ops, so a jump counts as recorded only with a change.
            self.clock_baseline = ClockBaseline::at(now);
        }
        if !decision.records.is_empty() {
            self.liveness.ensure_sessions(&self.decided, now.at);
        }
    }
}

/// Returns the provenance with all known reasons added.
fn with_reasons(provenance: &Provenance, decision: &Decision, unclean: &[UncleanElection]) -> Provenance {
    let mut reasons = vec![provenance.reason.clone(), decision.reason.clone()];
    reasons.extend(
        unclean
            .iter()
            .take(REPORTED_ELECTIONS_MAX)
            .map(ToString::to_string),
    );
    reasons.extend(
        (unclean.len() > REPORTED_ELECTIONS_MAX)
            .then(|| format!("and {} more", unclean.len() - REPORTED_ELECTIONS_MAX)),
    );
    reasons.retain(|reason| !reason.is_empty());
    Provenance {
        reason: reasons.join("; "),
        ..provenance.clone()
    }
}

/// Splits a decision into batches, and replays each on `after`.
fn build_batches(
    template: &MetadataBatch,
    decision: &Decision,
    after: &mut Image,
) -> Result<Vec<(MetadataBatch, Bytes)>, Refusal> {
    let mut batches = Vec::new();
    let mut rest = decision.records.as_slice();
    while !rest.is_empty() {
        let (batch, bytes) = next_batch(template, rest, after, decision.atomicity)?;
        rest = &rest[batch.records.len()..];
        after.apply(&batch, batch.decided_in_term).map_err(|error| {
            // A record that fails to replay here would stop every node, so it must never reach the log.
            Refusal::DecisionFailed(error.to_string())
        })?;
        batches.push((batch, bytes));
    }
    Ok(batches)
}

/// Builds a batch from as many records as fit. For an atomic decision, all must fit.
fn next_batch(
    template: &MetadataBatch,
    records: &[Record],
    after: &Image,
    atomicity: Atomicity,
) -> Result<(MetadataBatch, Bytes), Refusal> {
    let mut count = records.len();
    if count > BATCH_RECORDS_MAX {
        check_splittable(records, atomicity)?;
        count = BATCH_RECORDS_MAX;
    }
    loop {
        let batch = MetadataBatch {
            base_offset: after.next_offset,
            records: records[..count].to_vec(),
            ..template.clone()
        };
        let bytes = batch.encode();
        if bytes.len() <= BATCH_BYTES_MAX {
            return Ok((batch, bytes));
        }
        if count == 1 {
            return Err(too_large(records));
        }
        check_splittable(records, atomicity)?;
        count /= 2;
    }
}

/// Fails if the decision is atomic and so cannot be split.
fn check_splittable(records: &[Record], atomicity: Atomicity) -> Result<(), Refusal> {
    match atomicity {
        Atomicity::Atomic => Err(too_large(records)),
        Atomicity::Splittable => Ok(()),
    }
}

fn too_large(records: &[Record]) -> Refusal {
    Refusal::PolicyViolation(format!(
        "the request needs {} metadata records; the limit per request is {BATCH_RECORDS_MAX} records \
         and {BATCH_BYTES_MAX} bytes",
        records.len()
    ))
}
