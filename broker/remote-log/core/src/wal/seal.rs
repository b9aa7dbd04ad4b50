//! Seals one WAL, which fences its writer and fixes its content for every reader.
//!
//! The sealer creates an empty object at the first unused number. It has finished when an unbroken run of objects ends in a
//! seal. The writer can never confirm an object after that.

use std::collections::BTreeMap;

use bytes::Bytes;
use metadata::wal::WalId;

use super::step::TakeoverPurpose;
use super::uploads::UNCONFIRMED_OBJECTS_MAX;
use crate::keys::{parse_wal_object, wal_object, wal_prefix};
use crate::mutants::{self, Mutant};
use crate::step::{Outcome, StoreRequest};

#[derive(Debug)]
pub(super) struct Sealer {
    wal: WalId,
    first_live: u64,
    /// A metadata rollback may have lost later trims, so that a gap can also be a deleted object.
    is_lost: bool,
    /// The size of each known object.
    sizes: BTreeMap<u64, u64>,
    /// The number from which objects are to be listed.
    list_from: Option<u64>,
    has_lost_race: bool,
    in_flight: usize,
}

impl Sealer {
    pub(super) fn new(wal: WalId, first_live: u64, is_lost: bool) -> Self {
        Self {
            wal,
            first_live,
            is_lost,
            sizes: BTreeMap::new(),
            list_from: Some(first_live),
            has_lost_race: false,
            in_flight: 0,
        }
    }

    /// Returns the first number that is unused or a seal.
    fn end_of_run(&self) -> u64 {
        let run = self
            .sizes
            .iter()
            .zip(self.first_live..)
            .take_while(|((number, size), expected)| *number == expected && **size > 0);
        self.first_live + run.count() as u64
    }

    /// Returns the numbers at which to create seals.
    fn unsealed(&self) -> Vec<u64> {
        let end = self.end_of_run();
        let numbers = if self.is_lost {
            // The writer's first unconfirmed object is among these.
            let after_last = self
                .sizes
                .iter()
                .rfind(|(_, size)| **size > 0)
                .map_or(self.first_live, |(last, _)| last + 1);
            after_last
                .saturating_sub(UNCONFIRMED_OBJECTS_MAX)
                .max(self.first_live)..=after_last
        } else if self.sizes.contains_key(&end) || mutants::is_selected(Mutant::WalNotSealed) {
            return Vec::new();
        } else {
            // A writer that is still running cannot take all of these numbers at once.
            let ahead = if self.has_lost_race {
                UNCONFIRMED_OBJECTS_MAX
            } else {
                0
            };
            end..=end + ahead
        };
        numbers
            .filter(|number| !self.sizes.contains_key(number))
            .collect()
    }

    /// Returns nothing while requests are in flight, and once the WAL is sealed.
    pub(super) fn next_requests(&mut self, limit: usize) -> Vec<(TakeoverPurpose, StoreRequest)> {
        if self.in_flight > 0 {
            return Vec::new();
        }
        let wal = self.wal;
        let seal = |number| {
            (
                TakeoverPurpose::Seal(wal, number),
                StoreRequest::Create {
                    key: wal_object(wal, number),
                    bytes: Bytes::new(),
                },
            )
        };
        let requests = match self.list_from {
            Some(from) => {
                let after = from.checked_sub(1).map(|last| wal_object(wal, last));
                vec![(
                    TakeoverPurpose::List(wal),
                    StoreRequest::ListSizes {
                        prefix: wal_prefix(wal),
                        after,
                        limit,
                    },
                )]
            }
            None => self.unsealed().into_iter().map(seal).collect(),
        };
        self.in_flight = requests.len();
        requests
    }

    pub(super) fn on_listed(&mut self, outcome: &Outcome, limit: usize) {
        self.in_flight -= 1;
        let Outcome::ListedSizes(objects) = outcome else {
            return;
        };
        self.list_from = None;
        for (key, size) in objects {
            if let Some((_, number)) = parse_wal_object(key) {
                self.sizes.insert(number, *size);
                self.list_from = (objects.len() >= limit).then_some(number + 1);
            }
        }
    }

    pub(super) fn on_sealed(&mut self, number: u64, outcome: &Outcome) {
        self.in_flight -= 1;
        match outcome {
            Outcome::Exists if !mutants::is_selected(Mutant::SealNotChecked) => {
                self.has_lost_race = true;
                self.list_from = Some(self.list_from.map_or(number, |from| from.min(number)));
            }
            Outcome::Done | Outcome::Exists => {
                self.sizes.insert(number, 0);
            }
            _ => {}
        }
    }

    /// Returns the numbers of the objects that are the content of the sealed WAL.
    ///
    /// An object far beyond the seal proves that the writer had confirmed the seal's number, whose object has since been
    /// lost. That number is then included, so that the takeover reports it and does not skip the records.
    pub(super) fn content(&self) -> impl Iterator<Item = u64> {
        let end = if self.is_lost || mutants::is_selected(Mutant::ReadPastSeal) {
            u64::MAX
        } else {
            self.end_of_run()
        };
        let written = self
            .sizes
            .iter()
            .filter(|(_, size)| **size > 0)
            .map(|(number, _)| *number);
        let was_confirmed = written
            .clone()
            .any(|number| end.saturating_add(UNCONFIRMED_OBJECTS_MAX) <= number);
        written
            .filter(move |number| *number < end)
            .chain(was_confirmed.then_some(end))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Seals a WAL that has the objects 0 and `later`, and returns its content.
    fn content_with(later: u64) -> Vec<u64> {
        let wal = WalId {
            opened_at: ids::MetadataOffset(1),
            writer: 2,
        };
        let mut sealer = Sealer::new(wal, 0, false);
        assert_eq!(sealer.next_requests(10).len(), 1);
        sealer.on_listed(
            &Outcome::ListedSizes([0, later].map(|number| (wal_object(wal, number), 9)).into()),
            10,
        );
        assert!(matches!(
            sealer.next_requests(10)[..],
            [(TakeoverPurpose::Seal(_, 1), _)]
        ));
        sealer.on_sealed(1, &Outcome::Done);
        assert!(sealer.next_requests(10).is_empty());
        sealer.content().collect()
    }

    #[test]
    fn a_gap_ends_the_wal_unless_its_object_was_confirmed() {
        assert_eq!(content_with(4), [0]);
        assert_eq!(content_with(5), [0, 1]);
    }
}
