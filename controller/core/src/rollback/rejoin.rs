//! Registers a broker after a rollback, and records its logs for the deferred elections.

use std::collections::BTreeMap;

use ids::{BrokerId, Offset, PartitionId};
use metadata::image::Image;
use metadata::record::{PartitionChanged, Record};
use metadata::recovery_quorum::complete_before_crash;
use metadata::rollback::{LogReport, ReplicaLog, StoredLog};

use super::draft::Draft;
use super::{admission, deferred, reset};
use crate::brokers::registration;
use crate::command::{RejoinBroker, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::liveness::BrokerLiveness;
use crate::refusal::Refusal;

/// Registers the broker. If it is the first that proves the rollback, the counters are raised first.
///
/// # Errors
/// No operator has accepted the rollback, or the registration is invalid.
pub fn rejoin(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &RejoinBroker,
) -> Result<Decision, Refusal> {
    let broker = command.registration.broker;
    let theirs = &command.lineage;
    let mut draft = Draft::new(context.image);
    if admission::has_diverged(context.image, theirs) {
        admission::check_accepted(context.image, broker, theirs)?;
        let fork = context.image.lineage().fork_offset(&theirs.lineage);
        reset::reset_if_needed(
            context,
            liveness,
            &mut draft,
            theirs.seen_with(&command.logs.found),
            Some(fork),
        )?;
    }
    let after_reset = DecisionContext {
        image: &draft.image,
        ..*context
    };
    let registered = registration::register(&after_reset, liveness, &command.registration)?;
    draft.extend(registered.records);
    let logs = best_copies(&command.logs.found);
    let mut set_aside = Vec::new();
    if admission::followed_lost_history(context.image, theirs) {
        set_aside = ambiguous_logs(&draft.image, broker, &logs);
        draft.extend(add_moved_replicas(&draft.image, broker, &logs));
    }
    draft.extend(log_records(&draft.image, command, &logs));
    deferred::elect_if_all_rejoined(context.settings, &mut draft);
    let epoch = draft.image.brokers[&broker].epoch;
    Ok(draft.into_decision(
        Reply::Rejoined {
            epoch,
            set_aside,
            lineage: context.image.lineage(),
        },
        "rejoined after a metadata rollback",
    ))
}

type LogsByPartition<'a> = BTreeMap<PartitionId, &'a StoredLog>;

/// Returns the log that a broker would serve for each partition: the one in place, or else its longest stray.
pub(super) fn best_copies(logs: &[StoredLog]) -> LogsByPartition<'_> {
    let mut sorted: Vec<&StoredLog> = logs.iter().collect();
    sorted.sort_by_key(|stored| (!stored.is_stray, stored.log.last_epoch, stored.log.log_end));
    sorted
        .into_iter()
        .map(|stored| (stored.partition, stored))
        .collect()
}

/// Returns the logs that may differ from their leader's within one leader epoch, which replication cannot detect.
fn ambiguous_logs(image: &Image, broker: BrokerId, logs: &LogsByPartition<'_>) -> Vec<PartitionId> {
    if image.rollback.last.is_none_or(|last| !last.may_share_epochs) {
        return Vec::new();
    }
    let is_ambiguous = |stored: &&StoredLog| {
        let state = image.partition(stored.partition);
        !stored.is_stray
            && stored.log.last_epoch.is_some()
            && !image.rollback.deferred.contains_key(&stored.partition)
            && state.is_some_and(|state| {
                !state.is_in_isr_or_elr(broker) && complete_before_crash(state).all(|id| id != broker)
            })
    };
    logs.values()
        .copied()
        .filter(is_ambiguous)
        .map(|stored| stored.partition)
        .collect()
}

/// Makes the broker a replica of the partitions that the lost history moved to it. It may have the only complete log.
fn add_moved_replicas(image: &Image, broker: BrokerId, logs: &LogsByPartition<'_>) -> Vec<Record> {
    let moved = logs
        .values()
        .filter(|stored| !stored.is_stray && image.rollback.deferred.contains_key(&stored.partition));
    let records = moved.filter_map(|stored| {
        let state = image
            .partition(stored.partition)
            .filter(|state| !state.replicas.contains(&broker))?;
        Some(Record::PartitionChanged(PartitionChanged {
            replicas: Some([&state.replicas[..], &[broker]].concat()),
            directories: Some([&state.directories[..], &[stored.directory]].concat()),
            ..PartitionChanged::new(stored.partition)
        }))
    });
    records.collect()
}

/// Adds the broker's logs to the deferred elections of its partitions.
fn log_records(image: &Image, command: &RejoinBroker, logs: &LogsByPartition<'_>) -> Vec<Record> {
    let registration = &command.registration;
    let broker = registration.broker;
    // An older release does not report which logs it distrusts.
    let is_after_crash = registration.previous_epoch.is_none();
    let records = image.lookup().assigned_to(broker).filter_map(|partition| {
        let mut reported = image.rollback.deferred.get(&partition)?.clone();
        let was_missing = reported.get(&broker) == Some(&LogReport::Missing);
        let report = match logs.get(&partition) {
            // The broker has created this log since its last report.
            Some(stored) if was_missing && stored.log.log_end == Offset::ZERO => LogReport::Missing,
            Some(stored) => LogReport::Found(ReplicaLog {
                is_untrusted: stored.log.is_untrusted || is_after_crash,
                ..stored.log
            }),
            None => command.logs.report_for_unlisted(),
        };
        reported.insert(broker, report);
        Some(Record::ElectionDeferred {
            partition,
            logs: reported,
        })
    });
    records.collect()
}
