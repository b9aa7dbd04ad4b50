//! Decides a broker's requests about write-ahead logs. Repeating a request changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerId, MetadataOffset, PartitionId};
use metadata::diskless::{handover_records, release_records};
use metadata::feature::RequiredLevel;
use metadata::image::Image;
use metadata::record::Record;
use metadata::wal::{
    Handover, HandoverStage, LeaderRequest, StoreReport, Wal, WalChange, WalId, WalPosition, WalRequest,
};
use planner::diskless::{LeaderPlacer, can_lead};

use super::leaders::election_records;
use crate::mutants::{self, Mutant};

/// The accepted requests of one commit.
#[derive(Debug, Default)]
pub struct WalCommit {
    log: Option<(WalId, Wal)>,
    report: Option<StoreReport>,
    released: BTreeMap<PartitionId, MetadataOffset>,
    resigned: BTreeSet<PartitionId>,
    handovers: BTreeMap<PartitionId, Option<Handover>>,
    handed_over: BTreeMap<PartitionId, WalPosition>,
    pack_cutoff: Option<MetadataOffset>,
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
            WalRequest::Open { writer } => self.log = Some(new_wal(image, broker, writer)),
            WalRequest::Trim { wal, first_live } => return self.trim(image, broker, wal, first_live),
            WalRequest::Report(report) => {
                let is_new = image.wal.reports.get(&broker) != Some(&report);
                self.report = is_new.then_some(report);
            }
            WalRequest::RaisePackCutoff(cutoff) => self.pack_cutoff = Some(cutoff),
            WalRequest::Prepared(id) => {
                if let Some(handover) = image.wal.running_handover(id)
                    && handover.to == broker
                    && matches!(handover.stage, HandoverStage::Flushed(_))
                {
                    self.advance(id, handover, HandoverStage::Prepared);
                }
            }
            WalRequest::Leader(id, ..) if !image.is_diskless(id.topic) => return false,
            WalRequest::Leader(_, _, LeaderRequest::CheckEpoch) => {}
            WalRequest::Leader(id, _, LeaderRequest::Resign) => {
                self.resigned.insert(id);
            }
            WalRequest::Leader(id, _, LeaderRequest::Flushed(position)) => {
                if let Some(handover) = image.wal.running_handover(id)
                    && handover.stage == HandoverStage::Requested
                {
                    self.advance(id, handover, HandoverStage::Flushed(position));
                }
            }
            WalRequest::Leader(id, _, LeaderRequest::HandOver(end)) => {
                self.handed_over.insert(id, end);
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

    fn advance(&mut self, id: PartitionId, handover: Handover, stage: HandoverStage) {
        self.handovers.insert(id, Some(Handover { stage, ..handover }));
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
        let pack_cutoff = self
            .pack_cutoff
            .map(|cutoff| new_packs.fold(cutoff.min(image.max_pack_cutoff()), MetadataOffset::min))
            .filter(|cutoff| image.wal.pack_cutoff < *cutoff);
        let changes = [
            pack_cutoff.map(WalChange::PackCutoff),
            self.log.map(|(id, wal)| WalChange::Set(id, Some(wal))),
            self.report
                .map(|report| WalChange::Reported(broker, Some(report))),
        ];
        let mut records: Vec<_> = changes.into_iter().flatten().map(Record::WalChanged).collect();
        records.extend(release_records(self.released));
        records.extend(handover_records(self.handovers));
        if !self.resigned.is_empty() || !self.handed_over.is_empty() {
            records.extend(succession_records(
                image,
                broker,
                self.resigned,
                &self.handed_over,
            ));
        }
        records
    }
}

fn new_wal(image: &Image, broker: BrokerId, writer: u64) -> (WalId, Wal) {
    let id = WalId {
        opened_at: image.next_offset,
        writer,
    };
    let wal = Wal {
        broker,
        first_live: 0,
        closed_at: None,
        pending: Default::default(),
    };
    (id, wal)
}

/// A leader that has stopped writing needs a successor even if its handover was cancelled meanwhile.
fn succession_records(
    image: &Image,
    broker: BrokerId,
    mut resigned: BTreeSet<PartitionId>,
    handed_over: &BTreeMap<PartitionId, WalPosition>,
) -> Vec<Record> {
    let mut placer = LeaderPlacer::new(image);
    resigned.extend(handed_over.keys());
    let mut successors = BTreeMap::new();
    for id in resigned {
        let target = image.wal.running_handover(id).map(|handover| handover.to);
        let successor = target
            .filter(|to| can_lead(image, *to))
            .or_else(|| placer.successor(id));
        successors.extend(successor.map(|to| (id, to)));
    }
    let mut records = election_records(image, successors.clone());
    let Some((open, _)) = image.wal.open_log(broker) else {
        return records;
    };
    let finished: Vec<_> = handed_over
        .iter()
        .filter(|(_, end)| end.wal == open)
        .filter_map(|(id, end)| {
            let handover = Handover {
                to: *successors.get(id)?,
                is_reassignment: false,
                stage: HandoverStage::Done(*end),
            };
            Some((*id, Some(handover)))
        })
        .collect();
    if !finished.is_empty() && RequiredLevel::FOR_HANDOVERS.is_met(image) {
        records.extend(handover_records(finished));
        // The elections have closed the WAL, and the partitions that stay should not wait for another commit.
        let (id, wal) = new_wal(image, broker, open.writer);
        records.push(Record::WalChanged(WalChange::Set(id, Some(wal))));
    }
    records
}
