//! Trouble that costs no host, and the judge of it: nobody who serves may be given up.

use controller_core::liveness::{ExpiredSession, FenceCause};

use super::{Happening, World};
use crate::marks::Mark;
use crate::message::NodeId;
use crate::plan::Fault;

impl World {
    /// The links between two hosts, one way each. A host carries a broker, and the controller of the same place if there is one.
    pub(super) fn links_between_hosts(&self, dice: u64) -> Vec<(NodeId, NodeId)> {
        let hosts = self.brokers.len();
        let on = |place: usize| -> Vec<NodeId> {
            let broker = self.brokers.keys().nth(place).map(|id| NodeId::Broker(*id));
            let controller = self
                .controllers
                .keys()
                .nth(place)
                .map(|id| NodeId::Controller(*id));
            broker.into_iter().chain(controller).collect()
        };
        let [one, step] = [8, 24].map(|shift| usize::from((dice >> shift).to_le_bytes()[0]));
        if hosts < 2 {
            return Vec::new();
        }
        let (here, there) = (on(one % hosts), on((one + 1 + step % (hosts - 1)) % hosts));
        let pairs = here
            .iter()
            .flat_map(|one| there.iter().map(move |other| (*one, *other)));
        pairs
            .flat_map(|(one, other)| [(one, other), (other, one)])
            .collect()
    }

    /// The driver of the active controller gets to nothing, while its member of the quorum goes on leading.
    pub(super) fn keep_controller_busy(&mut self, fault: Fault) -> Option<String> {
        let active = self.active()?;
        let slot = self.controllers.get_mut(&active)?;
        slot.busy_until = self.now + fault.lasts;
        slot.paused_until = slot.paused_until.max(slot.busy_until);
        Some(format!("controller {active} is busy for {:?}", fault.lasts))
    }

    /// Half of the brokers at once, killed or in order.
    pub(super) fn restart_half(&mut self, fault: Fault) -> Option<String> {
        let all = self.brokers.keys().copied().cycle();
        let half: Vec<i32> = all
            .skip(usize::from(fault.dice.to_le_bytes()[1]))
            .take(self.brokers.len() / 2)
            .collect();
        let is_killed = fault.dice.is_multiple_of(2);
        for id in &half {
            match is_killed {
                true => drop(self.kill(NodeId::Broker(*id), fault.lasts)),
                false => self.agenda.put(self.now, Happening::Stop(*id)),
            }
        }
        let how = if is_killed { "killed" } else { "stopped" };
        (!half.is_empty()).then(|| format!("brokers {half:?} are {how}"))
    }

    pub(super) fn notice_given_up(&mut self, lapse: &ExpiredSession) {
        match lapse.cause {
            FenceCause::ClosedPort => self.marks.reached(Mark::GivenUpForClosedPort),
            FenceCause::Silence => self.marks.reached(Mark::GivenUpForSilence),
            FenceCause::SessionLapsed | FenceCause::StreamBroken | FenceCause::TookLeave => {}
        }
        let id = lapse.broker.0;
        let process = self.brokers.get(&id).and_then(|slot| slot.process.as_ref());
        if !self.plan.is_trouble || process.is_none_or(|it| it.epoch() != Some(lapse.epoch)) {
            return;
        }
        // The session timeout stays the upper bound, also for one that only the controller cannot hear.
        let is_cut = |fault: &Fault| {
            let is_recent =
                fault.at < self.now && self.now < fault.at + fault.lasts + self.plan.session_timeout;
            let of_session = |link: &(NodeId, NodeId)| matches!(link, (NodeId::Broker(it), NodeId::Controller(_)) if *it == id);
            is_recent && self.links_of(*fault).iter().any(of_session)
        };
        match lapse.cause == FenceCause::SessionLapsed && self.plan.faults.iter().any(is_cut) {
            true => self.marks.reached(Mark::CutOffUntilTimeout),
            false => self.broken(
                "no broker that serves is given up",
                format!("broker {id}: {}", lapse.evidence()),
            ),
        }
    }
}
