//! Runs the state machines of tiered storage after each input.

use std::sync::Arc;

use ids::{Moment, PartitionId};
use remote_log::{ClusterName, CollectorContext, CollectorStep, LeaderTask, RemoteSettings};

use super::state::{RunningTask, Waiter};
use crate::broker::{Broker, CLUSTER};
use crate::node::{Output, SimTime};
use crate::store::StoreCall;

impl Broker {
    pub(in crate::broker) fn drive_tiering(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let Some(plan) = self.config.tiering else { return };
        let now = self.now(at);
        if self.tiering.image.next_offset != self.applied.next_offset {
            self.update_tiering_tasks(plan.settings, now);
        }
        self.end_backoffs(at, out);
        if self
            .tiering
            .collector_wakes_at
            .take_if(|due| *due <= now)
            .is_some()
        {
            self.step_collector(now);
        }
        let due = self
            .tiering
            .leaders
            .iter()
            .filter(|(_, it)| it.wakes_at.is_some_and(|due| due <= now));
        for partition in due.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.step_leader_task(at, partition, out);
        }
        self.continue_remote_restarts(at);
        self.drive_wal(at, out);
        self.send_store_requests(now, out);
        self.send_remote_commit(at, out);
        self.report_log_starts(out);
    }

    fn update_tiering_tasks(&mut self, settings: RemoteSettings, now: Moment) {
        let (image, tiering) = (&self.applied, &mut self.tiering);
        let before = std::mem::replace(&mut tiering.image, Arc::clone(image));
        if before.is_empty() || tiering.collector_wakes_at.is_some() {
            tiering.collector_wakes_at = Some(now);
        }
        let led_epoch = |id: PartitionId| {
            let state = image
                .partition(id)
                .filter(|state| state.leader == Some(self.config.me))?;
            LeaderTask::is_needed(image, id).then_some(state.leader_epoch)
        };
        tiering
            .leaders
            .retain(|id, running| led_epoch(*id) == Some(running.epoch));
        for id in self.partitions.keys().chain(self.unopened.keys()) {
            if let Some(epoch) = led_epoch(*id) {
                tiering.leaders.entry(*id).or_insert_with(|| RunningTask {
                    epoch,
                    task: LeaderTask::new(epoch, settings, now),
                    scratch: None,
                    wakes_at: Some(now),
                });
            }
        }
        image
            .remote
            .changed_since(&before.remote)
            .for_each(|id| tiering.wake_leader(id, now));
    }

    fn step_collector(&mut self, now: Moment) {
        let cluster = &ClusterName {
            cluster_id: CLUSTER.to_owned(),
            founding_id: String::new(),
        };
        let context = CollectorContext {
            image: &self.applied,
            cluster,
            now,
            random: self.rng.next_u128(),
        };
        let tiering = &mut self.tiering;
        match tiering.collector.next_step(&context) {
            CollectorStep::Wait(until) => tiering.collector_wakes_at = Some(until),
            CollectorStep::Store(request) => tiering.enqueue(StoreCall::Request(request), Waiter::Collector),
            CollectorStep::CopyMetadata { key, image } => {
                tiering.enqueue(StoreCall::CopyMetadata { key, image }, Waiter::Collector)
            }
            CollectorStep::Commit(change) => tiering.commits.push(change, Waiter::Collector),
        }
    }
}
