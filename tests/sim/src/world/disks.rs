//! Disk faults: a sync fails once, a disk fills up, or the device of one log directory fails while the others work.
//!
//! Each can make a broker exit, which a controller sees as a kill, so the broker is in `may_exit` while the fault
//! lasts.

use std::path::Path;
use std::time::Duration;

use host::{Disk, SimDisk, SyncFault};
use ids::BrokerId;

use crate::broker::Broker;
use crate::message::NodeId;
use crate::node::Input;
use crate::observation::Observation;
use crate::plan::{Fault, FaultKind};
use crate::rng::Rng;
use crate::timeline::Fact;

use super::{World, WorldEvent};

/// Maximum free space on a nearly full disk.
const FREE_BYTES_MAX: u64 = 6_000;
/// Time within which an exited broker runs again.
const RESTART_DELAY_MS: u64 = 3_200;

impl World {
    /// Returns the disk that a fault targets.
    pub(super) fn pick_disk(&self, broker: i32, fault: Fault) -> SimDisk {
        let disks = &self.disks[&broker];
        disks[usize::try_from((fault.entropy >> 32) % disks.len() as u64).expect("few")].clone()
    }

    /// Fails a write. The error is reported once, at a sync, and the pages then count as clean. Any damage shows after
    /// the broker restarts, shuts down gracefully, and loses power.
    pub(super) fn fail_sync(&mut self, broker: i32, fault: Fault) -> Option<String> {
        if !self.may_kill(broker) {
            return None;
        }
        self.may_exit.insert((broker, None));
        self.observe(&Observation::DiskFailed {
            broker: BrokerId(broker),
        });
        let disk = self.pick_disk(broker, fault);
        let mut rng = Rng::new(fault.entropy, "failed-sync");
        let mut at = self.now;
        for delay_ms in [50, RESTART_DELAY_MS] {
            at += Duration::from_millis(delay_ms + rng.below(500));
            self.queue.schedule(at, WorldEvent::Stop(broker));
        }
        self.power_cuts.insert(broker, fault.entropy);
        let description = match rng.below(3) {
            0 => {
                disk.fail_writeback();
                "fails the kernel's writeback"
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
        Some(format!("a disk of broker {broker} {description}"))
    }

    /// Fails the next sync of a log for lack of space. The broker must write the data again by itself.
    pub(super) fn fail_sync_without_space(&mut self, broker: i32, fault: Fault) -> Option<String> {
        // Two such failures around a pause would look like a backing store that stays full, which is a failed disk.
        if !self.may_kill(broker) || self.now < self.brokers[&broker].paused_until {
            return None;
        }
        self.may_exit.insert((broker, None));
        self.pick_disk(broker, fault)
            .fail_next_sync_for(".log", SyncFault::NoSpace);
        Some(format!(
            "a disk of broker {broker} has no space for the next sync of a log"
        ))
    }

    /// Cuts the power of a broker after a graceful shutdown. No data may be lost.
    pub(super) fn cut_power_of_stopped(&mut self, broker: i32) {
        // There is no marker if a killed process's successor stopped before recovering the logs.
        let marker = Path::new("/data/.kafka_cleanshutdown");
        let is_clean = |disk: &SimDisk| disk.exists(marker).unwrap_or(false);
        if !self.disks[&broker].iter().all(is_clean) {
            return;
        }
        if let Some(entropy) = self.power_cuts.remove(&broker) {
            self.lose_unsynced(broker, entropy);
            self.log_trace(format!("broker {broker} loses power after its shutdown"));
        }
    }

    pub(super) fn lose_unsynced(&mut self, broker: i32, entropy: u64) {
        self.may_exit.remove(&(broker, None));
        self.note_broker(Fact::PowerLost, broker);
        for (entropy, disk) in (entropy..).zip(&self.disks[&broker]) {
            disk.crash(entropy);
        }
        // The swap of a repair may not have been durable.
        if !self.corrupted.contains(&broker) && self.segment_files[&broker].has_damage().unwrap_or(false) {
            self.on_damaged(broker);
        }
    }

    /// Leaves a disk with little free space, and sometimes no free inodes. Half of the time an operator deletes a
    /// topic, and the brokers must manage with the freed space.
    pub(super) fn limit_disk_space(&mut self, broker: i32, fault: Fault) -> Option<String> {
        if !self.may_kill(broker) {
            return None;
        }
        self.may_exit.insert((broker, Some(fault.entropy)));
        let disk = self.pick_disk(broker, fault);
        let mut rng = Rng::new(fault.entropy, "cramped-disk");
        let free_bytes = rng.below(FREE_BYTES_MAX);
        disk.set_capacity(Some(disk.used_bytes() + free_bytes));
        let lacks_inodes = rng.per_mille(400);
        disk.set_inodes_exhausted(lacks_inodes);
        if lacks_inodes {
            self.timeline.brokers_without_inodes.insert(broker);
        } else {
            self.timeline.brokers_without_inodes.remove(&broker);
        }
        let deletes = rng.per_mille(500);
        if deletes {
            self.queue
                .schedule(self.now + fault.duration / 3, WorldEvent::FreeSpace(fault));
        }
        Some(format!("a disk of broker {broker} has {free_bytes} bytes free"))
    }

    pub(super) fn free_space(&mut self, fault: Fault) {
        if !self.healed
            && let Some(description) = self.delete_topic(fault)
        {
            self.log_trace(format!("{description}, to free disk space"));
        }
    }

    /// Fails the device of a log directory. No data is lost, but every operation fails.
    pub(super) fn break_disk(&mut self, broker: i32, fault: Fault) -> Option<String> {
        if !self.may_kill(broker) {
            return None;
        }
        self.may_exit.insert((broker, Some(fault.entropy)));
        self.observe(&Observation::DiskFailed {
            broker: BrokerId(broker),
        });
        self.pick_disk(broker, fault).set_broken(true);
        Some(format!("a disk of broker {broker} fails"))
    }

    /// Repairs a failed disk or frees its space.
    pub(super) fn repair_disk(&mut self, broker: i32, fault: Fault) {
        let disk = self.pick_disk(broker, fault);
        match fault.kind {
            FaultKind::BrokenDisk => disk.set_broken(false),
            _ => {
                disk.set_capacity(None);
                disk.set_inodes_exhausted(false);
                self.timeline.brokers_without_inodes.remove(&broker);
            }
        }
        self.may_exit.remove(&(broker, Some(fault.entropy)));
        self.restart_for_failed_dirs();
    }

    pub(super) fn repair_disks(&mut self) {
        self.power_cuts.clear();
        self.timeline.brokers_without_inodes.clear();
        for disk in self.disks.values().flatten() {
            disk.set_capacity(None);
            disk.set_inodes_exhausted(false);
            disk.set_broken(false);
        }
        self.restart_for_failed_dirs();
    }

    /// Restarts brokers that have an offline log directory, as they ask an operator to do.
    pub(super) fn restart_for_failed_dirs(&mut self) {
        let mut to_restart = Vec::new();
        for (id, slot) in &self.brokers {
            let has_failed = slot.process.as_ref().is_some_and(Broker::has_failed_directory);
            // No restart repairs a damaged file. The broker replaces that log once it has registered.
            let has_damage = self.lost_data.contains_key(id)
                && slot.process.as_ref().is_some_and(Broker::has_never_registered);
            if has_failed && !has_damage && self.restarted.insert(*id, slot.boot) != Some(slot.boot) {
                to_restart.push(*id);
            }
        }
        for id in to_restart {
            self.log_trace(format!("broker {id} is restarted for its failed log directories"));
            self.stopping.insert(id);
            self.deliver_to_node(NodeId::Broker(id), Input::Stop);
        }
    }
}
