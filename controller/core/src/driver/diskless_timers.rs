//! Decides when diskless leaders are balanced, and when their handovers have taken too long.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{BrokerId, MetadataOffset, Moment, PartitionId, Term};
use metadata::balancer::Goal;
use metadata::image::Image;
use metadata::wal::HandoverStage;
use planner::diskless::{plan, ready_brokers};

use crate::settings::Settings;

/// A handover usually takes one or two seconds, but more than ten on machines without spare CPU. The drains of released
/// CLIs fail after 20 seconds.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(18);
/// The time that is left at most once the old leader stops writing, or begins a controlled shutdown.
const URGENT_HANDOVER_TIMEOUT: Duration = Duration::from_secs(10);
/// Each attempt costs the old leaders a flush, and they may be overloaded already.
const BALANCE_RETRY_DELAY: Duration = Duration::from_secs(30);
/// A broker that never gets ready must not cause flushes for ever, and a much later attempt would undo reassignments.
const BALANCE_RETRY_PERIOD: Duration = Duration::from_mins(5);

/// The active controller's timers for diskless partitions.
#[derive(Debug, Default)]
pub(super) struct DisklessTimers {
    /// The image in which the leaders were last placed.
    pub placed_in: (Term, MetadataOffset),
    /// The brokers that were ready for diskless partitions in that image.
    ready: Vec<BrokerId>,
    pub balance_at: Option<Moment>,
    /// The end of the attempts to balance after the last join.
    retries_until: Option<Moment>,
    /// The deadline of each running handover.
    handovers: BTreeMap<PartitionId, Moment>,
}

impl DisklessTimers {
    /// Brokers that join one after the other get their shares in one step, so that no partition moves twice.
    pub fn observe(&mut self, image: &Image, settings: &Settings, now: Moment) {
        let ready = ready_brokers(image);
        let is_new_term = self.placed_in.0 != image.last_term;
        // To a new active controller, every broker seems to have joined. Even counts would undo the balancer's even traffic.
        let keeps_placement = is_new_term
            && config::balancer_settings(image, &settings.node)
                .mode
                .acts_on(Goal::Traffic);
        let has_joined = !keeps_placement && ready.iter().any(|id| !self.ready.contains(id));
        if has_joined && (self.balance_at.is_some() || !plan(image, true).is_empty()) {
            self.balance_at = Some(now.after(settings.diskless_balance_delay));
            self.retries_until = Some(now.after(BALANCE_RETRY_PERIOD));
        }
        self.ready = ready;
        if is_new_term {
            self.handovers.clear();
        }
        self.handovers
            .retain(|id, _| image.wal.running_handover(*id).is_some());
        for id in image.wal.handovers.keys() {
            if image.wal.running_handover(*id).is_some() {
                let latest = now.after(handover_timeout(image, *id));
                let deadline = self.handovers.entry(*id).or_insert(latest);
                *deadline = latest.min(*deadline);
            }
        }
    }

    /// Schedules another balancing. Otherwise a new broker whose handovers were too slow would stay without partitions.
    pub fn retry_balancing(&mut self, now: Moment) {
        if self.retries_until.is_some_and(|end| now < end) {
            self.balance_at.get_or_insert(now.after(BALANCE_RETRY_DELAY));
        }
    }

    /// Returns the handovers that have taken too long.
    pub fn take_overdue(&mut self, now: Moment) -> Vec<PartitionId> {
        let overdue = self.handovers.extract_if(.., |_, deadline| *deadline <= now);
        overdue.map(|(id, _)| id).collect()
    }
}

fn handover_timeout(image: &Image, id: PartitionId) -> Duration {
    let leader = image.partition(id).and_then(|state| state.leader);
    let is_shutting_down = leader
        .and_then(|leader| image.brokers.get(&leader))
        .is_some_and(|broker| broker.in_controlled_shutdown);
    let stage = image.wal.running_handover(id).map(|handover| handover.stage);
    if is_shutting_down || stage == Some(HandoverStage::Prepared) {
        URGENT_HANDOVER_TIMEOUT
    } else {
        HANDOVER_TIMEOUT
    }
}
