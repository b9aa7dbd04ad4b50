//! Records the decisions that may lose records, and an operator's acknowledgement of them.

use std::borrow::Cow;

use ids::{BrokerId, PartitionId};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::loss::{Loss, LossScope};
use metadata::record::{PartitionChanged, Record, loss_records};

use crate::command::{AcknowledgeLosses, Reply, UncleanElection};
use crate::decision::Decision;

/// One event that may lose records.
pub(crate) struct LossEvent {
    pub scope: LossScope,
    pub cause: String,
    /// The committed records that are known to be lost.
    pub records: u64,
}

/// Returns the records that keep these events visible, if the feature level allows them.
pub(crate) fn record_events(image: &Image, events: Vec<LossEvent>, wall_time_ms: i64) -> Vec<Record> {
    if !RequiredLevel::FOR_LOSSES.is_met(image) {
        return Vec::new();
    }
    loss_records(events.into_iter().map(|event| {
        let loss = Loss {
            decided_at: image.next_offset,
            wall_time_ms,
            cause: event.cause,
            events: 1,
            records: event.records,
        };
        (event.scope, Some(loss.after(image.losses.get(&event.scope))))
    }))
}

/// Returns the decision with the losses of its partitions. They precede its first partition change, because a decision
/// may be split into batches of which only the first ones commit.
pub(crate) fn with_partition_losses<'a>(
    image: &Image,
    decision: &'a Decision,
    elections: &[UncleanElection],
    wall_time_ms: i64,
) -> Cow<'a, Decision> {
    let mut events: Vec<LossEvent> = elections.iter().map(election_event).collect();
    events.extend(emptied_replica_events(image, &decision.records));
    let losses = record_events(image, events, wall_time_ms);
    if losses.is_empty() {
        return Cow::Borrowed(decision);
    }
    let mut extended = decision.clone();
    let is_partition_change = |record: &Record| matches!(record, Record::PartitionChanged(_));
    let first = decision.records.iter().position(is_partition_change).unwrap_or(0);
    extended.records.splice(first..first, losses);
    Cow::Owned(extended)
}

fn election_event(election: &UncleanElection) -> LossEvent {
    let leader = election.chosen.unwrap_or_default();
    let cause = match election.chosen_log_end() {
        Some(log_end) => format!(
            "an unclean election made broker {leader} the leader, with log end offset {}",
            log_end.end_offset
        ),
        None => format!("an unclean election made broker {leader} the leader"),
    };
    LossEvent {
        scope: LossScope::Partition(election.id),
        cause,
        records: election.records_lost().unwrap_or(0).unsigned_abs(),
    }
}

/// Without the ELR, the last ISR member stays listed even if it registers without its disk. It then leads again without
/// an unclean election.
fn emptied_replica_events(image: &Image, records: &[Record]) -> Vec<LossEvent> {
    let registered = records.iter().find_map(|record| match record {
        Record::BrokerRegistered(registration) => Some(registration.broker),
        _ => None,
    });
    let Some(broker) = registered else {
        return Vec::new();
    };
    let emptied = records.iter().filter_map(|record| match record {
        Record::PartitionChanged(change) => emptied_last_member(image, change, broker),
        _ => None,
    });
    let to_event = |id| LossEvent {
        scope: LossScope::Partition(id),
        cause: format!("broker {broker}, the only in-sync replica, has restarted without its log directory"),
        records: 0,
    };
    emptied.map(to_event).collect()
}

fn emptied_last_member(image: &Image, change: &PartitionChanged, broker: BrokerId) -> Option<PartitionId> {
    let before = image.partition(change.partition)?;
    let stays_last_member = before.isr == [broker] && change.isr.is_none();
    let is_emptied = change.directories.is_some() && !image.is_diskless(change.partition.topic);
    (stays_last_member && is_emptied).then_some(change.partition)
}

/// Removes the named losses, unless they have grown since the operator saw them.
#[must_use]
pub fn acknowledge(image: &Image, command: &AcknowledgeLosses) -> Decision {
    let is_named =
        |scope: LossScope| command.names.is_empty() || command.names.contains(&image.loss_name(scope));
    let seen = image
        .losses
        .iter()
        .filter(|(scope, loss)| loss.decided_at < command.seen_end && is_named(**scope));
    let records = loss_records(seen.map(|(scope, _)| (*scope, None)));
    Decision::with_records(records, Reply::Done)
        .splittable()
        .with_reason("an operator acknowledged losses")
}
