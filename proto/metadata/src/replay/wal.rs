//! Replay of the records about write-ahead logs, and the closing of a WAL that other records imply.

use ids::{BrokerId, PartitionId};
use imbl::OrdSet;

use super::ReplayErrorKind;
use crate::image::{Image, Partition};
use crate::wal::WalChange;

impl Image {
    pub(super) fn replay_wal_changed(&mut self, change: &WalChange) -> Result<(), ReplayErrorKind> {
        match change {
            WalChange::Set(id, Some(wal)) => {
                self.wal.logs.insert(*id, wal.clone());
            }
            WalChange::Set(id, None) => {
                self.wal.logs.remove(id);
            }
            WalChange::Reported(broker, Some(report)) => {
                self.wal.reports.insert(*broker, *report);
            }
            WalChange::Reported(broker, None) => {
                self.wal.reports.remove(broker);
            }
            WalChange::PackCutoff(cutoff) => self.wal.pack_cutoff = *cutoff,
            WalChange::Released(released) => {
                if let Some((unknown, _)) = released.iter().find(|(id, _)| self.partition(*id).is_none()) {
                    return Err(ReplayErrorKind::UnknownPartition(*unknown));
                }
                for (id, upto) in released {
                    self.wal.release(*id, *upto);
                    self.wal.released.insert(*id, *upto);
                }
            }
            WalChange::Handovers(handovers) => {
                if let Some((unknown, _)) = handovers.iter().find(|(id, _)| self.partition(*id).is_none()) {
                    return Err(ReplayErrorKind::UnknownPartition(*unknown));
                }
                for (id, handover) in handovers {
                    match handover {
                        Some(handover) => self.wal.handovers.insert(*id, *handover),
                        None => self.wal.handovers.remove(id),
                    };
                }
            }
        }
        Ok(())
    }

    /// Closes the WAL of a diskless partition's leader if `after` ends its leader epoch. The next leader then seals that
    /// WAL, which fences the old one. A handover belongs to one leader epoch, so it ends too.
    pub(super) fn close_wal_of_deposed_leader(&mut self, id: PartitionId, after: &Partition) {
        if self.wal.logs.is_empty() && self.wal.handovers.is_empty() {
            return;
        }
        if let Some(before) = self.partition(id)
            && let Some(leader) = before.leader
            && (before.leader, before.leader_epoch) != (after.leader, after.leader_epoch)
            && self.is_diskless(id.topic)
        {
            self.close_wal(leader);
            self.wal.handovers.remove(&id);
        }
    }

    /// Discards the state that belongs to a broker's session.
    pub(super) fn end_wal_session(&mut self, broker: BrokerId) {
        self.close_wal(broker);
        self.wal.reports.remove(&broker);
    }

    fn close_wal(&mut self, broker: BrokerId) {
        let Some((id, _)) = self.wal.open_log(broker) else {
            return;
        };
        let pending: OrdSet<PartitionId> = self
            .lookup
            .led_by(broker)
            .filter(|partition| self.is_diskless(partition.topic))
            .collect();
        if pending.is_empty() {
            self.wal.logs.remove(&id);
        } else {
            let wal = &mut self.wal.logs[&id];
            wal.closed_at = Some(self.next_offset);
            wal.pending = pending;
        }
    }
}
