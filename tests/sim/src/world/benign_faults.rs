//! Faults that lose no host, and the check that they fence no serving broker.

use controller_core::liveness::{ExpiredSession, FenceCause};

use super::{World, WorldEvent};
use crate::coverage::Mark;
use crate::message::NodeId;
use crate::plan::Fault;

impl World {
    /// Returns the directed links between two hosts. A host runs a broker and, if there is one, the controller with the
    /// same index.
    pub(super) fn links_between_hosts(&self, entropy: u64) -> Vec<(NodeId, NodeId)> {
        let hosts = self.brokers.len();
        let on = |index: usize| -> Vec<NodeId> {
            let broker = self.brokers.keys().nth(index).map(|id| NodeId::Broker(*id));
            let controller = self
                .controllers
                .keys()
                .nth(index)
                .map(|id| NodeId::Controller(*id));
            broker.into_iter().chain(controller).collect()
        };
        let [one, step] = [8, 24].map(|shift| usize::from((entropy >> shift).to_le_bytes()[0]));
        if hosts < 2 {
            return Vec::new();
        }
        let first_host = on(one % hosts);
        let second_host = on((one + 1 + step % (hosts - 1)) % hosts);
        let pairs = first_host
            .iter()
            .flat_map(|one| second_host.iter().map(move |other| (*one, *other)));
        pairs
            .flat_map(|(one, other)| [(one, other), (other, one)])
            .collect()
    }

    /// Stalls the active controller's driver while its quorum member keeps leading.
    pub(super) fn keep_controller_busy(&mut self, fault: Fault) -> Option<String> {
        let active = self.active()?;
        let slot = self.controllers.get_mut(&active)?;
        slot.busy_until = self.now + fault.duration;
        slot.paused_until = slot.paused_until.max(slot.busy_until);
        Some(format!("controller {active} is busy for {:?}", fault.duration))
    }

    /// Restarts half of the brokers at once, by kill or graceful shutdown.
    pub(super) fn restart_half(&mut self, fault: Fault) -> Option<String> {
        let all = self.brokers.keys().copied().cycle();
        let half: Vec<i32> = all
            .skip(usize::from(fault.entropy.to_le_bytes()[1]))
            .take(self.brokers.len() / 2)
            .collect();
        let is_killed = fault.entropy.is_multiple_of(2);
        for id in &half {
            if is_killed {
                self.kill(NodeId::Broker(*id), fault.duration);
            } else {
                self.queue.schedule(self.now, WorldEvent::Stop(*id));
            }
        }
        let verb = if is_killed { "killed" } else { "stopped" };
        (!half.is_empty()).then(|| format!("brokers {half:?} are {verb}"))
    }

    pub(super) fn track_fenced(&mut self, expired: &ExpiredSession) {
        match expired.cause {
            FenceCause::ClosedPort => self.coverage.hit(Mark::FencedForClosedPort),
            FenceCause::Silence => self.coverage.hit(Mark::FencedAsUnresponsive),
            FenceCause::SessionLapsed | FenceCause::StreamBroken | FenceCause::TookLeave => {}
        }
        let id = expired.broker.0;
        let process = self.brokers.get(&id).and_then(|slot| slot.process.as_ref());
        if !self.plan.has_benign_faults
            || process.is_none_or(|process| process.epoch() != Some(expired.epoch))
        {
            return;
        }
        // The session timeout still applies to a broker that is partitioned only from the controller.
        let is_partitioned = |fault: &Fault| {
            let is_recent =
                fault.at < self.now && self.now < fault.at + fault.duration + self.plan.session_timeout;
            let is_session_link = |link: &(NodeId, NodeId)| matches!(link, (NodeId::Broker(broker), NodeId::Controller(_)) if *broker == id);
            is_recent && self.affected_links(*fault).iter().any(is_session_link)
        };
        if expired.cause == FenceCause::SessionLapsed && self.plan.faults.iter().any(is_partitioned) {
            self.coverage.hit(Mark::IsolatedUntilTimeout);
        } else {
            self.record_violation(
                "no serving broker is fenced",
                format!("broker {id}: {}", expired.evidence()),
            );
        }
    }
}
