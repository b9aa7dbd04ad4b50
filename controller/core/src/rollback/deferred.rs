//! The elections that a rollback deferred. The ISR from before the rollback says nothing about the records that were
//! committed since, so the best reported log leads instead.
//!
//! Every committed record is on at least `min.insync.replicas` replicas. Of `n` replicas, any `n − min.insync.replicas + 1`
//! therefore include one that has them all. Only a log counts that has been in the ISR since it was created, and since
//! it may last have lost records. The rule is void once `min.insync.replicas` has changed, because the records
//! were committed under the earlier value.

use ids::{BrokerId, PartitionId};
use metadata::image::{Image, LogEndPosition, Partition};
use metadata::min_isr;
use metadata::record::{PartitionChanged, Record};
use metadata::rollback::{LogReport, ReplicaLog, ReportedLogs, has_undecided_divergence};

use super::draft::Draft;
use crate::command::Reply;
use crate::decision::{Decision, DecisionContext};
use crate::election_config::{ElectionConfigCache, is_elr_enabled};
use crate::leaders::broker_changes;
use crate::leaders::emptied_logs::EmptiedEnd;
use crate::mutants::{self, Mutant};
use crate::settings::Settings;

/// Runs every deferred election for which enough replicas have reported a log.
#[must_use]
pub fn elect(context: &DecisionContext<'_>) -> Decision {
    let mut draft = Draft::new(context.image);
    elect_in(context.settings, &mut draft);
    draft.into_decision(Reply::Done, "elected the best log after a metadata rollback")
}

/// Runs the deferred elections at once if no further broker is expected.
pub(super) fn elect_if_all_rejoined(settings: &Settings, draft: &mut Draft) {
    if all_brokers_rejoined(&draft.image) {
        elect_in(settings, draft);
    }
}

fn all_brokers_rejoined(image: &Image) -> bool {
    image.brokers_yet_to_rejoin().next().is_none()
}

fn elect_in(settings: &Settings, draft: &mut Draft) {
    let image = &draft.image;
    let mut config = ElectionConfigCache::new(image, settings);
    let all_rejoined = all_brokers_rejoined(image);
    let min_isr_changed = image.rollback.last.is_some_and(|last| last.min_isr_changed);
    let records = image.rollback.deferred.iter().filter_map(|(id, reported)| {
        let state = image.partition(*id)?;
        if image.is_diskless(id.topic) {
            return None;
        }
        let min_isr = if min_isr_changed {
            1
        } else {
            min_isr::effective(config.for_topic(image.topics.get(&id.topic)?).min_isr, state)
        };
        let logs = reported_logs(state, reported);
        // A replica without a log suggests that the lost history moved the partition to another broker.
        let has_reported = |id| {
            reported
                .get(id)
                .is_some_and(|report| *report != LogReport::Unreadable)
        };
        let is_complete = all_rejoined && state.replicas.iter().all(has_reported);
        let intact = logs.iter().filter(|(_, log)| !log.is_untrusted).count();
        let is_enough =
            state.replicas.len().saturating_sub(min_isr) < intact && !has_undecided_divergence(reported);
        let has_committed_records = logs.len() == state.replicas.len() || is_enough;
        (is_complete || has_committed_records)
            .then(|| eligibility_record(image, *id, best_replicas(state, &logs)))
    });
    let records: Vec<Record> = records.collect();
    if !records.is_empty() {
        draft.extend(records);
        draft.extend(broker_changes::elect_leaderless(&draft.image, settings));
    }
}

fn reported_logs(state: &Partition, reported: &ReportedLogs) -> Vec<(BrokerId, ReplicaLog)> {
    let logs = state
        .replicas
        .iter()
        .filter_map(|id| Some((*id, reported.get(id)?.log()?)));
    logs.collect()
}

/// Returns the replicas with the best log, or all replicas if none has a log.
fn best_replicas(state: &Partition, logs: &[(BrokerId, ReplicaLog)]) -> Vec<BrokerId> {
    let position = |log: &ReplicaLog| LogEndPosition {
        last_epoch: log.last_epoch,
        end_offset: log.log_end.0,
    };
    let emptied = EmptiedEnd::new(logs.iter().map(|(_, log)| (position(log), log.high_watermark.0)));
    let rank = |log: &ReplicaLog| {
        let is_superseded = emptied.is_ahead_of(position(log), state)
            || logs.iter().any(|(_, other)| log.is_superseded_by(other));
        (!is_superseded, position(log))
    };
    let best = logs.iter().map(|(_, log)| rank(log)).max();
    if best.is_none() || mutants::is_selected(Mutant::RollbackElectsAnyLog) {
        return state.replicas.clone();
    }
    let replicas = logs.iter().filter(|(_, log)| Some(rank(log)) == best);
    replicas.map(|(id, _)| *id).collect()
}

/// Returns the record that makes these replicas eligible. An ordinary election follows once one of them is unfenced.
fn eligibility_record(image: &Image, id: PartitionId, best: Vec<BrokerId>) -> Record {
    let mut change = PartitionChanged::new(id);
    if is_elr_enabled(image) {
        change.last_known_leader = Some(best.first().copied());
        change.elr = Some(best);
    } else {
        // Without the ELR, only the last ISR member stays listed while it is fenced (R3.17).
        let active = best
            .iter()
            .find(|id| image.brokers.get(*id).is_some_and(|broker| broker.is_active()));
        change.isr = Some(active.or(best.first()).copied().into_iter().collect());
    }
    Record::PartitionChanged(change)
}
