//! Decides whether a learner keeps up: it must reach a recent log end within a short time, and still respond a while
//! later. Being near the end once does not rule out a hung process.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::ControllerId;
use openraft::async_runtime::Instant;
use openraft::type_config::TypeConfigExt;

use super::caught_up::last_response_at;
use super::encoding::controller_id_of;
use crate::quorum::types::{LogId, RaftInstant, RaftMetrics, TypeConfig, log_end, position};

/// A learner must still respond this long after a round began.
const ROUND_MIN: Duration = Duration::from_millis(200);
/// A learner that takes longer would slow down the quorum.
const ROUND_TIMEOUT: Duration = Duration::from_secs(3);

/// The catch-up rounds of one term and one membership. They reset when either changes, because an ID may then refer to
/// another directory.
#[derive(Debug, Default)]
pub struct LearnerCatchUp {
    term_and_membership: (u64, Option<LogId>),
    rounds: BTreeMap<u64, CatchUpRound>,
}

#[derive(Clone, Copy, Debug)]
struct CatchUpRound {
    started_at: RaftInstant,
    end: u64,
    passed_previous: bool,
}

impl LearnerCatchUp {
    /// Advances the rounds and returns the members that keep up. A round may take `allowance` longer if the leader is slow
    /// itself.
    pub fn caught_up_members(
        &mut self,
        raft_metrics: &RaftMetrics,
        allowance: Duration,
    ) -> BTreeSet<ControllerId> {
        let term_and_membership = (
            raft_metrics.current_term,
            *raft_metrics.membership_config.log_id(),
        );
        if std::mem::replace(&mut self.term_and_membership, term_and_membership) != term_and_membership {
            self.rounds.clear();
        }
        let begin = |passed_previous| CatchUpRound {
            started_at: TypeConfig::now(),
            end: log_end(raft_metrics),
            passed_previous,
        };
        let mut caught_up = BTreeSet::new();
        for (node, matched) in raft_metrics.replication.iter().flatten() {
            let round = self.rounds.entry(*node).or_insert_with(|| begin(false));
            let has_responded =
                last_response_at(raft_metrics, *node).is_some_and(|at| round.started_at + ROUND_MIN <= at);
            if ROUND_TIMEOUT + allowance < round.started_at.elapsed() {
                *round = begin(false);
            } else if has_responded && round.end <= position(*matched) {
                *round = begin(true);
            }
            if round.passed_previous {
                caught_up.extend(controller_id_of(*node));
            }
        }
        caught_up
    }
}
