//! Decides which goals the state of the cluster allows, and which brokers count as lost.

use std::collections::BTreeSet;

use ids::BrokerId;
use metadata::balancer::Goal;
use metadata::image::Image;
use metadata::restart::ClusterNode;

use super::input::RoundInput;
use super::memory::Memory;
use super::status::Wait;

/// The restrictions of one round.
#[derive(Debug)]
pub(super) struct Pauses {
    /// `None` if nothing may move.
    pub last_goal: Option<Goal>,
    pub reasons: Vec<Wait>,
    /// The brokers whose replicas must be replaced.
    pub lost: BTreeSet<BrokerId>,
}

impl Pauses {
    pub(super) fn find(input: &RoundInput, memory: &mut Memory) -> Self {
        let mut pauses = Self {
            last_goal: Some(Goal::Storage),
            reasons: Vec::new(),
            lost: BTreeSet::new(),
        };
        let missing = missing_brokers(input);
        if let Some(reason) = outage(input, &missing) {
            memory.outage_at = Some(input.now);
            pauses.add(None, &reason);
            return pauses;
        }
        for broker in missing {
            pauses.check_missing_broker(input, memory, broker);
        }
        pauses.check_operators(input, memory);
        pauses.check_reports(input, memory);
        pauses
    }

    fn add(&mut self, last_goal: Option<Goal>, reason: &str) -> &mut Wait {
        let effect = match last_goal {
            None => "nothing is planned",
            Some(Goal::Repair) => "only repairs are planned",
            Some(_) => "only repairs, rack spread and disk usage are planned",
        };
        self.last_goal = self.last_goal.min(last_goal);
        self.reasons
            .push(Wait::new(format!("{effect}, because {reason}")));
        self.reasons.last_mut().expect("a reason was just added")
    }

    fn check_missing_broker(&mut self, input: &RoundInput, memory: &Memory, broker: BrokerId) {
        let image = &input.image;
        // After a wide outage, the last broker to return gets the whole delay too.
        let down_for = input.down_for(broker);
        let waited = memory
            .outage_at
            .map_or(down_for, |at| down_for.min(input.now.since(at)));
        let left = input.settings.repair_delay.saturating_sub(waited);
        let mut countdown = None;
        let detail = if image.is_draining(broker) {
            "; its replicas are left to `millrace broker drain`".to_owned()
        } else if image.restarts.maintenance.contains(&broker) {
            "; it is not replaced while it is in maintenance mode".to_owned()
        } else if image.restarts.leases.contains_key(&ClusterNode::Broker(broker)) {
            "; it is not replaced until its restart lease expires (restart.lease.timeout.ms)".to_owned()
        } else if !left.is_zero() {
            countdown = Some((input.now.after(left), " (balancer.repair.delay.ms)"));
            "; it counts as lost in about".to_owned()
        } else {
            self.lost.insert(broker);
            " and still has replicas".to_owned()
        };
        let wait = self.add(Some(Goal::DiskUsage), &format!("broker {broker} is down{detail}"));
        wait.countdown = countdown;
    }

    fn check_operators(&mut self, input: &RoundInput, memory: &Memory) {
        let image = &input.image;
        // A rolling restart holds no lease between two nodes.
        if input
            .restarting_at
            .is_some_and(|at| input.now.since(at) < 2 * input.settings.interval)
        {
            self.add(
                Some(Goal::Repair),
                "a graceful restart is in progress or has just ended",
            );
        }
        // The goals that protect data continue, because the broker may be waiting for their moves.
        if let Some(broker) = input.lease_waiter {
            self.add(
                Some(Goal::DiskUsage),
                &format!("broker {broker} waits for its restart lease"),
            );
        }
        if let Some(broker) = image.brokers.keys().find(|id| image.is_draining(**id)) {
            self.add(Some(Goal::Repair), &format!("broker {broker} is being drained"));
        } else if image.partitions().any(|(id, state)| {
            state.is_reassigning() && !image.balancer_moves.contains_key(&id) && !memory.stalled.contains(&id)
        }) {
            self.add(Some(Goal::Repair), "an operator's reassignment is in progress");
        }
        if let Some(broker) = image.restarts.maintenance.iter().find(|id| !input.is_down(**id)) {
            self.add(
                Some(Goal::DiskUsage),
                &format!("broker {broker} is in maintenance mode"),
            );
        }
    }

    /// A new active controller waits a short time for the disk usage. After that, a repair does without it.
    fn check_reports(&mut self, input: &RoundInput, memory: &Memory) {
        let is_recent = |at| input.now.since(at) <= input.report_age_max();
        let is_reporting = |id: &BrokerId| {
            input.dependable.contains(id)
                && input
                    .reports
                    .get(id)
                    .is_some_and(|received| is_recent(received.at))
        };
        let mut brokers = input.image.brokers.keys();
        if let Some(broker) = brokers.find(|id| !input.is_down(**id) && !is_reporting(id)) {
            let last_goal = if memory.first_round_at.is_some_and(is_recent) {
                None
            } else {
                Some(Goal::Repair)
            };
            self.add(
                last_goal,
                &format!("broker {broker} has not reported its load recently"),
            );
        }
    }
}

/// Returns the brokers that are down and have replicas. Diskless partitions find other leaders by themselves.
fn missing_brokers(input: &RoundInput) -> BTreeSet<BrokerId> {
    let lookup = input.image.lookup();
    let has_classic_replica = |broker: &BrokerId| {
        lookup
            .assigned_to(*broker)
            .any(|id| !input.image.is_diskless(id.topic))
    };
    let mut brokers = BTreeSet::new();
    for (_, state) in input.image.partitions() {
        // A broker in an ISR with a leader is not fenced.
        if state.leader.is_none() || state.isr.len() < state.replicas.len() {
            brokers.extend(state.replicas.iter().copied());
        }
    }
    brokers.retain(|broker| input.is_down(*broker) && has_classic_replica(broker));
    brokers
}

/// Returns the reason if so much is missing that it will probably return, and copying it could fill the other disks.
fn outage(input: &RoundInput, missing: &BTreeSet<BrokerId>) -> Option<String> {
    let image = &input.image;
    if is_recovering(image) {
        return Some("the cluster is recovering from a metadata rollback; see `millrace explain`".to_owned());
    }
    let serving = || {
        image
            .brokers
            .values()
            .filter(|broker| !broker.fenced && !broker.is_ephemeral)
    };
    let total = serving().count() + missing.len();
    if input.settings.missing_percent_max * (total as u64) < 100 * missing.len() as u64 {
        return Some(format!(
            "{} of {total} brokers are down, which exceeds balancer.max.missing.brokers.percent; start them, or drain those that are lost",
            missing.len()
        ));
    }
    let racks: Vec<&String> = missing
        .iter()
        .filter_map(|id| image.brokers.get(id)?.rack.as_ref())
        .collect();
    // The loss of a rack's only broker is the loss of one broker.
    let is_gone = |rack: &&String| {
        racks.iter().filter(|other| *other == rack).count() > 1
            && serving().all(|broker| broker.rack.as_ref() != Some(*rack))
    };
    let rack = racks.iter().copied().find(is_gone)?;
    Some(format!(
        "all brokers of rack {rack:?} are down; start them, or drain those that are lost"
    ))
}

fn is_recovering(image: &Image) -> bool {
    !image.rollback.deferred.is_empty() || image.rollback.last.is_some_and(|rollback| !rollback.is_accepted)
}
