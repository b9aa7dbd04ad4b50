//! Every committed record of a diskless partition is in its remote log or in a write-ahead log (WAL), where the next
//! leader looks for it. That holds for the committed image, and for a restore from the store's newest metadata copy.

use std::collections::BTreeMap;

use bytes::Bytes;
use ids::{LeaderEpoch, Offset, PartitionId};
use metadata::image::Image;
use metadata::wal::WalId;
use remote_log::format::WalDirectory;
use remote_log::keys::parse_wal_object;
use wire::batch::Batches;

use super::Invariant;
use super::newest_image::NewestImage;
use crate::observation::Observation;
use crate::store::{Bucket, TieringEvent};

/// A WAL and the number of one of its objects.
type WalObject = (WalId, u64);

/// Tracks the store, the committed image and the committed batches.
#[derive(Default)]
pub struct DisklessRecordsAreStored {
    bucket: Bucket,
    newest: NewestImage,
    logs: BTreeMap<PartitionId, DisklessLog>,
    /// The size of each WAL object in the store.
    sizes: BTreeMap<WalObject, usize>,
}

/// A batch is identified by its last offset and its leader epoch.
#[derive(Default)]
struct DisklessLog {
    committed: BTreeMap<Offset, LeaderEpoch>,
    written_to: BTreeMap<(Offset, LeaderEpoch), Vec<WalObject>>,
    /// The highest log start offset of any pointer. `RetentionRespected` checks it.
    deleted_below: Offset,
}

impl DisklessRecordsAreStored {
    fn add_object(&mut self, object: WalObject, bytes: &Bytes) {
        self.sizes.insert(object, bytes.len());
        for (slice, positions) in WalDirectory::decode(bytes)
            .map(|decoded| decoded.0)
            .unwrap_or_default()
        {
            let log = self.logs.entry(slice.partition).or_default();
            let batches = Batches::new(bytes.slice(positions.start as usize..positions.end as usize));
            for batch in batches
                .map_while(Result::ok)
                .filter(|batch| batch.check().is_ok())
            {
                let name = (Offset(batch.header.last_offset()), slice.leader_epoch);
                log.written_to.entry(name).or_default().push(object);
            }
        }
    }

    fn has_records(&self, object: WalObject) -> bool {
        self.sizes.get(&object).is_some_and(|size| *size > 0)
    }

    /// After a rollback or a restore, a takeover reads every object that the image does not show as trimmed.
    fn is_read_after_rollback(&self, image: &Image, object: WalObject) -> bool {
        self.has_records(object)
            && image
                .wal
                .logs
                .get(&object.0)
                .is_none_or(|wal| wal.first_live <= object.1)
    }

    /// An ordinary takeover reads the WALs that the partition has not released, up to the first gap or seal.
    fn is_read_by_takeover(&self, id: PartitionId, (wal, number): WalObject) -> bool {
        self.newest.image.wal.logs.get(&wal).is_some_and(|state| {
            (state.closed_at.is_none() || state.pending.contains(&id))
                && state.first_live <= number
                && (state.first_live..=number).all(|earlier| self.has_records((wal, earlier)))
        })
    }

    fn find_unread(
        &self,
        id: PartitionId,
        from: Offset,
        is_read: impl Fn(WalObject) -> bool,
    ) -> Option<Offset> {
        let log = self.logs.get(&id)?;
        let mut batches = log
            .committed
            .range(from.max(log.deleted_below)..)
            .map(|(last, epoch)| (*last, *epoch))
            .filter(|(_, epoch)| !self.newest.recopies.is_discarded(id, *epoch));
        let is_stored = |name: &_| {
            log.written_to
                .get(name)
                .is_some_and(|objects| objects.iter().any(|object| is_read(*object)))
        };
        batches.find(|name| !is_stored(name)).map(|(last, _)| last)
    }

    /// Checks the batches from an offset on. `PointersResolve` and `RemoteLogIsCommitted` check those in a remote log.
    fn check(&self, id: PartitionId, from: Offset) -> Result<(), String> {
        let image = &self.newest.image;
        let end = if self.newest.is_rolled_back(image, id) {
            self.bucket.recoverable_end(id)
        } else {
            image.remote.log(id).end
        };
        let has_lost_wals = self.newest.has_lost_wals(id);
        let is_read = |object| {
            if has_lost_wals {
                self.is_read_after_rollback(image, object)
            } else {
                self.is_read_by_takeover(id, object)
            }
        };
        if let Some(offset) = self.find_unread(id, from.max(end), is_read) {
            return Err(format!("the next leader of {id} would not find offset {offset}"));
        }
        let Some(copy) = self.bucket.newest_copy() else {
            return Ok(());
        };
        let end = if copy.is_remote_log_stale(id) {
            self.bucket.recoverable_end(id)
        } else {
            copy.remote.log(id).end
        };
        match self.find_unread(id, from.max(end), |object| {
            self.is_read_after_rollback(copy, object)
        }) {
            Some(offset) => Err(format!(
                "the metadata copy {} does not lead to offset {offset} of {id}",
                copy.next_offset
            )),
            None => Ok(()),
        }
    }

    fn check_all(&self) -> Result<(), String> {
        let mut partitions = self.newest.image.diskless_partitions();
        partitions.try_for_each(|id| self.check(id, Offset::ZERO))
    }

    fn on_store_event(&mut self, event: &TieringEvent) -> Result<(), String> {
        self.bucket.apply(event);
        match event {
            TieringEvent::Written { key, bytes } => {
                if let Some(object) = parse_wal_object(key) {
                    self.add_object(object, bytes);
                }
                Ok(())
            }
            TieringEvent::Deleted(keys) => {
                for object in keys.iter().filter_map(|key| parse_wal_object(key)) {
                    self.sizes.remove(&object);
                }
                self.check_all()
            }
            TieringEvent::MetadataCopied { .. } => self.check_all(),
            _ => Ok(()),
        }
    }
}

impl Invariant for DisklessRecordsAreStored {
    fn name(&self) -> &'static str {
        "the store has every committed diskless record"
    }

    fn source(&self) -> &'static str {
        "diskless.md"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if let Some(before) = self.newest.advance(observation) {
            let image = &self.newest.image;
            for (id, log) in &mut self.logs {
                log.deleted_below = log.deleted_below.max(image.remote.log(*id).start);
            }
            if before.wal != image.wal || before.remote.logs != image.remote.logs {
                return self.check_all();
            }
        }
        match observation {
            Observation::Tiering(event) => self.on_store_event(event),
            Observation::CommittedBatches {
                partition, batches, ..
            } if self.newest.image.is_diskless(partition.topic) => {
                let log = self.logs.entry(*partition).or_default();
                log.committed
                    .extend(batches.iter().map(|batch| (batch.last, batch.leader_epoch)));
                batches
                    .first()
                    .map_or(Ok(()), |first| self.check(*partition, first.last))
            }
            _ => Ok(()),
        }
    }
}
