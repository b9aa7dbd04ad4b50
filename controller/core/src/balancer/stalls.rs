//! Describes stalled moves and drains, each with its cause and a next step.

use std::collections::BTreeSet;

use ids::{BrokerId, Moment};
use metadata::balancer::Goal;
use metadata::image::Image;
use metadata::load_report::CopyFailure;
use metadata::min_isr;
use metadata::reassignment_keys::{FOLLOWER, LEADER};
use metadata::record::TopicPartition;

use super::copies::{CopyId, CopyKind, LogCopy, Throttle};
use super::input::RoundInput;
use super::progress::{StallCause, StalledCopy};
use super::status::Stall;
use crate::election_config::is_elr_enabled;

/// The number of stalled copies that the status lists.
const LISTED_MAX: usize = 2000;

/// Returns the longest stall first.
pub(super) fn describe_all(
    input: &RoundInput,
    copies: &[StalledCopy<'_>],
    drains: Vec<(BrokerId, Moment)>,
) -> Vec<Stall> {
    let mut longest_first: Vec<&StalledCopy<'_>> = copies.iter().collect();
    longest_first.sort_by_key(|stalled| stalled.since);
    let listed = longest_first.into_iter().take(LISTED_MAX);
    let mut stalls: Vec<Stall> = listed
        .map(|stalled| describe_copy(&input.image, stalled))
        .collect();
    stalls.extend(drains.into_iter().map(describe_drain));
    stalls.sort_by_key(|stall| stall.since);
    stalls
}

fn describe_drain((broker, since): (BrokerId, Moment)) -> Stall {
    Stall {
        work: format!("the drain of broker {broker}"),
        partition: None,
        brokers: vec![broker],
        since,
        cause: "the broker still has replicas, and no reassignment is in progress".to_owned(),
        next_step: format!(
            "`millrace broker drain {broker}` continues it or says why it cannot, and `--cancel` ends it"
        ),
    }
}

fn describe_copy(image: &Image, stalled: &StalledCopy<'_>) -> Stall {
    let LogCopy { id, state, .. } = *stalled.copy;
    let CopyId { partition, kind, to } = id;
    let name = image.partition_name(partition);
    let goal = image.balancer_moves.get(&partition).map(|running| running.goal);
    let noun = if goal == Some(Goal::Repair) {
        "repair"
    } else {
        "move"
    };
    let mut brokers = BTreeSet::from([to]);
    if kind != CopyKind::Directory {
        brokers.extend(state.leader.iter().chain(&state.removing_replicas));
        brokers.extend(state.replicas_to_sync());
    }
    let (cause, mut next_step) = explain(image, stalled);
    if kind == CopyKind::Replica && can_cancel(image, stalled.copy) {
        next_step += &format!(", or cancel the {noun} with `millrace partition cancel {name}`");
    } else if kind == CopyKind::Replica && stalled.cause == StallCause::TargetDown {
        next_step += &format!(", or choose running brokers with `millrace partition move {name} --to IDS`");
    }
    Stall {
        work: match kind {
            CopyKind::Replica => format!("the {noun} of {name} to broker {to}"),
            CopyKind::Sync => format!("the {noun} of {name}"),
            CopyKind::Directory => format!("the move of {name} to another log directory of broker {to}"),
        },
        partition: Some(TopicPartition {
            topic: image.topics[&partition.topic].name.clone(),
            partition: partition.index,
        }),
        brokers: brokers.into_iter().collect(),
        since: stalled.since,
        cause,
        next_step,
    }
}

/// Returns the cause and the next step.
fn explain(image: &Image, stalled: &StalledCopy<'_>) -> (String, String) {
    let copy = stalled.copy;
    let CopyId { partition, to, .. } = copy.id;
    match stalled.cause {
        StallCause::NoLeader => (
            "there is no leader to copy from".to_owned(),
            format!(
                "run `millrace explain partition {}` for the cause",
                image.partition_name(partition)
            ),
        ),
        StallCause::TargetDown => (format!("broker {to} is down"), format!("start broker {to}")),
        StallCause::DirectoryOffline => (
            format!("its log directory on broker {to} has failed"),
            format!("repair or replace the disk and restart broker {to}"),
        ),
        StallCause::NoStore => (
            format!("the topic is tiered, and broker {to} has no object store"),
            format!("restart broker {to} with remote.log.storage.system.enable=true and object.store.url"),
        ),
        StallCause::Failed(CopyFailure::LeaderLog) => explain_damage(copy),
        StallCause::Failed(CopyFailure::OwnLog) => (
            format!("broker {to} cannot write its log, because the disk is full or failing"),
            format!("free disk space on broker {to} or repair its disk"),
        ),
        StallCause::Failed(CopyFailure::ObjectStore) => (
            format!("broker {to} cannot read the partition's tiered records from the object store"),
            format!("fix the error of the object store that broker {to} logs"),
        ),
        StallCause::Outrun(throttle) => (
            format!(
                "producers write {} bytes per second to the partitions that share its throttle of {}",
                copy.shared_write_rate, throttle.rate
            ),
            raise(throttle),
        ),
        StallCause::Throttled(throttle) => (
            format!("its throttle is only {} bytes per second", throttle.rate),
            raise(throttle),
        ),
        StallCause::Behind(other) => {
            let other = image.partition_name(other);
            (
                format!("the stalled move of {other} takes the throttle"),
                format!("run `millrace explain partition {other}` for the way to end that move"),
            )
        }
        StallCause::Unknown => explain_silence(copy),
    }
}

fn explain_damage(copy: &LogCopy<'_>) -> (String, String) {
    let leader = copy.state.leader.unwrap_or(copy.id.to);
    let cause = format!("the log of its leader, broker {leader}, is corrupt or unreadable");
    let next_step = if copy.state.isr.len() > 1 {
        format!(
            "let another replica lead until it has finished, with `millrace broker maintenance on {leader}`"
        )
    } else {
        format!("inspect the log on broker {leader} with `millrace log dump`")
    };
    (cause, next_step)
}

fn explain_silence(copy: &LogCopy<'_>) -> (String, String) {
    let to = copy.id.to;
    let leader = copy.state.leader.unwrap_or(to);
    match copy.id.kind {
        CopyKind::Replica => (
            format!("broker {to} copies nothing from the leader, broker {leader}, and is not in the ISR"),
            format!("check the log and the disk of broker {to} and its connection to broker {leader}"),
        ),
        CopyKind::Sync => (
            "the replicas that stay have not all reported an fsync of their logs, or one of them is damaged"
                .to_owned(),
            "check the logs and the disks of the brokers in its ISR".to_owned(),
        ),
        CopyKind::Directory => (
            format!("broker {to} copies nothing"),
            format!("check the log and the disks of broker {to}"),
        ),
    }
}

fn raise(throttle: Throttle) -> String {
    if [LEADER.rate, FOLLOWER.rate].contains(&throttle.key) {
        format!("raise {} and {}", LEADER.rate, FOLLOWER.rate)
    } else {
        format!("raise {}", throttle.key)
    }
}

/// Returns true if the controller would accept a cancellation, because no record needs the new replicas.
fn can_cancel(image: &Image, copy: &LogCopy<'_>) -> bool {
    let state = copy.state;
    let has_records = |broker: &BrokerId| state.has_committed_records(*broker);
    let min_isr = min_isr::highest_in_force(image, &image.topics[&copy.id.partition.topic], state);
    let is_unneeded = is_elr_enabled(image) && !state.adding_replicas.iter().any(has_records);
    state
        .original_replicas()
        .any(|broker| state.isr.contains(&broker))
        && (is_unneeded || min_isr <= state.original_replicas().filter(has_records).count())
}
