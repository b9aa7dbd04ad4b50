//! Raises every counter past a lost history, and discards the broker state that is from before the rollback.

use ids::{BrokerId, MetadataOffset, Term};
use metadata::feature::RequiredLevel;
use metadata::feature_update::blockers;
use metadata::image::Image;
use metadata::loss::LossScope;
use metadata::min_isr;
use metadata::record::Record;
use metadata::rollback::{Counters, Rollback, is_recovery_term};

use super::draft::Draft;
use crate::command::Reply;
use crate::decision::{Decision, DecisionContext};
use crate::leaders::broker_changes;
use crate::liveness::BrokerLiveness;
use crate::losses::{self, LossEvent};
use crate::mirror;
use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// Returns true if the quorum was recovered or restored, and the metadata does not show that yet.
#[must_use]
pub fn is_recovery_unrecorded(image: &Image, term: Term) -> bool {
    let raised_to = image.rollback.last.map(|last| last.raised_to.term);
    !image.is_empty() && is_recovery_term(image.last_term.max(raised_to.unwrap_or_default()), term)
}

/// Returns the term that the quorum must reach before its leader in `term` may decide anything.
#[must_use]
pub fn term_to_reach(image: &Image, term: Option<Term>) -> Option<Term> {
    let raised_to = image.rollback.last?.raised_to.term;
    (term? < raised_to).then_some(raised_to)
}

/// Records that the quorum was recovered or restored. This precedes every other decision, so no broker has served from
/// the old metadata.
///
/// # Errors
/// A counter is exhausted.
pub fn record_recovery(context: &DecisionContext<'_>) -> Result<Decision, Refusal> {
    let mut draft = Draft::new(context.image);
    let distrusted = context.image.brokers.keys().copied().collect();
    reset(context, &mut draft, Counters::default(), Some(distrusted))?;
    Ok(draft.into_decision(Reply::Done, "the quorum was recovered from older metadata"))
}

/// Makes the counters pass `seen`, which brokers report from a history that was lost from `fork` on. Nothing changes if
/// an earlier decision has done that. `fork` is `None` if no broker followed a lost history.
///
/// # Errors
/// A counter is exhausted, or it is not yet known which brokers follow this history.
pub(super) fn reset_if_needed(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    draft: &mut Draft,
    seen: Counters,
    fork: Option<MetadataOffset>,
) -> Result<(), Refusal> {
    let known = context
        .image
        .rollback
        .last
        .filter(|last| fork.is_none_or(|fork| fork <= last.offset));
    if known.is_some_and(|last| seen.is_below(&last.raised_to)) {
        return Ok(());
    }
    let distrusted = match fork {
        Some(fork) if known.is_none() => Some(brokers_from_before(context.image, liveness, fork)?),
        _ => None,
    };
    reset(context, draft, seen, distrusted)?;
    if known.is_some_and(|last| last.is_accepted) {
        mark_accepted(draft);
    }
    Ok(())
}

/// Records that an operator has accepted the most recent rollback.
pub(super) fn mark_accepted(draft: &mut Draft) {
    if let Some(last) = draft.image.rollback.last.filter(|last| !last.is_accepted) {
        let is_accepted = true;
        draft.extend(vec![Record::RollbackSet(Some(Rollback { is_accepted, ..last }))]);
    }
}

/// Makes the deferred elections wait for all replicas, if the lost metadata shows that fewer than the minimum may have a record.
pub(super) fn note_raised_min_isr(draft: &mut Draft, lost: &Image) {
    if let Some(last) = draft.image.rollback.last
        && !last.min_isr_changed
        && min_isr::exceeds_any_complete_replicas(lost)
    {
        let min_isr_changed = true;
        draft.extend(vec![Record::RollbackSet(Some(Rollback {
            min_isr_changed,
            ..last
        }))]);
    }
}

/// Returns the brokers that have taken no part in this history since `fork`. The others may have acknowledged records
/// that no lost history has, so their ISRs stay.
fn brokers_from_before(
    image: &Image,
    liveness: &BrokerLiveness,
    fork: MetadataOffset,
) -> Result<Vec<BrokerId>, Refusal> {
    let mut distrusted = Vec::new();
    for (id, broker) in &image.brokers {
        if fork <= broker.registered_at || liveness.is_following(*id, broker.epoch) {
            continue;
        }
        if !broker.fenced {
            return Err(Refusal::Unavailable(format!(
                "the recovery from the metadata rollback waits until broker {id} sends a heartbeat or its session expires"
            )));
        }
        distrusted.push(*id);
    }
    Ok(distrusted)
}

/// `distrusted` is `None` if no history is newly known to be lost, and only the counters must rise.
fn reset(
    context: &DecisionContext<'_>,
    draft: &mut Draft,
    seen: Counters,
    distrusted: Option<Vec<BrokerId>>,
) -> Result<(), Refusal> {
    let image = context.image;
    let is_retention_paused = distrusted.is_some() || image.rollback.is_retention_paused();
    let loss = distrusted.as_ref().map(|_| LossEvent {
        scope: LossScope::Metadata,
        cause: "it was restored or rolled back to an older state".to_owned(),
        records: 0,
        offsets: None,
    });
    let distrusted = distrusted.unwrap_or_default();
    let raised_to = raised_counters(context, seen)?;
    let was_min_isr_changed =
        !image.rollback.deferred.is_empty() && image.rollback.last.is_some_and(|last| last.min_isr_changed);
    let rollback = Rollback {
        offset: image.next_offset,
        raised_to,
        is_accepted: false,
        may_share_epochs: image
            .partitions()
            .any(|(_, partition)| !image.depends_only_on(partition, &distrusted)),
        min_isr_changed: was_min_isr_changed || min_isr::exceeds_any_complete_replicas(image),
        is_retention_paused,
    };
    let level = level_record(image, &distrusted)?;
    // These records are first in the decision and few, so they commit in one batch.
    let mut records = Vec::from_iter(level);
    records.push(Record::EpochsRaised {
        to: raised_to,
        distrusted,
    });
    records.push(Record::RollbackSet(Some(rollback)));
    records.extend(losses::record_events(
        image,
        Vec::from_iter(loss),
        context.wall_time_ms,
    ));
    records.extend(mirror::pause_all(&draft.image));
    draft.extend(records);
    draft.extend(broker_changes::elect_leaderless(&draft.image, context.settings));
    Ok(())
}

/// Returns the record that finalises the feature level of the recovery's records, unless it is finalised already. The
/// registrations from before the rollback say nothing about the release that their brokers run now.
fn level_record(image: &Image, distrusted: &[BrokerId]) -> Result<Option<Record>, Refusal> {
    let required = RequiredLevel::FOR_ROLLBACKS;
    if required.is_met(image) {
        return Ok(None);
    }
    let mut following = image.clone();
    for id in distrusted {
        following.brokers.remove(id);
    }
    if let Some(blocker) = blockers(&following, &[].into(), required.feature, required.level).first() {
        return Err(Refusal::Unavailable(format!(
            "cannot recover from the metadata rollback: {blocker}"
        )));
    }
    Ok(Some(Record::FeatureLevelSet {
        name: required.feature.to_owned(),
        level: required.level,
    }))
}

fn raised_counters(context: &DecisionContext<'_>, seen: Counters) -> Result<Counters, Refusal> {
    let own = context.image.counters();
    let exhausted = || Refusal::InvalidRequest(format!("the counters cannot be raised past {seen:?}"));
    let mut raised_to = Counters {
        term: seen.term,
        ..own.max(seen)
    }
    .raised(context.wall_time_ms)
    .ok_or_else(exhausted)?;
    if seen.term == Term(0) {
        // No broker reports a lost history, so no election is needed.
        raised_to.term = context.term;
    }
    raised_to.term = raised_to.term.max(context.term);
    let keeps = mutants::is_selected;
    if keeps(Mutant::RollbackKeepsProducerIds) {
        raised_to.next_producer_id = own.next_producer_id;
    }
    if keeps(Mutant::RollbackKeepsLeaderEpochs) {
        raised_to.leader_epoch.0 = own.leader_epoch.0 + 1;
    }
    if keeps(Mutant::RollbackKeepsPartitionEpochs) {
        raised_to.partition_epoch.0 = own.partition_epoch.0 + 1;
    }
    if keeps(Mutant::RollbackKeepsBrokerEpochs) {
        raised_to.next_offset = own.next_offset;
    }
    if keeps(Mutant::RollbackKeepsTerm) {
        raised_to.term = context.term;
    }
    Ok(raised_to)
}
