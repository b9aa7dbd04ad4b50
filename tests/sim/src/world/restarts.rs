//! Rolling restarts. With restart leases, several operators act at once and rely on the controller to order them.

use std::time::Duration;

use controller_core::command::{AcquireRestartLease, Command, VoterHealth};
use ids::BrokerId;
use metadata::restart::ClusterNode;

use super::{World, WorldEvent};
use crate::plan::Fault;
use crate::rng::Rng;

const RESTART_INTERVAL: Duration = Duration::from_secs(3);

impl World {
    pub(super) fn rolling_restart(&mut self, fault: Fault) -> String {
        let mut rng = Rng::new(fault.entropy, "roll");
        let brokers: Vec<i32> = self.brokers.keys().copied().collect();
        for (index, id) in (0..).zip(brokers) {
            let mut delay = RESTART_INTERVAL * index;
            if self.plan.leases {
                delay = rng.duration(Duration::ZERO, RESTART_INTERVAL);
                self.prepare_restart(BrokerId(id), &mut rng);
            }
            self.queue.schedule(self.now + delay, WorldEvent::Stop(id));
        }
        "a rolling restart of all brokers starts".to_owned()
    }

    /// Sometimes takes the broker's lease in advance, or changes its maintenance mode.
    fn prepare_restart(&mut self, broker: BrokerId, rng: &mut Rng) {
        let command = match rng.below(4) {
            0 => return,
            1 => Command::SetMaintenance {
                broker,
                is_on: !self.latest_image.restarts.maintenance.contains(&broker),
            },
            _ => Command::AcquireRestartLease(AcquireRestartLease {
                node: ClusterNode::Broker(broker),
                tool: Some("an operator".to_owned()),
                isr_margin: 0,
                quorum: VoterHealth::default(),
            }),
        };
        if let Some(active) = self.active() {
            self.send_command(active, command);
        }
    }
}
