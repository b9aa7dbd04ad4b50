//! The quorum is recovered while a broker lacks records, and the only other broker that has them is down.
//!
//! One broker falls behind, perhaps while partitions are moved. A second is killed, and a third loses its power or its disk.
//! After the recovery, the third restarts gracefully. Its logs must still not count.

use std::time::Duration;

use super::steps::LossyRecoveryStep;
use super::{World, WorldEvent};
use crate::coverage::Mark;
use crate::message::NodeId;
use crate::plan::Fault;
use crate::rng::Rng;

/// Longer than the controller waits for further reports after a recovery.
const KILLED_FOR: Duration = Duration::from_secs(16);

impl World {
    pub(super) fn start_lossy_recovery(&mut self, fault: Fault) -> Option<String> {
        let mut rng = Rng::new(fault.entropy, "lossy recovery");
        let mut brokers: Vec<i32> = self.brokers.keys().copied().collect();
        brokers.sort_by_cached_key(|_| rng.next_u64());
        let [behind, killed, losing, ..] = brokers[..] else {
            return None;
        };
        if rng.per_mille(400) {
            self.reassign(fault.entropy, |_| true);
        }
        let fenced_at = self.now + self.plan.session_timeout.min(self.plan.lag_max) + Duration::from_secs(2);
        self.pause(NodeId::Broker(behind), fenced_at);
        let recovered_at = fenced_at + rng.duration(Duration::ZERO, Duration::from_secs(2));
        let mut lost_at = fenced_at;
        if rng.per_mille(300) {
            lost_at = recovered_at + Duration::from_millis(1);
        }
        let steps = [
            (fenced_at, LossyRecoveryStep::Kill(killed)),
            (lost_at, LossyRecoveryStep::LoseData(losing, fault)),
            (recovered_at, LossyRecoveryStep::RollBack(fault)),
            (
                recovered_at + rng.duration(Duration::from_secs(1), Duration::from_secs(3)),
                LossyRecoveryStep::Stop(losing),
            ),
            (
                recovered_at + rng.duration(Duration::from_secs(3), Duration::from_secs(5)),
                LossyRecoveryStep::Stop(losing),
            ),
        ];
        for (at, step) in steps {
            self.queue.schedule(at, WorldEvent::LossyRecovery(step));
        }
        Some(format!(
            "broker {behind} falls behind, before the quorum is recovered"
        ))
    }

    pub(super) fn continue_lossy_recovery(&mut self, step: LossyRecoveryStep) {
        if self.healed {
            return;
        }
        let description = match step {
            LossyRecoveryStep::Kill(broker) => {
                let is_killed = self.kill(NodeId::Broker(broker), KILLED_FOR);
                is_killed.then(|| format!("broker {broker} is killed"))
            }
            LossyRecoveryStep::LoseData(broker, fault) => self.lose_data_around_recovery(broker, fault),
            LossyRecoveryStep::RollBack(fault) if self.corrupted.is_empty() && self.lost_data.len() < 2 => {
                self.roll_back_despite_losses(fault)
            }
            LossyRecoveryStep::RollBack(_) => None,
            LossyRecoveryStep::Stop(broker) => self.stop(broker).then(|| format!("broker {broker} stops")),
        };
        if let Some(description) = description {
            self.log_trace(description);
        }
    }

    fn lose_data_around_recovery(&mut self, broker: i32, fault: Fault) -> Option<String> {
        let fault = Fault {
            duration: Duration::from_millis(100),
            ..fault
        };
        if self.unaccepted_rollback.is_none() && fault.entropy.is_multiple_of(2) {
            return self.lose_power(broker, fault);
        }
        let is_allowed = match self.unaccepted_rollback {
            None => self.may_lose_disk(broker),
            // Every election is deferred, so no replica is needed as the last complete one. The older metadata does not show
            // whether an earlier empty disk has been filled, and a broker with an empty disk cannot reveal a restored volume.
            // Nor can it report the epochs of an earlier recovery, which the clock passes only after more time than a run has.
            Some(_) => {
                let is_unreached = |mark| self.coverage.count(mark) == 0;
                self.lost_data.is_empty()
                    && self.min_isr > 1
                    && is_unreached(Mark::DiskWiped)
                    && is_unreached(Mark::VolumeRestored)
                    && self.coverage.count(Mark::QuorumRecovered) == 1
            }
        };
        if !is_allowed || !self.crash(NodeId::Broker(broker), fault.duration) {
            return None;
        }
        self.empty_disk(broker);
        Some(format!("broker {broker} gets an empty disk"))
    }
}
