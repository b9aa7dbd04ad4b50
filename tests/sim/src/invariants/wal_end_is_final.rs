//! All readers of a write-ahead log (WAL) agree on its end, and so does its writer. No object changes, a seal stays, and no
//! leader of a diskless partition starts below what an earlier one has read from a WAL or acknowledges later. A leader
//! serves only when each WAL that it needs is an unbroken run of objects that ends in a seal, or the old leader has
//! handed the partition over. That leader then writes no more of its records.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ids::{LeaderEpoch, MetadataOffset, Offset, PartitionId};
use metadata::wal::WalId;
use remote_log::format::WalDirectory;
use remote_log::keys::{WAL, parse_wal_object, wal_object};

use super::Invariant;
use super::newest_image::NewestImage;
use crate::observation::Observation;
use crate::store::TieringEvent;

/// Tracks the WAL objects, and the offset at which each takeover has ended.
#[derive(Default)]
pub struct WalEndIsFinal {
    newest: NewestImage,
    objects: BTreeMap<String, Bytes>,
    /// A late takeover can put a seal in place of a deleted object. That seal ends nothing.
    deleted: BTreeSet<String>,
    starts: BTreeMap<PartitionId, BTreeMap<LeaderEpoch, Offset>>,
    /// The next offset of the first image with each leader epoch.
    elected_at: BTreeMap<(PartitionId, LeaderEpoch), MetadataOffset>,
    /// The end that a handover has named for a partition in a WAL, and the leader epoch that followed.
    handed_over: BTreeMap<(PartitionId, WalId), (u64, LeaderEpoch)>,
}

impl WalEndIsFinal {
    fn track_elections(&mut self) {
        let image = &self.newest.image;
        let leaderships = image
            .diskless_partitions()
            .filter_map(|id| Some((id, image.partition(id)?.leader_epoch)));
        for leadership in leaderships {
            self.elected_at.entry(leadership).or_insert(image.next_offset);
            if let Some(end) = image.wal.handed_over_at(leadership.0) {
                self.handed_over
                    .insert((leadership.0, end.wal), (end.number, leadership.1));
            }
        }
    }

    fn check_handover_ends(&self, key: &str, bytes: &Bytes) -> Result<(), String> {
        let (Some((wal, number)), Ok(directory)) = (parse_wal_object(key), WalDirectory::decode(bytes))
        else {
            return Ok(());
        };
        for (slice, _) in directory.0 {
            let end = self.handed_over.get(&(slice.partition, wal));
            if end.is_some_and(|(end, _)| *end <= number) {
                return Err(format!(
                    "{key} has records of {} after its handover",
                    slice.partition
                ));
            }
        }
        Ok(())
    }

    fn check_sealed(&self, partition: PartitionId, epoch: LeaderEpoch) -> Result<(), String> {
        // A rollback can bring back a WAL whose first objects are deleted.
        if self.newest.has_lost_wals(partition) {
            return Ok(());
        }
        let elected_at = self.elected_at.get(&(partition, epoch)).copied();
        let logs = self.newest.image.wal.logs.iter();
        for (id, wal) in
            logs.filter(|(_, wal)| wal.pending.contains(&partition) && wal.closed_at < elected_at)
        {
            if self
                .handed_over
                .get(&(partition, *id))
                .is_some_and(|(_, next)| *next == epoch)
            {
                continue;
            }
            let mut run = (wal.first_live..).map_while(|number| self.objects.get(&wal_object(*id, number)));
            if !run.any(Bytes::is_empty) {
                return Err(format!(
                    "{partition} is served in epoch {epoch}, and WAL {} is not sealed",
                    id.opened_at
                ));
            }
        }
        Ok(())
    }
}

impl Invariant for WalEndIsFinal {
    fn name(&self) -> &'static str {
        "all readers of a WAL agree on its end"
    }

    fn source(&self) -> &'static str {
        "diskless.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if self.newest.advance(observation).is_some() {
            self.track_elections();
        }
        match observation {
            Observation::Tiering(TieringEvent::Written { key, bytes }) if key.starts_with(WAL) => {
                self.check_handover_ends(key, bytes)?;
                let replaced = self.objects.insert(key.clone(), bytes.clone());
                if replaced.is_some_and(|previous| previous != bytes) {
                    return Err(format!("{key} is overwritten"));
                }
            }
            Observation::Tiering(TieringEvent::Deleted(keys)) => {
                for (key, bytes) in keys.iter().filter_map(|key| self.objects.remove_entry(key)) {
                    if self.deleted.insert(key.clone()) && bytes.is_empty() {
                        return Err(format!("the seal {key} is deleted"));
                    }
                }
            }
            Observation::BecameLeader {
                partition,
                epoch,
                log_end,
                ..
            } if self.newest.image.is_diskless(partition.topic) => {
                self.check_sealed(*partition, *epoch)?;
                let starts = self.starts.entry(*partition).or_default();
                starts.insert(*epoch, *log_end);
                starts.retain(|epoch, _| !self.newest.recopies.is_discarded(*partition, *epoch));
                if !starts.values().is_sorted() {
                    return Err(format!("the leaders of {partition} start at {starts:?}"));
                }
            }
            Observation::Acknowledged {
                partition,
                epoch,
                end,
            } => {
                let mut starts = self.starts.get(partition).into_iter().flatten();
                if let Some((later, start)) = starts.find(|(later, start)| epoch < *later && *start < end) {
                    return Err(format!(
                        "{partition} is acknowledged up to {end} in epoch {epoch}, but epoch {later} starts at {start}"
                    ));
                }
            }
            _ => {}
        }
        Ok(())
    }
}
