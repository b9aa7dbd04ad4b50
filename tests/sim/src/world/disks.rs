//! Disks that refuse what they are given: a sync fails once, a disk has room for a little more and then for nothing, the
//! device of one log directory is gone while the others work.
//!
//! A broker may end because of each, which to a controller is a kill: whoever is struck is `shaky` until then.

use std::path::Path;
use std::time::Duration;

use host::{Disk, SimDisk, SyncFault};
use ids::BrokerId;

use crate::broker::Broker;
use crate::chance::Chance;
use crate::fact::Fact;
use crate::message::NodeId;
use crate::node::Input;
use crate::plan::{Fault, FaultKind};

use super::{Happening, World};

/// So much more fits onto a disk before it is full, at most.
const ROOM_BYTES_MAX: u64 = 6_000;
/// After so long a broker that has ended runs again.
const STARTED_AGAIN_MS: u64 = 3_200;

impl World {
    /// The disk of a broker's log directory that a fault strikes.
    pub(super) fn disk_of(&self, broker: i32, fault: Fault) -> SimDisk {
        let disks = &self.disks[&broker];
        disks[usize::try_from((fault.dice >> 32) % disks.len() as u64).expect("few")].clone()
    }

    /// What the disk refuses is told once, when somebody syncs, and counts as clean from then on. What that has left behind
    /// shows when the broker was started again, has stopped in order, and then loses its power.
    pub(super) fn fail_sync(&mut self, broker: i32, fault: Fault) -> Option<String> {
        if !self.may_kill(broker) {
            return None;
        }
        self.shaky.insert(broker);
        self.judge(&Fact::DiskFailed {
            broker: BrokerId(broker),
        });
        let (disk, mut chance) = (self.disk_of(broker, fault), Chance::of(fault.dice, "failed-sync"));
        let mut at = self.now;
        for later in [50, STARTED_AGAIN_MS] {
            at += Duration::from_millis(later + chance.below(500));
            self.agenda.put(at, Happening::Stop(broker));
        }
        self.power_cuts.insert(broker, fault.dice);
        let what = match chance.below(3) {
            0 => {
                disk.fail_writeback();
                "refuses what the kernel writes out by itself"
            }
            1 => {
                disk.fail_next_sync(SyncFault::Fails);
                "fails the next sync"
            }
            _ => {
                disk.fail_next_sync_for(".log", SyncFault::Fails);
                "fails the next sync of a log"
            }
        };
        Some(format!("a disk of broker {broker} {what}"))
    }

    /// A broker has stopped in order, and now its machine has no power: nothing that it had may be lost.
    pub(super) fn cut_power_of_stopped(&mut self, broker: i32) {
        // A process that was killed and whose successor stopped before it had recovered the logs has left no mark.
        let mark = Path::new("/data/.kafka_cleanshutdown");
        let is_clean = |disk: &SimDisk| disk.exists(mark).unwrap_or(false);
        if !self.disks[&broker].iter().all(is_clean) {
            return;
        }
        if let Some(dice) = self.power_cuts.remove(&broker) {
            self.lose_unsynced(broker, dice);
            self.tell(format!("broker {broker} has no power for a while"));
        }
    }

    pub(super) fn lose_unsynced(&mut self, broker: i32, dice: u64) {
        self.shaky.remove(&broker);
        for (dice, disk) in (dice..).zip(&self.disks[&broker]) {
            disk.crash(dice);
        }
    }

    /// A disk has room for a little more, or for no further name. In half of the cases an operator deletes a topic, and the
    /// brokers must get along with what that gives back.
    pub(super) fn cramp(&mut self, broker: i32, fault: Fault) -> Option<String> {
        if !self.may_kill(broker) {
            return None;
        }
        self.shaky.insert(broker);
        let (disk, mut chance) = (
            self.disk_of(broker, fault),
            Chance::of(fault.dice, "cramped-disk"),
        );
        let room = chance.below(ROOM_BYTES_MAX);
        disk.set_capacity(Some(disk.used_bytes() + room));
        disk.set_inodes_exhausted(chance.per_mille(400));
        let deletes = chance.per_mille(500);
        if deletes {
            self.agenda
                .put(self.now + fault.lasts / 3, Happening::MakeRoom(fault));
        }
        Some(format!("a disk of broker {broker} has room for {room} bytes"))
    }

    pub(super) fn make_room(&mut self, fault: Fault) {
        if !self.healed
            && let Some(what) = self.delete_topic(fault)
        {
            self.tell(format!("{what}, to make room"));
        }
    }

    /// The device of a log directory is gone: nothing is lost, and nothing can be done there.
    pub(super) fn break_disk(&mut self, broker: i32, fault: Fault) -> Option<String> {
        if !self.may_kill(broker) {
            return None;
        }
        self.shaky.insert(broker);
        self.judge(&Fact::DiskFailed {
            broker: BrokerId(broker),
        });
        self.disk_of(broker, fault).set_broken(true);
        Some(format!("a disk of broker {broker} does not answer"))
    }

    /// The disk works again, or has room.
    pub(super) fn mend_disk(&mut self, broker: i32, fault: Fault) {
        let disk = self.disk_of(broker, fault);
        match fault.kind {
            FaultKind::BrokenDisk => disk.set_broken(false),
            _ => {
                disk.set_capacity(None);
                disk.set_inodes_exhausted(false);
            }
        }
        self.shaky.remove(&broker);
        self.restart_with_directories();
    }

    pub(super) fn mend_disks(&mut self) {
        self.power_cuts.clear();
        for disk in self.disks.values().flatten() {
            disk.set_capacity(None);
            disk.set_inodes_exhausted(false);
            disk.set_broken(false);
        }
        self.restart_with_directories();
    }

    /// An operator starts brokers again that have given a directory up: that is what they ask for.
    pub(super) fn restart_with_directories(&mut self) {
        let mut asked = Vec::new();
        for (id, slot) in &self.brokers {
            let has_failed = slot.process.as_ref().is_some_and(Broker::has_failed_directory);
            if has_failed && self.restarted.insert(*id, slot.boot) != Some(slot.boot) {
                asked.push(*id);
            }
        }
        for id in asked {
            self.tell(format!("broker {id} is to be started again for its directories"));
            self.stopping.insert(id);
            self.give_current(NodeId::Broker(id), Input::Stop);
        }
    }
}
