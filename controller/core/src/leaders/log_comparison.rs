//! Compares the logs of the replicas when no member of the ISR or the ELR can lead.
//!
//! A replica that had every committed record when it crashed has a prefix of that log now. The longest such log is
//! therefore the best one, unless another log continues it. A later leader epoch alone proves nothing: a leader may commit
//! old records without writing any of its own, while a replica keeps uncommitted records of an epoch in between.

use std::cmp::Reverse;

use ids::BrokerId;
use metadata::image::{LogEndPosition, Partition};
use metadata::recovery_quorum::{RecoveryQuorum, complete_before_crash};

use super::election::ElectionResult;
use super::emptied_logs::EmptiedEnd;
use crate::command::Candidate;
use crate::mutants::{self, Mutant};

/// The replicas of a leaderless partition.
pub(super) struct LogComparison<'a> {
    pub state: &'a Partition,
    pub quorum: Option<RecoveryQuorum>,
    pub candidates: Vec<Candidate>,
}

impl LogComparison<'_> {
    /// Returns the leader that needs neither an operator nor `unclean.leader.election.enable`.
    pub fn recovered_leader(&self) -> Option<ElectionResult> {
        let quorum = self.quorum.as_ref()?;
        // A single log is compared with nothing, so its report is not needed.
        let is_present = |broker| {
            self.any_available(|candidate| {
                candidate.broker == broker && (candidate.log_end.is_some() || self.candidates.len() == 1)
            })
        };
        let is_trusted_alone = mutants::is_selected(Mutant::CrashedLeaderTrusted)
            && self.any_available(|candidate| Some(candidate.broker) == self.state.last_known_leader);
        if !quorum.is_met_by(is_present) && !is_trusted_alone {
            return None;
        }
        let best = self.best()?;
        let is_short = self.lacks_committed_records(best);
        if (is_short || best.is_incomplete) && self.candidates.iter().any(|candidate| !candidate.can_lead) {
            // More brokers lost power than the quorum allows for. The missing replica may still have the records.
            return None;
        }
        if let Some(intact) = self.intact_log_within_gap(best, quorum) {
            Some(ElectionResult::Clean(intact.broker))
        } else if quorum.is_conclusive && !is_short {
            Some(ElectionResult::Clean(best.broker))
        } else {
            Some(ElectionResult::Unclean(best.broker))
        }
    }

    /// Returns the replica with the best log among those that can lead.
    pub fn best_replica(&self) -> Option<BrokerId> {
        self.best().map(|candidate| candidate.broker)
    }

    fn any_available(&self, condition: impl Fn(&Candidate) -> bool) -> bool {
        let mut candidates = self.candidates.iter();
        candidates.any(|candidate| candidate.can_lead && condition(candidate))
    }

    /// Returns the longest log. One that lacks records gives way to another with the same end.
    fn best(&self) -> Option<Candidate> {
        let ranked = self.ranked();
        let longest = self.longest(&ranked)?;
        if !longest.is_incomplete {
            return Some(longest);
        }
        let mut intact = ranked.iter().filter(|other| !other.is_incomplete);
        let equal = intact.find(|other| other.log_end == longest.log_end);
        Some(equal.copied().unwrap_or(longest))
    }

    /// Returns the intact log that leads instead of `damaged`, because it is too short to fill that log's gap. Under a minimum
    /// ISR above 1, it has all committed records unless it has lost power too.
    fn intact_log_within_gap(&self, damaged: Candidate, quorum: &RecoveryQuorum) -> Option<Candidate> {
        let gap_end = damaged.gap_end?;
        let mut intact = self.ranked();
        intact.retain(|candidate| !candidate.is_incomplete);
        let best = self.longest(&intact)?;
        let has_all_committed = quorum.needed > 1
            && complete_before_crash(self.state).any(|broker| broker == best.broker)
            && !self.lacks_committed_records(best);
        (has_all_committed && best.log_end?.end_offset < gap_end).then_some(best)
    }

    fn longest(&self, ranked: &[Candidate]) -> Option<Candidate> {
        let was_complete: Vec<BrokerId> = complete_before_crash(self.state).collect();
        let longest = ranked
            .iter()
            .filter(|candidate| was_complete.contains(&candidate.broker))
            .min_by_key(|candidate| {
                let is_last_leader = Some(candidate.broker) == self.state.last_known_leader;
                Reverse((candidate.log_end.map(|log| log.end_offset), is_last_leader))
            });
        let Some(longest) = longest else {
            return ranked.first().copied();
        };
        let is_proven = self.quorum.as_ref().is_some_and(|quorum| {
            let compared = ranked.iter().filter(|candidate| candidate.log_end.is_some());
            let compared = compared.filter(|candidate| self.state.last_known_elr.contains(&candidate.broker));
            quorum.needed.max(2) <= compared.count()
        });
        let longer = ranked
            .iter()
            .find(|other| self.continues(other, longest).unwrap_or(!is_proven));
        Some(*longer.unwrap_or(longest))
    }

    /// Returns the replicas that can lead, by last epoch and log end. Ties keep the replica order, and replicas without a
    /// report come last. Replicas that are behind an emptied log are left out.
    fn ranked(&self) -> Vec<Candidate> {
        let mut ranked = self.candidates.clone();
        ranked.retain(|candidate| candidate.can_lead);
        let reports = ranked
            .iter()
            .filter_map(|candidate| candidate.log_end.zip(candidate.high_watermark));
        let emptied = EmptiedEnd::new(reports);
        ranked.retain(|candidate| {
            candidate
                .log_end
                .is_none_or(|log| !emptied.is_ahead_of(log, self.state))
        });
        if !mutants::is_selected(Mutant::UncleanTakesTheFirst) {
            ranked.sort_by_key(|candidate| Reverse(candidate.log_end));
        }
        ranked
    }

    /// Returns whether the log of `other` is the log of `base` with more records, or `None` if the reports do not tell.
    fn continues(&self, other: &Candidate, base: &Candidate) -> Option<bool> {
        let Some((other_end, base_end)) = other.log_end.zip(base.log_end) else {
            return Some(false);
        };
        if other_end.end_offset <= base_end.end_offset || other_end.last_epoch < base_end.last_epoch {
            return Some(false);
        }
        if base_end.last_epoch.is_none()
            || base_end.last_epoch == other_end.last_epoch
            || self.has_committed_beyond(other, base_end)
        {
            return Some(true);
        }
        // The other log has a later epoch. It diverges if that epoch, or the one before it, replaces records of `base`.
        let earlier = other.before_last_epoch?;
        if earlier.end_offset < base_end.end_offset {
            return Some(false);
        }
        let previous_epoch = earlier.last_epoch?;
        if Some(previous_epoch) <= base_end.last_epoch {
            return Some(Some(previous_epoch) == base_end.last_epoch);
        }
        None
    }

    fn lacks_committed_records(&self, chosen: Candidate) -> bool {
        chosen.log_end.is_some_and(|log| {
            let mut others = self.candidates.iter();
            others.any(|other| self.has_committed_beyond(other, log))
        })
    }

    /// Returns true if `other` knows of committed records past the end of `log`. A replica from before an unclean election,
    /// or from before the last epoch of `log`, may know of records that were lost earlier.
    fn has_committed_beyond(&self, other: &Candidate, log: LogEndPosition) -> bool {
        let Some((other_end, high_watermark)) = other.log_end.zip(other.high_watermark) else {
            return false;
        };
        let known_epoch = other_end.last_epoch.max(other.missing_epoch);
        log.end_offset < high_watermark
            && log.last_epoch <= known_epoch
            && self.state.last_unclean_epoch <= known_epoch
    }
}
