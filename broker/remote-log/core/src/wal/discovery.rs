//! The first half of a takeover: seals the WALs that its partitions need, and reads the directories of their objects.
//! The WAL of a leader that hands a partition over needs no seal, because that leader names the end.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use ids::{MetadataOffset, PartitionId};
use metadata::image::Image;
use metadata::wal::{WalId, WalImage, WalPosition};

use super::seal::Sealer;
use super::step::TakeoverPurpose;
use super::tail::{ObjectPlace, Piece};
use crate::cache::UnreadableObject;
use crate::format::{FormatError, WalDirectory, directory_bytes};
use crate::keys::{WAL, parse_wal_object, wal_object};
use crate::settings::WalSettings;
use crate::step::{Outcome, StoreRequest};

/// The concurrent reads of all takeovers.
pub(super) const READS_MAX: usize = 32;

#[derive(Debug)]
enum Phase {
    /// Lists all WALs in the store after this key.
    FindLost(Option<String>),
    Seal,
    ReadDirectories,
}

#[derive(Debug)]
pub(super) struct Discovery {
    settings: WalSettings,
    wals: WalImage,
    /// The partitions that need every WAL that was opened below `lost_below`.
    rolled_back: BTreeSet<PartitionId>,
    lost_below: MetadataOffset,
    /// The WAL that needs no seal, and the numbers of its objects to read.
    handed_over: Option<(WalId, Range<u64>)>,
    phase: Phase,
    sealers: BTreeMap<WalId, Sealer>,
    /// The objects whose directories are not requested yet.
    unread: Vec<(WalId, u64)>,
    /// The bytes to request of each, which grow with the largest directory.
    directory_bytes: u64,
    requested_bytes: BTreeMap<(WalId, u64), u64>,
    in_flight: usize,
    /// The memory that is left for batches which arrive with a directory.
    spare_bytes: u64,
    pub found: BTreeMap<PartitionId, Vec<Piece>>,
}

impl Discovery {
    pub(super) fn new(
        image: &Image,
        partitions: impl Iterator<Item = PartitionId>,
        settings: WalSettings,
    ) -> Self {
        let found: BTreeMap<_, _> = partitions.map(|id| (id, Vec::new())).collect();
        let rolled_back: BTreeSet<_> = found
            .keys()
            .copied()
            .filter(|id| image.has_lost_wals(*id))
            .collect();
        let rollback = if rolled_back.is_empty() {
            None
        } else {
            image.rollback.last
        };
        let lost_below = rollback
            .map(|rollback| rollback.raised_to.next_offset)
            .unwrap_or_default();
        let needed = image.wal.logs.iter().filter(|(id, wal)| {
            id.opened_at < lost_below || found.keys().any(|partition| wal.pending.contains(partition))
        });
        Self {
            settings,
            wals: image.wal.clone(),
            rolled_back,
            lost_below,
            handed_over: None,
            phase: if rollback.is_some() {
                Phase::FindLost(None)
            } else {
                Phase::Seal
            },
            sealers: needed
                .map(|(id, wal)| (*id, Sealer::new(*id, wal.first_live, id.opened_at < lost_below)))
                .collect(),
            unread: Vec::new(),
            directory_bytes: settings.directory_bytes,
            requested_bytes: BTreeMap::new(),
            in_flight: 0,
            spare_bytes: settings.object_bytes.into(),
            found,
        }
    }

    /// Reads a WAL from the object `from` up to `end`, without sealing it.
    pub(super) fn read_handed_over(&mut self, from: u64, end: WalPosition) {
        let first_live = self
            .wals
            .logs
            .get(&end.wal)
            .map_or(end.number, |wal| wal.first_live);
        self.sealers.remove(&end.wal);
        self.handed_over = Some((end.wal, from.max(first_live)..end.number));
        // The last objects before a handover are few and small, so one request for each usually gets their batches too.
        self.directory_bytes = self
            .directory_bytes
            .max(u64::from(self.settings.object_bytes) / 8);
    }

    /// Leaves the closed WALs alone, because the partitions still have their old leader.
    pub(super) fn skip_seals(&mut self) {
        self.sealers.clear();
        self.phase = Phase::Seal;
    }

    /// Returns true if the end of every WAL was known beforehand.
    pub(super) fn is_handover_only(&self) -> bool {
        self.handed_over.is_some() && self.sealers.is_empty()
    }

    /// The discovery has finished when this returns nothing while no request is in flight.
    pub(super) fn next_requests(&mut self, reads_max: usize) -> Vec<(TakeoverPurpose, StoreRequest)> {
        let limit = self.settings.request_keys;
        let mut requests = Vec::new();
        match &self.phase {
            Phase::FindLost(_) if self.in_flight > 0 => {}
            Phase::FindLost(after) => {
                requests.push((
                    TakeoverPurpose::FindLost,
                    StoreRequest::ListSizes {
                        prefix: WAL.to_owned(),
                        after: after.clone(),
                        limit,
                    },
                ));
            }
            Phase::Seal => {
                requests.extend(
                    self.sealers
                        .values_mut()
                        .flat_map(|sealer| sealer.next_requests(limit)),
                );
                if requests.is_empty() && self.in_flight == 0 {
                    self.unread = self
                        .sealers
                        .iter()
                        .flat_map(|(wal, sealer)| sealer.content().map(|number| (*wal, number)))
                        .collect();
                    if let Some((wal, numbers)) = self.handed_over.clone() {
                        self.unread.extend(numbers.map(|number| (wal, number)));
                    }
                    self.phase = Phase::ReadDirectories;
                    return self.next_requests(reads_max);
                }
            }
            Phase::ReadDirectories => {
                while self.requested_bytes.len() < reads_max
                    && let Some((wal, number)) = self.unread.pop()
                {
                    self.requested_bytes.insert((wal, number), self.directory_bytes);
                    let request = StoreRequest::Get {
                        key: wal_object(wal, number),
                        range: 0..self.directory_bytes,
                    };
                    requests.push((TakeoverPurpose::Directory(wal, number), request));
                }
            }
        }
        self.in_flight += requests.len();
        requests
    }

    /// # Errors
    /// An object of a sealed WAL is missing, damaged or refused.
    pub(super) fn complete(
        &mut self,
        purpose: TakeoverPurpose,
        outcome: Outcome,
    ) -> Result<(), UnreadableObject> {
        self.in_flight -= 1;
        let limit = self.settings.request_keys;
        match (purpose, outcome) {
            (TakeoverPurpose::FindLost, Outcome::ListedSizes(objects)) => self.on_listed(&objects),
            (TakeoverPurpose::List(wal), outcome) => self.sealer(wal).on_listed(&outcome, limit),
            (TakeoverPurpose::Seal(wal, number), outcome) => self.sealer(wal).on_sealed(number, &outcome),
            (TakeoverPurpose::Directory(wal, number), outcome) => {
                let requested = self.requested_bytes.remove(&(wal, number)).unwrap_or_default();
                let unreadable = |reason| UnreadableObject {
                    key: wal_object(wal, number),
                    reason,
                };
                match outcome {
                    Outcome::Read(Some(bytes))
                        if bytes.len() as u64 == requested && requested < directory_bytes(&bytes) =>
                    {
                        self.directory_bytes = self
                            .directory_bytes
                            .max(directory_bytes(&bytes).min(8 * requested));
                    }
                    Outcome::Read(bytes) => return self.add_slices(wal, number, bytes).map_err(unreadable),
                    Outcome::Refused(reason) => return Err(unreadable(FormatError::Refused(reason))),
                    _ => {}
                }
                self.unread.push((wal, number));
            }
            _ => {}
        }
        Ok(())
    }

    /// A WAL that the image does not have is one that a rollback has lost.
    fn sealer(&mut self, wal: WalId) -> &mut Sealer {
        self.sealers
            .entry(wal)
            .or_insert_with(|| Sealer::new(wal, 0, true))
    }

    fn on_listed(&mut self, objects: &[(String, u64)]) {
        for (key, size) in objects {
            if *size > 0
                && let Some((wal, _)) = parse_wal_object(key)
                && wal.opened_at < self.lost_below
            {
                self.sealer(wal);
            }
        }
        self.phase = if objects.len() < self.settings.request_keys {
            Phase::Seal
        } else {
            Phase::FindLost(objects.last().map(|(key, _)| key.clone()))
        };
    }

    /// Returns true if the object with this key may have records that the partition needs.
    pub(super) fn needs_object(&self, partition: PartitionId, key: &str) -> bool {
        parse_wal_object(key).is_none_or(|(wal, _)| self.needs(partition, wal))
    }

    fn needs(&self, partition: PartitionId, wal: WalId) -> bool {
        self.wals
            .logs
            .get(&wal)
            .is_some_and(|state| state.pending.contains(&partition))
            || self.handed_over.as_ref().is_some_and(|(id, _)| *id == wal)
            || (wal.opened_at < self.lost_below && self.rolled_back.contains(&partition))
    }

    fn add_slices(&mut self, wal: WalId, number: u64, bytes: Option<Bytes>) -> Result<(), FormatError> {
        let state = self.wals.logs.get(&wal);
        let object = ObjectPlace {
            closed_at: state.and_then(|state| state.closed_at),
            wal,
            number,
        };
        let start = bytes.ok_or(FormatError::Missing)?;
        for (slice, positions) in WalDirectory::decode(&start)?.0 {
            if self.needs(slice.partition, wal)
                && let Some(pieces) = self.found.get_mut(&slice.partition)
            {
                let size_bytes = u64::from(slice.size_bytes);
                let mut bytes = None;
                if positions.end <= start.len() as u64 && size_bytes <= self.spare_bytes {
                    self.spare_bytes -= size_bytes;
                    // A copy does not keep the slices of other partitions in memory.
                    bytes = Some(Bytes::copy_from_slice(
                        &start[positions.start as usize..positions.end as usize],
                    ));
                }
                pieces.push(Piece {
                    object,
                    positions,
                    slice,
                    bytes,
                });
            }
        }
        Ok(())
    }
}
