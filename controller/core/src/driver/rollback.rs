//! The driver's part in the recovery from a metadata rollback: the decisions that no request starts.

use std::time::Duration;

use metadata::rollback::BrokerLineage;

use super::Driver;
use super::event::Effect;
use crate::command::Command;
use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;
use crate::rollback::reset::is_recovery_unrecorded;
use crate::time::Now;

/// The time without a rejoining broker after which the deferred elections stop waiting for all brokers. Brokers that
/// restart together rejoin within it.
const REJOIN_GRACE: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

impl Driver {
    /// Raises the counters if the quorum was recovered or restored. This must be the first decision of the term.
    pub(super) fn record_recovery(&mut self, now: Now, effects: &mut Vec<Effect>) {
        let term = self.role.active_term();
        if term.is_some_and(|term| is_recovery_unrecorded(&self.decided, term)) {
            self.run_internal_command(now, &Command::RecordRollback, String::new(), effects);
        }
    }

    /// Keeps the producer IDs of a rejected broker's history from being allocated again. Until an operator accepts the
    /// rollback, that broker still serves, and a new broker could give their producers' IDs to others.
    pub(super) fn skip_lost_producer_ids(
        &mut self,
        now: Now,
        lineage: Option<&BrokerLineage>,
        refusal: &Refusal,
    ) {
        if let Refusal::RolledBack { .. } = refusal
            && !mutants::is_selected(Mutant::RollbackKeepsProducerIds)
            && let Some(raised) = lineage.and_then(|lineage| lineage.seen.raised(now.wall_time_ms))
        {
            let min_id = &mut self.liveness.min_producer_id;
            *min_id = raised.next_producer_id.max(*min_id);
        }
    }

    /// Returns true while brokers are rejoining. Until then, no election may settle for the logs that are already there.
    pub(super) fn is_waiting_for_rejoins(&self, now: Now) -> bool {
        !self.decided.rollback.deferred.is_empty() && now.at.since(self.deferred_changed_at) < REJOIN_GRACE
    }

    /// Tries the deferred elections. They are tried again and again, because a changed configuration or an unregistered
    /// broker can also complete one.
    pub(super) fn elect_deferred_leaders(&mut self, now: Now, effects: &mut Vec<Effect>) {
        if !self.decided.rollback.deferred.is_empty()
            && now.at.since(self.deferred_tried_at) >= RETRY_INTERVAL
        {
            self.deferred_tried_at = now.at;
            self.run_internal_command(now, &Command::ElectDeferredLeaders, String::new(), effects);
        }
    }
}
