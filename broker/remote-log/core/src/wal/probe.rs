//! Tests whether this broker can write a WAL and take one over, and reports the result to the controller.
//!
//! The test creates one object until the store says that it exists. A store that accepts it twice ignores the condition,
//! and would let a deposed leader overwrite a seal. The test then lists a WAL, as a takeover does.

use bytes::Bytes;
use ids::{MetadataOffset, Moment};
use metadata::wal::{StoreReport, WalId, WalRequest};

use super::step::{Poll, Purpose, Retry, WalStep};
use crate::keys::{PROBE, wal_prefix};
use crate::settings::WalSettings;
use crate::step::{Outcome, StoreRequest};

/// No WAL has this ID, so the listing is empty.
const UNUSED_WAL: WalId = WalId {
    opened_at: MetadataOffset(0),
    writer: 0,
};

#[derive(Debug, Default)]
pub(super) struct Prober {
    /// The store has rejected a conditional write, as it must.
    pub is_verified: bool,
    pub ignores_conditions: bool,
    /// The start of the test in progress.
    started_at: Option<Moment>,
    has_created: bool,
    /// The next offset of the image when the request in flight was sent.
    in_flight: Option<MetadataOffset>,
    /// The same for a write that has passed, while the listing has not.
    written_at: Option<MetadataOffset>,
    /// The store has refused an upload, so no test counts until this time. It may still accept the test's small object.
    distrusted_until: Moment,
    paused_until: Moment,
    result: Option<StoreReport>,
    pub report: Retry,
}

impl Prober {
    /// Starts a test, because a request has failed or hangs since this time.
    pub(super) fn suspect(&mut self, since: Moment, now: Moment) {
        if self.paused_until <= now {
            self.started_at.get_or_insert(since.max(self.paused_until));
        }
    }

    pub(super) fn on_upload(&mut self, outcome: &Outcome, settings: &WalSettings, now: Moment) {
        match outcome {
            Outcome::Refused(_) => {
                self.started_at.get_or_insert(now);
                self.distrusted_until = now.after(6 * settings.failing_after);
            }
            Outcome::Done => self.distrusted_until = now,
            _ => {}
        }
    }

    pub(super) fn poll(&mut self, poll: &mut Poll<'_>) {
        let image = poll.ctx.image;
        let now = poll.ctx.now;
        // The controller moves partitions only to a broker whose store has worked since another one's failed.
        let is_outdated = |own: StoreReport| {
            image
                .wal
                .reports
                .values()
                .any(|report| !report.is_working && own.checked_at <= report.checked_at)
        };
        if self.result.is_none_or(is_outdated) {
            self.suspect(now, now);
        }
        let is_failing = self.ignores_conditions
            || self
                .started_at
                .is_some_and(|at| now.since(at) >= poll.settings.failing_after);
        if is_failing && self.result.is_none_or(|report| report.is_working) {
            self.result = Some(StoreReport {
                is_working: false,
                checked_at: image.next_offset,
            });
        }
        if self.started_at.is_some()
            && self.in_flight.is_none()
            && poll.ctx.is_store_verified
            && !self.ignores_conditions
            && self.distrusted_until <= now
        {
            self.in_flight = Some(image.next_offset);
            poll.push(Purpose::Probe, WalStep::Store(self.next_request()));
        }
        let Some(result) = self.result else {
            return;
        };
        if !image
            .brokers
            .get(&poll.me)
            .is_some_and(|broker| broker.is_active())
        {
            return;
        }
        let is_known = |report: &StoreReport| {
            *report == result || (report.is_working && result.is_working && !is_outdated(*report))
        };
        if !image.wal.reports.get(&poll.me).is_some_and(is_known) {
            poll.commit(&mut self.report, Purpose::Report, WalRequest::Report(result));
        }
    }

    fn next_request(&self) -> StoreRequest {
        match self.written_at {
            None => StoreRequest::Create {
                key: PROBE.to_owned(),
                bytes: Bytes::from_static(b"millrace"),
            },
            Some(_) => StoreRequest::ListSizes {
                prefix: wal_prefix(UNUSED_WAL),
                after: None,
                limit: 1,
            },
        }
    }

    pub(super) fn complete(&mut self, outcome: &Outcome, settings: &WalSettings, now: Moment) {
        let sent_at = self.in_flight.take();
        match outcome {
            Outcome::Done => {
                self.ignores_conditions = self.has_created;
                self.has_created = true;
            }
            Outcome::Exists => {
                self.is_verified = true;
                self.has_created = false;
                self.written_at = sent_at;
            }
            Outcome::ListedSizes(_) if now < self.distrusted_until => self.written_at = None,
            Outcome::ListedSizes(_) => {
                let mut checked_at = self.written_at.take().unwrap_or_default();
                self.paused_until = now.after(settings.failing_after / 10);
                if self.result.is_some_and(|report| !report.is_working) {
                    // After an outage, the first broker to notice its end must not attract all partitions.
                    checked_at = MetadataOffset(0);
                    self.paused_until = now.after(settings.failing_after);
                }
                self.started_at = None;
                self.result = Some(StoreReport {
                    is_working: true,
                    checked_at,
                });
            }
            // Only the failed request is repeated, so that the store's last error stays the one that matters.
            _ => {}
        }
    }
}
