//! Decides a broker's requests about write-ahead logs. Repeating a request changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, MetadataOffset, PartitionId};
use metadata::diskless::release_records;
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::record::Record;
use metadata::wal::{LeaderRequest, StoreReport, Wal, WalChange, WalId, WalRequest};

use super::leaders::election_records;
use super::placement::LeaderPlacer;
use crate::mutants::{self, Mutant};

/// The accepted requests of one commit.
#[derive(Debug, Default)]
pub struct WalCommit {
    log: Option<(WalId, Wal)>,
    report: Option<StoreReport>,
    released: BTreeMap<PartitionId, MetadataOffset>,
    resigned: BTreeSet<PartitionId>,
    pack_floor: Option<MetadataOffset>,
}

impl WalCommit {
    /// Returns true if the request is accepted. The caller has checked the broker epoch and any leader epoch.
    pub fn accept(&mut self, image: &Image, broker: BrokerId, request: WalRequest) -> bool {
        let is_fenced = image
            .brokers
            .get(&broker)
            .is_none_or(|registration| registration.fenced);
        if is_fenced || !RequiredLevel::FOR_DISKLESS.is_met(image) {
            return false;
        }
        match request {
            WalRequest::Open { .. } if image.wal.open_log(broker).is_some() => {}
            WalRequest::Open { writer } => {
                let wal = Wal {
                    broker,
                    first_live: 0,
                    closed_at: None,
                    pending: Default::default(),
                };
                let id = WalId {
                    opened_at: image.next_offset,
                    writer,
                };
                self.log = Some((id, wal));
            }
            WalRequest::Trim { wal, first_live } => return self.trim(image, broker, wal, first_live),
            WalRequest::Report(report) => {
                let is_new = image.wal.reports.get(&broker) != Some(&report);
                self.report = is_new.then_some(report);
            }
            WalRequest::RaisePackFloor(floor) => self.pack_floor = Some(floor),
            WalRequest::Leader(id, ..) if !image.is_diskless(id.topic) => return false,
            WalRequest::Leader(_, _, LeaderRequest::CheckEpoch) => {}
            WalRequest::Leader(id, _, LeaderRequest::Resign) => {
                self.resigned.insert(id);
            }
            WalRequest::Leader(id, _, LeaderRequest::Release(known)) => {
                let upto = if mutants::is_selected(Mutant::UnknownWalsReleased) {
                    image.next_offset
                } else {
                    known.min(image.next_offset)
                };
                if image.wal.released_below(id) < upto {
                    self.released.insert(id, upto);
                }
            }
        }
        true
    }

    /// A closed WAL is never trimmed, because its broker no longer flushes the partitions that have moved away.
    fn trim(&mut self, image: &Image, broker: BrokerId, id: WalId, first_live: u64) -> bool {
        let can_trim = |wal: &&Wal| {
            wal.broker == broker
                && (wal.closed_at.is_none() || mutants::is_selected(Mutant::ClosedWalTrimmed))
        };
        let Some(wal) = image.wal.logs.get(&id).filter(can_trim) else {
            return false;
        };
        if wal.first_live < first_live {
            let trimmed = Wal {
                first_live,
                ..wal.clone()
            };
            self.log = Some((id, trimmed));
        }
        true
    }

    /// Returns the records. Elections come last, because they close the WAL. `new_packs` has the oldest pack of each
    /// pointer in the same commit.
    #[must_use]
    pub fn into_records(
        self,
        image: &Image,
        broker: BrokerId,
        new_packs: impl Iterator<Item = MetadataOffset>,
    ) -> Vec<Record> {
        let pack_floor = self
            .pack_floor
            .map(|floor| new_packs.fold(floor.min(image.pack_floor_max()), MetadataOffset::min))
            .filter(|floor| image.wal.pack_floor < *floor);
        let changes = [
            pack_floor.map(WalChange::PackFloor),
            self.log.map(|(id, wal)| WalChange::Set(id, Some(wal))),
            self.report
                .map(|report| WalChange::Reported(broker, Some(report))),
        ];
        let mut records: Vec<_> = changes.into_iter().flatten().map(Record::WalChanged).collect();
        records.extend(release_records(self.released));
        if !self.resigned.is_empty() {
            let mut placer = LeaderPlacer::new(image);
            let successors = self
                .resigned
                .into_iter()
                .filter_map(|id| Some((id, placer.successor(id)?)));
            records.extend(election_records(image, successors));
        }
        records
    }
}
