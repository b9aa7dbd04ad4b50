//! A move gets stuck, and its new replica takes the place of the original followers in the ISR. An operator cancels the
//! move, and the leader then loses power.

use std::time::Duration;

use controller_core::command::{AlterPartitionReassignments, Command, Reassignment};
use ids::{BrokerId, PartitionId};

use super::steps::StuckMoveStep as Step;
use super::{World, WorldEvent};
use crate::message::NodeId;
use crate::plan::Fault;
use crate::rng::Rng;

/// The time for the new replica to join the ISR, and for a cancellation to reach the brokers.
const STEP_DELAY: Duration = Duration::from_millis(400);

impl World {
    pub(super) fn start_stuck_move(&mut self, fault: Fault) -> Option<String> {
        let mut rng = Rng::new(fault.entropy, "cancel-stuck-move");
        let image = self.latest_image.clone();
        let is_healthy = |id: &PartitionId| {
            let state = image.partition(*id);
            state.is_some_and(|state| state.isr.len() == 3 && state.replicas.len() == 3)
        };
        let healthy: Vec<PartitionId> = self.live_partitions().into_iter().filter(is_healthy).collect();
        let id = (!healthy.is_empty()).then(|| *rng.pick(&healthy))?;
        let state = image.partition(id)?;
        let leader = state.leader?;
        let mut followers = state.replicas.iter().copied().filter(|other| *other != leader);
        let [first, second] = [followers.next()?, followers.next()?];
        let mut brokers = self.brokers.keys().copied().map(BrokerId);
        let new = brokers.find(|other| !state.replicas.contains(other))?;
        let until_cancelled = self.plan.session_timeout.min(Duration::from_secs(3)) + 3 * STEP_DELAY;
        let downtime = until_cancelled + fault.duration;
        if !self.kill(NodeId::Broker(first.0), downtime) {
            return None;
        }
        // A move to fewer replicas waits for all of them.
        self.request_reassignment(id, Some(vec![new, first]));
        let kill = WorldEvent::StuckMove(Step::Kill(second.0, downtime));
        self.queue.schedule(self.now + STEP_DELAY, kill);
        let cancel = WorldEvent::StuckMove(Step::Cancel(id, fault));
        self.queue.schedule(self.now + until_cancelled, cancel);
        Some(format!(
            "{id} moves to brokers {new} and {first}, and the latter is killed"
        ))
    }

    pub(super) fn step_stuck_move(&mut self, step: Step) {
        match step {
            _ if self.healed => {}
            Step::Kill(broker, downtime) => self.kill_again(broker, downtime),
            Step::Cancel(id, fault) => {
                self.request_reassignment(id, None);
                self.log_trace(format!("the move of {id} is cancelled"));
                if let Some(leader) = self.latest_image.partition(id).and_then(|state| state.leader) {
                    let lose_power = WorldEvent::StuckMove(Step::LosePower(leader.0, fault));
                    self.queue.schedule(self.now + STEP_DELAY, lose_power);
                }
            }
            Step::LosePower(broker, fault) => {
                if let Some(description) = self.lose_power(broker, fault) {
                    self.log_trace(description);
                }
            }
        }
    }

    fn request_reassignment(&mut self, id: PartitionId, target: Option<Vec<BrokerId>>) {
        let Some((active, topic)) = self.active().zip(self.latest_image.topics.get(&id.topic)) else {
            return;
        };
        let reassignment = Reassignment {
            topic: topic.name.clone(),
            partition: id.index.0,
            target,
        };
        let command = Command::AlterPartitionReassignments(AlterPartitionReassignments {
            partitions: vec![reassignment],
            keep_replication_factor: false,
            timeout_ms: 5000,
        });
        self.send_command(active, command);
    }
}
