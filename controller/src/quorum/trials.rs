//! Whether a learner keeps up: it takes all that the log held at some moment in a short time, and still answers a while later.
//! To be near the end once says nothing of one that hangs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ids::ControllerId;
use openraft::async_runtime::Instant;
use openraft::type_config::TypeConfigExt;

use super::caught_up::{Heard, answered_at};
use super::seating::occupant;
use super::types::{LogId, Metrics, TypeConfig, position};

/// It must answer so long after a trial began.
const SHORTEST: Duration = Duration::from_millis(200);
/// Who needs longer would hold up a quorum that counts on it.
const LONGEST: Duration = Duration::from_secs(3);

/// Those of one leadership under one membership: in the next an id may be another directory.
#[derive(Debug, Default)]
pub struct Trials {
    under: (u64, Option<LogId>),
    open: BTreeMap<u64, Trial>,
}

#[derive(Clone, Copy, Debug)]
struct Trial {
    began: Heard,
    end: u64,
    passed_the_last: bool,
}

impl Trials {
    /// Takes a look, and tells who keeps up.
    pub fn steady(&mut self, seen: &Metrics) -> BTreeSet<ControllerId> {
        let under = (seen.current_term, *seen.membership_config.log_id());
        if std::mem::replace(&mut self.under, under) != under {
            self.open.clear();
        }
        let begin = |passed_the_last| Trial {
            began: TypeConfig::now(),
            end: seen.last_log_index.map_or(0, |index| index + 1),
            passed_the_last,
        };
        let mut steady = BTreeSet::new();
        for (node, matched) in seen.replication.iter().flatten() {
            let trial = self.open.entry(*node).or_insert_with(|| begin(false));
            let has_answered = answered_at(seen, *node).is_some_and(|at| trial.began + SHORTEST <= at);
            if LONGEST < trial.began.elapsed() {
                *trial = begin(false);
            } else if has_answered && trial.end <= position(*matched) {
                *trial = begin(true);
            }
            steady.extend(occupant(*node).filter(|_| trial.passed_the_last));
        }
        steady
    }
}
