//! Finds the moves of a command that make no progress, and their causes. Pure logic: it does no I/O.
//!
//! This module must not call a move stalled that only waits for its share of the throttle.

use std::collections::BTreeMap;
use std::time::Duration;

use cli_io::terminal::table::{format_bytes, format_ids};
use findings::snapshot::StallView;
use ids::Moment;
use metadata::reassignment_keys::{FOLLOWER, LEADER};

use super::cluster_state::{ClusterState, PartitionKey, Placement};
use super::plan::{TargetAssignments, no_leader_advice};

/// An obstacle is reported after this time, which an election or a quick restart does not take.
const OBSTACLE_TIMEOUT: Duration = Duration::from_secs(10);
/// The time without progress after which a move without an obstacle is stalled, if the throttle is no cause.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Twice the default of `replica.fetch.max.bytes`. The moves take turns, and each fetches up to half of this.
const TURN_BYTES: u64 = 2 << 20;

/// A move that makes no progress.
#[derive(Debug)]
pub struct Stall {
    pub view: StallView,
    /// It still uses the throttle, although it does not catch up.
    pub is_copying: bool,
}

/// The progress of the moves of one command.
#[derive(Debug, Default)]
pub struct Progress {
    watched: BTreeMap<PartitionKey, Watch>,
    /// The controller's reasons for the moves that it has not started.
    pub rejections: BTreeMap<PartitionKey, String>,
    /// The result of the last [`Self::observe`].
    pub stalls: BTreeMap<PartitionKey, Stall>,
}

#[derive(Debug)]
struct Watch {
    target: Vec<i32>,
    has_obstacle: bool,
    progressed_at: Moment,
    /// The size of the new replicas, and the time when it last changed.
    bytes_copied: u64,
    copied_at: Moment,
    /// Fewer bytes left are progress. It is measured again after each timeout, so that one burst of writes does not hide
    /// all later progress.
    bytes_left: u64,
    measured_at: Moment,
}

/// Returns the cause and the next step, if the state shows that a move cannot copy anything.
pub fn obstacle(state: &ClusterState, name: &PartitionKey, target: &[i32]) -> Option<(String, String)> {
    let (topic, index) = name;
    let placement = &state.partitions[name];
    let new = new_replicas(placement, target);
    if placement.leader.is_none() && !placement.is_diskless && !new.is_empty() {
        return Some(("it has no leader to copy from".to_owned(), no_leader_advice(name)));
    }
    let broker = new.iter().find(|id| state.conn_config(**id).is_none())?;
    Some((
        format!("broker {broker} is fenced or not responding"),
        format!(
            "start broker {broker}, or choose other brokers with `millrace partition move {topic}-{index} --to IDS`"
        ),
    ))
}

impl Progress {
    /// Updates the stalls. `throttle` is the command's rate.
    pub fn observe(
        &mut self,
        state: &ClusterState,
        (running, pending): (&TargetAssignments, &TargetAssignments),
        throttle: u64,
        now: Moment,
    ) {
        let idle_timeout = idle_timeout(state, throttle);
        let mut before = std::mem::take(&mut self.watched);
        self.rejections.retain(|name, _| pending.contains_key(name));
        self.stalls.clear();
        let unstarted = pending.iter().filter(|(name, _)| !running.contains_key(*name));
        for (name, target) in running.iter().chain(unstarted) {
            let obstacle = self.rejection(name).or_else(|| obstacle(state, name, target));
            if obstacle.is_none() && !running.contains_key(name) {
                continue;
            }
            let placement = &state.partitions[name];
            let new = new_replicas(placement, target);
            let current = Watch {
                target: target.clone(),
                has_obstacle: obstacle.is_some(),
                progressed_at: now,
                bytes_copied: new.iter().filter_map(|id| placement.sizes.get(id)).sum(),
                bytes_left: new.iter().map(|id| placement.bytes_to_copy(*id)).sum(),
                copied_at: now,
                measured_at: now,
            };
            let Some(mut watch) = before
                .remove(name)
                .filter(|watch| !watch.has_progressed(&current))
            else {
                self.watched.insert(name.clone(), current);
                continue;
            };
            watch.update(&current, idle_timeout);
            let idle = now.since(watch.progressed_at);
            let is_copying =
                obstacle.is_none() && current.bytes_left > 0 && now.since(watch.copied_at) < idle_timeout;
            let reason = match obstacle {
                Some(reason) => (idle >= OBSTACLE_TIMEOUT).then_some(reason),
                None if idle < idle_timeout => None,
                None if is_copying => Some(outrun_reason(current.bytes_left)),
                None => Some(idle_reason(name, placement, current.bytes_left)),
            };
            if let Some(reason) = reason {
                let view = stall_view(name, target, idle, reason);
                self.stalls.insert(name.clone(), Stall { view, is_copying });
            }
            self.watched.insert(name.clone(), watch);
        }
    }

    /// Returns the number of further moves that may start, so that stalled ones do not hold up the others.
    pub fn free_slots(&self, running: &[&PartitionKey], at_once: usize) -> usize {
        let stalls = running.iter().filter_map(|name| self.stalls.get(*name));
        let idle = stalls.clone().filter(|stall| !stall.is_copying).count();
        // Each further move takes a part of the throttle from those that do not catch up.
        let at_least = usize::from(stalls.count() == running.len());
        at_once.saturating_sub(running.len() - idle).max(at_least)
    }

    fn rejection(&self, name: &PartitionKey) -> Option<(String, String)> {
        let reason = self.rejections.get(name)?;
        Some((
            format!("the controller rejects it: {reason}"),
            "remove that cause; the command keeps trying while other partitions move".to_owned(),
        ))
    }
}

impl Watch {
    fn update(&mut self, current: &Self, idle_timeout: Duration) {
        if current.bytes_copied != self.bytes_copied {
            self.bytes_copied = current.bytes_copied;
            self.copied_at = current.copied_at;
        }
        if current.measured_at.since(self.measured_at) >= idle_timeout {
            self.bytes_left = current.bytes_left;
            self.measured_at = current.measured_at;
        }
    }

    fn has_progressed(&self, current: &Self) -> bool {
        current.target != self.target
            || current.has_obstacle != self.has_obstacle
            || (!current.has_obstacle && current.bytes_left < self.bytes_left)
    }
}

fn new_replicas(placement: &Placement, target: &[i32]) -> Vec<i32> {
    let existing = placement.original_replicas();
    target
        .iter()
        .copied()
        .filter(|id| !existing.contains(id))
        .collect()
}

/// Adds the time in which every reassignment gets a turn at the lowest rate.
fn idle_timeout(state: &ClusterState, throttle: u64) -> Duration {
    let configured = [LEADER.rate, FOLLOWER.rate].into_iter();
    let rates = configured.filter_map(|key| state.overrides.get(key)?.parse::<u64>().ok());
    let rate = rates.min().unwrap_or(throttle).max(1);
    IDLE_TIMEOUT + Duration::from_secs(state.reassigning().count() as u64 * TURN_BYTES / rate)
}

fn outrun_reason(bytes_left: u64) -> (String, String) {
    (
        format!(
            "it is written at least as fast as it is copied, with {} left",
            format_bytes(bytes_left)
        ),
        "run the command again with a higher --throttle or a lower --at-once".to_owned(),
    )
}

fn idle_reason((topic, index): &PartitionKey, placement: &Placement, bytes_left: u64) -> (String, String) {
    let mut lagging = placement.target.clone();
    lagging.retain(|id| !placement.isr.contains(id));
    let explain = format!("`millrace explain partition {topic}-{index}`");
    if bytes_left > 0 {
        return (
            format!(
                "no bytes are being copied, and {} are left",
                format_bytes(bytes_left)
            ),
            format!(
                "check the logs and disks of brokers {}, their connection to the leader, and their own throttle rates; \
                 {explain} may show more",
                format_ids(&placement.adding_replicas)
            ),
        );
    }
    let cause = if lagging.is_empty() {
        "its replicas are in the ISR, but the controller has not completed it".to_owned()
    } else {
        format!(
            "nothing is left to copy, but the ISR lacks brokers {}",
            format_ids(&lagging)
        )
    };
    (cause, format!("run {explain}"))
}

fn stall_view(
    (topic, index): &PartitionKey,
    target: &[i32],
    idle: Duration,
    (cause, next): (String, String),
) -> StallView {
    StallView {
        work: format!("the move of {topic}-{index} to {}", format_ids(target)),
        topic: Some(topic.clone()),
        partition: Some(*index),
        brokers: target.to_vec(),
        duration_ms: idle.as_millis().try_into().unwrap_or(u64::MAX),
        cause,
        next,
    }
}
