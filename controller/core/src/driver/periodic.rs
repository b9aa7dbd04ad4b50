//! The work that the controller starts by itself.

use std::time::Duration;

use config::keys;
use metadata::balancer;
use metadata::batch::Provenance;
use metadata::feature::bootstrap_records;
use metadata::image::Image;
use metadata::record::Record;

use super::Driver;
use super::event::Effect;
use crate::command::{Command, Reply};
use crate::decision::Decision;
use crate::leaders::preferred::ELECTIONS_MAX;
use crate::liveness::FenceCause;
use crate::mutation_quota::MutationQuota;
use crate::time::Now;

/// The actor recorded for decisions that the controller starts by itself.
const CONTROLLER_ACTOR: &str = "controller";

/// The interval at which leases are released and maintenance is enforced. A check visits a broker's partitions.
const RESTART_CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Driver {
    fn provenance(now: Now) -> Provenance {
        Provenance {
            actor: CONTROLLER_ACTOR.to_owned(),
            wall_time_ms: now.wall_time_ms,
            ..Provenance::default()
        }
    }

    /// Proposes records that belong to no command.
    fn propose_internal(&mut self, now: Now, records: Vec<Record>, effects: &mut Vec<Effect>) {
        let decision = Decision::with_records(records, Reply::Done);
        self.propose(now, &decision, &Self::provenance(now), None, effects)
            .expect(
                "internal records must fit in one batch and replay without error, because they are few and \
             always replayable",
            );
    }

    pub(super) fn propose_no_op(&mut self, now: Now, effects: &mut Vec<Effect>) {
        self.propose_internal(now, vec![Record::NoOp], effects);
    }

    pub(super) fn propose_bootstrap(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let records = bootstrap_records(self.settings.node.min_isr(), &self.settings.initial_levels);
        self.propose_internal(now, records, effects);
    }

    /// Writes the configured initial credentials, once per cluster. A user that was deleted since does not come back,
    /// and a user that already has a credential keeps it.
    pub(super) fn propose_initial_credentials(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let current = &self.decided.security.scram;
        let configured = self.settings.initial_credentials.iter();
        let missing = configured.filter(|(user, mechanism, _)| current.get(user, *mechanism).is_none());
        let set = missing.map(|(user, mechanism, credential)| Record::ScramCredentialSet {
            user: user.clone(),
            mechanism: *mechanism,
            credential: Some(credential.clone()),
        });
        let records = set.chain([Record::AccessBegun]).collect();
        self.propose_internal(now, records, effects);
    }

    /// Decides an internal command and proposes its records. Returns the record count, or `None` on failure.
    pub(super) fn run_internal_command(
        &mut self,
        now: Now,
        command: &Command,
        reason: String,
        effects: &mut Vec<Effect>,
    ) -> Option<usize> {
        let mut provenance = Provenance {
            reason,
            ..Self::provenance(now)
        };
        if matches!(command, Command::ApplyBalancerSteps(_)) {
            provenance.actor = balancer::ACTOR.to_owned();
        }
        let decided = self.decide_safely(&self.decided, now, None, MutationQuota::default(), command);
        let proposed = decided.and_then(|result| {
            let decision = result.map_err(|refusal| refusal.to_string())?;
            self.propose(now, &decision, &provenance, None, effects)
                .map_err(|refusal| refusal.to_string())?;
            Ok(decision.records.len())
        });
        proposed
            .map_err(|message| self.decision_failed(command, message, effects))
            .ok()
    }

    /// Runs the periodic preferred leader election. If one run reaches its limit, the election continues at the next
    /// tick (R3.72).
    pub(super) fn elect_preferred_leaders(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let is_due = |interval| now.at.since(self.last_preferred_election) >= interval;
        if self.settings.leader_imbalance_check_interval.is_some_and(is_due)
            && self.run_internal_command(now, &Command::ElectPreferredLeaders, String::new(), effects)
                != Some(ELECTIONS_MAX)
        {
            self.last_preferred_election = now.at;
        }
    }

    /// Ends the restart leases that are over, and keeps leadership away from brokers in maintenance.
    pub(super) fn check_restarts(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if now.at.since(self.restarts_checked_at) < RESTART_CHECK_INTERVAL {
            return;
        }
        self.restarts_checked_at = now.at;
        if !self.decided.restarts.leases.is_empty() {
            self.run_internal_command(now, &Command::EndRestartLeases, String::new(), effects);
        }
        if !self.decided.restarts.maintenance.is_empty() {
            self.run_internal_command(now, &Command::EnforceMaintenance, String::new(), effects);
        }
    }

    pub(super) fn remove_expired_tokens(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if self.decided.security.tokens.is_empty() {
            return;
        }
        if self
            .settings
            .node
            .millis(keys::DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS)
            <= now.at.since(self.tokens_checked_at)
        {
            self.tokens_checked_at = now.at;
            self.run_internal_command(now, &Command::RemoveExpiredTokens, String::new(), effects);
        }
    }

    /// Places diskless leaders after each change of the metadata, and balances them after brokers have joined.
    pub(super) fn place_diskless_leaders(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let image = &self.decided;
        if !image.brokers.values().any(|broker| broker.has_object_store) {
            return;
        }
        let position = (image.last_term, image.next_offset);
        let has_changed = self.diskless.placed_in != position;
        if has_changed {
            self.diskless.observe(image, &self.settings, now.at);
        }
        let balances = self.diskless.balance_at.is_some_and(|at| at <= now.at);
        if has_changed || balances {
            let command = Command::PlaceDisklessLeaders { balances };
            if image.diskless_topics().next().is_none()
                || self
                    .run_internal_command(now, &command, String::new(), effects)
                    .is_some()
            {
                self.diskless.placed_in = position;
                self.diskless.balance_at.take_if(|_| balances);
            }
        }
        self.expire_handovers(now, effects);
    }

    /// Ends the handovers that have taken too long, and schedules another balancing if any was cancelled.
    fn expire_handovers(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let overdue = self.diskless.take_overdue(now.at);
        if overdue.is_empty() {
            return;
        }
        let leader_of = |image: &Image, id| image.partition(id).and_then(|state| state.leader);
        let leaders: Vec<_> = overdue
            .iter()
            .map(|id| (*id, leader_of(&self.decided, *id)))
            .collect();
        self.run_internal_command(now, &Command::ExpireHandovers(overdue), String::new(), effects);
        if leaders
            .iter()
            .any(|(id, leader)| leader_of(&self.decided, *id) == *leader)
        {
            self.diskless.retry_balancing(now.at);
        }
    }

    /// Fences every unresponsive broker. Each decision sees the result of the previous ones.
    pub(super) fn fence_expired_brokers(&mut self, now: Now, effects: &mut Vec<Effect>) {
        for expired in self.liveness.find_expired(&self.decided, &self.settings, now.at) {
            let broker = expired.broker;
            let epoch = expired.epoch;
            let command = match expired.cause {
                FenceCause::SessionLapsed => Command::SessionExpired { broker, epoch },
                FenceCause::StreamBroken => Command::StreamBroken { broker, epoch },
                FenceCause::TookLeave => Command::SessionClosed { broker, epoch },
                FenceCause::ClosedPort | FenceCause::Silence => Command::WitnessedFailure { broker, epoch },
            };
            if self
                .run_internal_command(now, &command, expired.evidence(), effects)
                .is_some()
            {
                effects.push(Effect::BrokerFenced(expired));
            }
        }
    }

    /// Runs the unclean elections whose candidates have reported or timed out (R3.73), and retries the commands that
    /// wait for log reports.
    pub(super) fn elect_unclean_leaders(&mut self, now: Now, effects: &mut Vec<Effect>) {
        for request in std::mem::take(&mut self.awaiting_log_reports) {
            self.decide(now, request, effects);
        }
        let ready =
            self.pending_elections
                .take_ready(&self.decided, &self.settings, &mut self.liveness, now.at);
        if !ready.is_empty() {
            self.run_internal_command(now, &Command::ElectUncleanLeaders(ready), String::new(), effects);
        }
    }
}
