//! Records the decisions that may lose records, the losses that replicas report, and an operator's acknowledgement of them.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use ids::{BrokerId, PartitionId};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::loss::{Loss, LossEvidence, LossReport, LossScope};
use metadata::record::{PartitionChanged, Record, loss_records};

use crate::command::{AcknowledgeLosses, Heartbeat, Reply, UncleanElection};
use crate::decision::{Decision, DecisionContext};

/// One event that may lose records.
pub(crate) struct LossEvent {
    pub scope: LossScope,
    pub cause: String,
    /// The committed records that are known to be lost.
    pub records: u64,
    /// See [`Loss::offsets`].
    pub offsets: Option<Range<i64>>,
}

impl LossEvent {
    fn into_loss(self, image: &Image, wall_time_ms: i64) -> Loss {
        Loss {
            decided_at: image.next_offset,
            wall_time_ms,
            cause: self.cause,
            events: 1,
            records: self.records,
            offsets: self.offsets,
        }
    }
}

/// Returns the records that keep these events visible, if the feature level allows them.
pub(crate) fn record_events(image: &Image, events: Vec<LossEvent>, wall_time_ms: i64) -> Vec<Record> {
    if !RequiredLevel::FOR_LOSSES.is_met(image) {
        return Vec::new();
    }
    loss_records(events.into_iter().map(|event| {
        let scope = event.scope;
        let loss = event.into_loss(image, wall_time_ms);
        (scope, Some(loss.after(image.losses.get(&scope))))
    }))
}

/// Returns the records for the losses in a heartbeat. Several replicas may report the same records, and each repeats its
/// report until it gets a reply, so only new offsets count.
pub(crate) fn record_reports(context: &DecisionContext<'_>, command: &Heartbeat) -> Vec<Record> {
    let image = context.image;
    if command.losses.is_empty() || !RequiredLevel::FOR_LOSSES.is_met(image) {
        return Vec::new();
    }
    let mut changed: BTreeMap<LossScope, Loss> = BTreeMap::new();
    for (id, report) in &command.losses {
        if image.partition(*id).is_none() {
            continue;
        }
        let event = report_event(command.broker, *id, report);
        let scope = event.scope;
        let earlier = changed.get(&scope).or_else(|| image.losses.get(&scope));
        let reported = event.into_loss(image, context.wall_time_ms);
        changed.extend(merge_report(reported, earlier).map(|loss| (scope, loss)));
    }
    loss_records(changed.into_iter().map(|(scope, loss)| (scope, Some(loss))))
}

fn report_event(broker: BrokerId, id: PartitionId, report: &LossReport) -> LossEvent {
    let cause = match report.evidence {
        LossEvidence::ShortLog => {
            format!("broker {broker} has restarted without committed records, and the leader lacks them too")
        }
        LossEvidence::Damage => {
            format!("records are damaged on broker {broker}, and no other replica has them")
        }
        LossEvidence::Truncation => {
            format!("broker {broker} has truncated committed records, because the leader lacks them")
        }
    };
    LossEvent {
        scope: LossScope::Partition(id),
        cause,
        records: report.offsets.end.abs_diff(report.offsets.start),
        offsets: Some(report.offsets.clone()),
    }
}

/// Returns the loss after a report, or `None` if the report adds nothing. A report that meets the listed offsets is about
/// the listed event.
fn merge_report(reported: Loss, earlier: Option<&Loss>) -> Option<Loss> {
    let ranges = earlier.and_then(|earlier| earlier.offsets.clone().zip(reported.offsets.clone()));
    let meeting = ranges.filter(|(listed, new)| listed.start <= new.end && new.start <= listed.end);
    let Some((earlier, (listed, new))) = earlier.zip(meeting) else {
        return Some(reported.after(earlier));
    };
    let offsets = listed.start.min(new.start)..listed.end.max(new.end);
    let added = offsets.start.abs_diff(listed.start) + offsets.end.abs_diff(listed.end);
    (added > 0).then(|| Loss {
        decided_at: reported.decided_at,
        records: earlier.records.saturating_add(added),
        offsets: Some(offsets),
        ..earlier.clone()
    })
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
    let records = election.records_lost().unwrap_or(0);
    let start = election.chosen_log_end().map(|log_end| log_end.end_offset);
    LossEvent {
        scope: LossScope::Partition(election.id),
        cause,
        records: records.unsigned_abs(),
        offsets: start.map(|start| start..start + records),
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
        offsets: None,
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
