//! What the controller does without being asked.

use metadata::batch::Provenance;
use metadata::feature::bootstrap_records;
use metadata::record::Record;

use super::Driver;
use super::event::Effect;
use crate::command::{Command, Reply};
use crate::decision::Decision;
use crate::leaders::preferred::ELECTIONS_MAX;
use crate::liveness::FenceCause;
use crate::mutations::Allowance;
use crate::time::Now;

/// The actor of what the controller decides by itself.
const CONTROLLER: &str = "controller";

impl Driver {
    fn provenance(now: Now) -> Provenance {
        Provenance {
            actor: CONTROLLER.to_owned(),
            wall_time_ms: now.wall_time_ms,
            ..Provenance::default()
        }
    }

    /// Proposes what nobody asked for.
    fn propose_own(&mut self, now: Now, records: Vec<Record>, effects: &mut Vec<Effect>) {
        let decision = Decision {
            records,
            ..Decision::of(Reply::Done)
        };
        self.propose(now, &decision, &Self::provenance(now), None, effects)
            .expect("a few records of our own that always replay fit into a batch");
    }

    pub(super) fn propose_idle(&mut self, now: Now, effects: &mut Vec<Effect>) {
        self.propose_own(now, vec![Record::NoOp], effects);
    }

    pub(super) fn propose_bootstrap(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let records = bootstrap_records(
            self.settings.min_in_sync_replicas(),
            &self.settings.initial_levels,
        );
        self.propose_own(now, records, effects);
    }

    /// Writes the credentials that the configuration begins a cluster with. It happens once: a user that was deleted since does
    /// not come back, and one who has a credential by now keeps it.
    pub(super) fn propose_initial_credentials(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let held = &self.decided.security.scram;
        let wanted = self.settings.initial_credentials.iter();
        let missing = wanted.filter(|(user, mechanism, _)| held.get(user, *mechanism).is_none());
        let set = missing.map(|(user, mechanism, credential)| Record::ScramCredentialSet {
            user: user.clone(),
            mechanism: *mechanism,
            credential: Some(credential.clone()),
        });
        let records = set.chain([Record::AccessBegun]).collect();
        self.propose_own(now, records, effects);
    }

    /// Decides a command of its own and proposes what comes of it: how many records, or nothing where it failed.
    fn order(
        &mut self,
        now: Now,
        command: &Command,
        reason: String,
        effects: &mut Vec<Effect>,
    ) -> Option<usize> {
        let provenance = Provenance {
            reason,
            ..Self::provenance(now)
        };
        let decided = self.decide_safely(&self.decided, now, None, Allowance::default(), command);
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

    /// Gives leadership back to preferred replicas when it is time for that, and goes on at the next tick when there was
    /// more to do than one run may (R3.72).
    pub(super) fn rebalance(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let is_due = |interval| now.at.since(self.last_rebalance) >= interval;
        if self.settings.rebalance_interval.is_some_and(is_due)
            && self.order(now, &Command::ElectPreferredLeaders, String::new(), effects) != Some(ELECTIONS_MAX)
        {
            self.last_rebalance = now.at;
        }
    }

    /// Fences every broker that is not heard any more, each on what fencing the ones before has left.
    pub(super) fn fence_silent(&mut self, now: Now, effects: &mut Vec<Effect>) {
        for lapse in self.liveness.sweep(&self.decided, &self.settings, now.at) {
            let (broker, epoch) = (lapse.broker, lapse.epoch);
            let command = match lapse.cause {
                FenceCause::SessionLapsed => Command::SessionLapsed { broker, epoch },
                FenceCause::StreamBroken => Command::StreamBroken { broker, epoch },
                FenceCause::TookLeave => Command::TookLeave { broker, epoch },
                FenceCause::ClosedPort | FenceCause::Silence => Command::WitnessedGone { broker, epoch },
            };
            if self.order(now, &command, lapse.evidence(), effects).is_some() {
                effects.push(Effect::Silent(lapse));
            }
        }
    }

    /// Holds the unclean elections whose candidates have spoken, or had their time (R3.73), and looks again at commands that wait
    /// for the same.
    pub(super) fn elect_best_logs(&mut self, now: Now, effects: &mut Vec<Effect>) {
        for asked in std::mem::take(&mut self.awaiting_logs) {
            self.decide(now, asked, effects);
        }
        let ripe = self
            .inquiries
            .ripe(&self.decided, &self.settings, &self.liveness.logs, now.at);
        if !ripe.is_empty() {
            self.order(now, &Command::ElectBestLogs(ripe), String::new(), effects);
        }
    }
}
