//! Broker heartbeats: the state transitions that a broker requests (R1.20–R1.29).
//!
//! The contact time is recorded before this code runs. This module must not fence unresponsive brokers:
//! [`crate::liveness`] detects those.

use std::collections::BTreeSet;

use ids::PartitionId;
use metadata::image::{Broker, Image};
use metadata::record::Record;

use super::cordon;
use crate::command::{Heartbeat, HeartbeatReply, Reply};
use crate::decision::{Decision, DecisionContext, check_broker_epoch, image_after};
use crate::diskless::handovers::can_hand_over;
use crate::leaders::{awaited_syncs, broker_changes, damaged_replicas, full_disk};
use crate::liveness::BrokerLiveness;
use crate::losses;
use crate::refusal::Refusal;

/// The state of a broker, as the controller sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerControlState {
    /// Not allowed to lead partitions or serve clients.
    Fenced,
    Unfenced,
    /// Shutting down gracefully, and waiting until nothing depends on it.
    ControlledShutdown,
    /// Fenced and allowed to exit.
    ShutdownNow,
}

impl BrokerControlState {
    /// Returns the reason that is recorded when a broker enters this state.
    fn reason(self) -> &'static str {
        match self {
            Self::Fenced => "the broker requested to be fenced",
            Self::Unfenced => "ready to serve",
            Self::ControlledShutdown | Self::ShutdownNow => "controlled shutdown",
        }
    }
}

/// Handles a heartbeat.
///
/// # Errors
/// The broker is not registered with this epoch (R1.21).
pub fn heartbeat(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &Heartbeat,
) -> Result<Decision, Refusal> {
    let broker = check_broker_epoch(context.image, command.broker, command.epoch)?;
    let is_caught_up = command.applied_end.is_some_and(|end| end > broker.registered_at);
    let current = current_state(liveness, command, broker);
    let next = next_state(context, liveness, command, current, is_caught_up);
    let mut records = Vec::new();
    let mut reasons = Vec::new();
    let mut add = |records: &mut Vec<Record>, additional: Vec<Record>, reason: &'static str| {
        reasons.extend((!additional.is_empty()).then_some(reason));
        records.extend(additional);
    };
    let losses = losses::record_reports(context, command);
    add(&mut records, losses, "a replica has reported lost records");
    if next == BrokerControlState::Unfenced {
        // Before the elections that an unfencing starts.
        let incomplete = broker_changes::distrust_incomplete_logs(
            context.image,
            context.settings,
            command.broker,
            &command.log_reports,
        );
        add(&mut records, incomplete, "a replica lacks committed records");
    }
    let transition = transition_records(context, command, broker, (current, next), &records);
    add(&mut records, transition, next.reason());
    let offline = offline_directory_records(context, command, &records);
    add(&mut records, offline, "a log directory failed");
    if next == BrokerControlState::Unfenced {
        let full = full_directory_records(context, liveness, command, &records);
        add(&mut records, full, "a disk is full");
        if !command.damaged_replicas.is_empty() {
            let image = image_after(context.image, &records);
            let damaged = damaged_replicas::step_aside(&image, context.settings, liveness, command);
            add(&mut records, damaged, "a replica is damaged");
        }
    }
    let synced = synced_replica_records(context, liveness, command, &records);
    add(&mut records, synced, "the replicas have synced their logs");
    records.extend(cordon::cordon_record(context.image, broker, command));
    let reply = HeartbeatReply {
        is_caught_up,
        is_fenced: matches!(next, BrokerControlState::Fenced | BrokerControlState::ShutdownNow),
        should_shut_down: next == BrokerControlState::ShutdownNow,
    };
    let decision = Decision::with_records(records, Reply::Heartbeat(reply))
        .splittable()
        .with_reason(reasons.join(", "));
    Ok(match next {
        BrokerControlState::ControlledShutdown => decision.shutting_down(command.broker, command.epoch),
        _ => decision,
    })
}

/// Returns the broker's current state. A broker is in controlled shutdown only if it has a shutdown offset; without
/// one, as after a failover, it must request the shutdown again (R1.33).
fn current_state(liveness: &BrokerLiveness, command: &Heartbeat, broker: &Broker) -> BrokerControlState {
    if broker.fenced {
        return BrokerControlState::Fenced;
    }
    match liveness.shutdown_end(command.broker, command.epoch) {
        Some(_) => BrokerControlState::ControlledShutdown,
        None => BrokerControlState::Unfenced,
    }
}

/// Implements the transition table of R1.24.
fn next_state(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &Heartbeat,
    current: BrokerControlState,
    is_caught_up: bool,
) -> BrokerControlState {
    let leads = context.image.lookup().led_by(command.broker).next().is_some();
    let want_fence = command.want_fence;
    let want_shutdown = command.want_shutdown;
    match current {
        BrokerControlState::Fenced if want_shutdown => BrokerControlState::ShutdownNow,
        BrokerControlState::Fenced if !want_fence && is_caught_up => BrokerControlState::Unfenced,
        BrokerControlState::Fenced => BrokerControlState::Fenced,
        BrokerControlState::Unfenced if want_fence && want_shutdown => BrokerControlState::ShutdownNow,
        BrokerControlState::Unfenced if want_fence => BrokerControlState::Fenced,
        BrokerControlState::Unfenced if want_shutdown && leads => BrokerControlState::ControlledShutdown,
        BrokerControlState::Unfenced if want_shutdown => BrokerControlState::ShutdownNow,
        BrokerControlState::Unfenced => BrokerControlState::Unfenced,
        BrokerControlState::ControlledShutdown
            if !leads && leader_moves_applied(context.image, liveness, command) =>
        {
            BrokerControlState::ShutdownNow
        }
        BrokerControlState::ControlledShutdown | BrokerControlState::ShutdownNow => {
            BrokerControlState::ControlledShutdown
        }
    }
}

/// Returns true if every other active broker has applied the leader changes (R1.25).
fn leader_moves_applied(image: &Image, liveness: &BrokerLiveness, command: &Heartbeat) -> bool {
    let shutdown_end = liveness.shutdown_end(command.broker, command.epoch);
    shutdown_end.is_some_and(|end| liveness.all_active_have_applied(image, end))
}

fn transition_records(
    context: &DecisionContext<'_>,
    command: &Heartbeat,
    broker: &Broker,
    transition: (BrokerControlState, BrokerControlState),
    pending_records: &[Record],
) -> Vec<Record> {
    let image = context.image;
    let settings = context.settings;
    let id = command.broker;
    let epoch = command.epoch;
    match transition {
        (BrokerControlState::Fenced, BrokerControlState::Unfenced) => {
            // Unfence before electing, so that every prefix of the records has only active leaders. Unfencing also clears a
            // controlled shutdown that was interrupted by fencing: the broker is back and wants to serve.
            let was_shutting_down = broker.in_controlled_shutdown;
            let elections =
                broker_changes::handle_broker_unfenced(&image_after(image, pending_records), settings, id);
            let mut records = vec![broker_changes::registration_change(id, epoch, |change| {
                change.fenced = Some(false);
                change.in_controlled_shutdown = was_shutting_down.then_some(false);
            })];
            records.extend(elections);
            records
        }
        (BrokerControlState::Unfenced, BrokerControlState::ControlledShutdown) => {
            let mut records = Vec::new();
            if !broker.in_controlled_shutdown {
                records.push(broker_changes::registration_change(id, epoch, |change| {
                    change.in_controlled_shutdown = Some(true);
                }));
            }
            // The placement of diskless leaders starts the handovers, and the shutdown waits for them.
            let mut changes = broker_changes::remove_from_isrs(image, settings, id);
            changes.retain(|record| {
                !matches!(record, Record::PartitionChanged(change) if can_hand_over(image, change.partition))
            });
            records.extend(changes);
            records
        }
        (BrokerControlState::Unfenced, BrokerControlState::Fenced)
        | (
            BrokerControlState::Unfenced | BrokerControlState::ControlledShutdown,
            BrokerControlState::ShutdownNow,
        ) => broker_changes::handle_broker_fenced(image, settings, id, epoch),
        _ => Vec::new(),
    }
}

/// Returns the records for failed directories, computed on the image after the state transition (R1.29).
fn offline_directory_records(
    context: &DecisionContext<'_>,
    command: &Heartbeat,
    pending_records: &[Record],
) -> Vec<Record> {
    if command.offline_directories.is_empty() {
        return Vec::new();
    }
    broker_changes::handle_directories_offline(
        &image_after(context.image, pending_records),
        context.settings,
        command.broker,
        &command.offline_directories,
    )
}

/// Returns the ISR changes for full disks. Runs on every heartbeat while a disk is full, because partitions are added
/// and an ISR that needed this broker may no longer need it.
fn full_directory_records(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &Heartbeat,
    pending_records: &[Record],
) -> Vec<Record> {
    if command.full_directories.is_empty() {
        return Vec::new();
    }
    full_disk::remove_from_isrs(
        &image_after(context.image, pending_records),
        context.settings,
        liveness,
        command.broker,
    )
}

/// Returns the partition changes that have waited for the syncs that this heartbeat reports.
fn synced_replica_records(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &Heartbeat,
    pending_records: &[Record],
) -> Vec<Record> {
    if command.synced_replicas.is_empty() {
        return Vec::new();
    }
    let partitions: BTreeSet<PartitionId> = command.synced_replicas.iter().map(|(id, _)| *id).collect();
    awaited_syncs::complete(
        &image_after(context.image, pending_records),
        context.settings,
        liveness,
        partitions.into_iter(),
    )
}
