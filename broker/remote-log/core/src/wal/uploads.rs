//! Uploads the objects of one open WAL. An object is confirmed when it and all earlier ones are stored.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ids::Moment;
use metadata::wal::WalId;

use super::step::{Poll, Purpose, WalStep};
use crate::format::{WalObject, WalSlice};
use crate::keys::wal_object;
use crate::mutants::{self, Mutant};
use crate::step::{Outcome, StoreRequest};

/// The number of objects after the last confirmed one that may be written. A takeover relies on it.
pub(super) const UNCONFIRMED_OBJECTS_MAX: u64 = 4;
/// The number of uploads whose median time decides when a slow one gets a second attempt.
const LATENCY_SAMPLES: usize = 31;
/// An earlier second attempt would cost more than it saves.
const HEDGE_DELAY_MIN: Duration = Duration::from_millis(100);
/// The same during a handover, whose writes wait for three uploads in a row. It spares a nearby store the second attempt.
const HURRIED_HEDGE_DELAY: Duration = Duration::from_millis(10);
/// Up to this size, the time of an upload depends on the store and not on the link.
const SMALL_OBJECT_BYTES: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Unstored,
    /// The key exists. It holds either an earlier attempt or a seal.
    Unchecked,
    Stored,
}

#[derive(Debug)]
struct Upload {
    object: WalObject,
    state: State,
    started_at: Moment,
    requests_in_flight: usize,
    /// The time of the one additional attempt.
    hedge_at: Option<Moment>,
}

#[derive(Debug)]
pub(super) struct Uploads {
    pub wal: WalId,
    pub next_number: u64,
    unconfirmed: BTreeMap<u64, Upload>,
    is_sealed: bool,
    latencies: VecDeque<Duration>,
}

impl Uploads {
    pub(super) fn new(wal: WalId) -> Self {
        Self {
            wal,
            next_number: 0,
            unconfirmed: BTreeMap::new(),
            is_sealed: false,
            latencies: VecDeque::new(),
        }
    }

    /// Returns the uploads of the next WAL, which keep the measured latencies.
    pub(super) fn continue_in(self, wal: WalId) -> Self {
        Self {
            latencies: self.latencies,
            ..Self::new(wal)
        }
    }

    pub(super) fn first_unconfirmed(&self) -> u64 {
        self.unconfirmed
            .keys()
            .next()
            .copied()
            .unwrap_or(self.next_number)
    }

    pub(super) fn has_room(&self) -> bool {
        !self.is_sealed && self.next_number - self.first_unconfirmed() < UNCONFIRMED_OBJECTS_MAX
    }

    /// Returns when the oldest upload in progress began.
    pub(super) fn waiting_since(&self) -> Option<Moment> {
        if self.is_sealed {
            return None;
        }
        self.unconfirmed.values().next().map(|upload| upload.started_at)
    }

    pub(super) fn next_hedge_at(&self) -> Option<Moment> {
        self.unconfirmed
            .values()
            .filter_map(|upload| upload.hedge_at)
            .min()
    }

    /// In a hurry, a small object gets its second attempt almost at once.
    pub(super) fn add(&mut self, object: WalObject, is_hurried: bool, now: Moment) {
        let mut sorted = Vec::from(self.latencies.clone());
        sorted.sort_unstable();
        let hedge_at = if is_hurried && object.bytes.len() <= SMALL_OBJECT_BYTES {
            Some(now.after(HURRIED_HEDGE_DELAY))
        } else {
            let median = sorted.get(sorted.len() / 2);
            median.map(|median| now.after(HEDGE_DELAY_MIN.max(2 * *median)))
        };
        let upload = Upload {
            object,
            state: State::Unstored,
            started_at: now,
            requests_in_flight: 0,
            hedge_at,
        };
        self.unconfirmed.insert(self.next_number, upload);
        self.next_number += 1;
    }

    /// Sends the requests that are due, and returns the slices that are newly confirmed.
    pub(super) fn poll(&mut self, poll: &mut Poll<'_>) -> Vec<WalSlice> {
        for (number, upload) in &mut self.unconfirmed {
            let is_slow = upload.hedge_at.take_if(|at| *at <= poll.ctx.now).is_some();
            if self.is_sealed || upload.state == State::Stored || (upload.requests_in_flight > 0 && !is_slow)
            {
                continue;
            }
            let key = wal_object(self.wal, *number);
            let bytes = upload.object.bytes.clone();
            let request = match upload.state {
                State::Unchecked => StoreRequest::Get { key, range: 0..1 },
                _ if mutants::is_selected(Mutant::UnconditionalWalWrite) => StoreRequest::Put {
                    key,
                    parts: vec![bytes],
                },
                _ => StoreRequest::Create { key, bytes },
            };
            upload.requests_in_flight += 1;
            poll.push(Purpose::Upload(self.wal, *number), WalStep::Store(request));
        }
        let mut is_in_order = true;
        let confirmed = self.unconfirmed.extract_if(.., |_, upload| {
            is_in_order &= upload.state == State::Stored || mutants::is_selected(Mutant::ConfirmedOutOfOrder);
            is_in_order && upload.state == State::Stored
        });
        confirmed.flat_map(|(_, upload)| upload.object.slices).collect()
    }

    pub(super) fn complete(&mut self, number: u64, outcome: &Outcome, now: Moment) {
        let Some(upload) = self
            .unconfirmed
            .get_mut(&number)
            .filter(|upload| upload.state != State::Stored)
        else {
            return;
        };
        upload.requests_in_flight -= 1;
        match outcome {
            Outcome::Exists if !mutants::is_selected(Mutant::SealTakenAsOwn) => {
                // The check does not wait for an attempt whose response is late.
                upload.state = State::Unchecked;
                upload.hedge_at = Some(now);
            }
            Outcome::Read(None) => upload.state = State::Unstored,
            Outcome::Read(Some(bytes)) if bytes.is_empty() => self.is_sealed = true,
            Outcome::Done | Outcome::Exists | Outcome::Read(Some(_)) => {
                upload.state = State::Stored;
                self.latencies.push_front(now.since(upload.started_at));
                self.latencies.truncate(LATENCY_SAMPLES);
            }
            _ => {}
        }
    }
}
