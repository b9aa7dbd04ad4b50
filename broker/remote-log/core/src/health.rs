//! Tracks one kind of request to the object store: how many may run, how long to back off, and what to report.

use std::collections::BTreeMap;
use std::time::Duration;

use ids::Moment;

use crate::keys::{PROBE, WAL};
use crate::step::StoreRequest;

const BACKOFF_MIN: Duration = Duration::from_millis(50);
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// Failures are reported once no request has succeeded for this long.
const FAILING_AFTER: Duration = Duration::from_secs(3);

/// A request that has run for this long is reported.
const SLOW_AFTER: Duration = Duration::from_secs(10);

/// A failure is no longer reported after this time, in which a retry would have failed or become slow.
const FAILURE_EXPIRY: Duration = BACKOFF_MAX.saturating_add(SLOW_AFTER);

/// No limit on the size of a request affects one of this size.
const SMALL_BYTES_MAX: u64 = 256 << 10;

/// The kinds of request. Each has its own limit and health, because a store may permit one and deny another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    Read,
    Write,
    /// Listing and deleting.
    Cleanup,
    /// Writing and reading write-ahead logs. Clients wait for these, so they never queue behind other requests.
    Wal,
}

impl StoreRequest {
    /// Returns the kind of this request.
    pub fn kind(&self) -> RequestKind {
        match self {
            // A listing of all WALs is a sweep, or the rare search after a rollback.
            Self::ListSizes { prefix, .. } if prefix == WAL => RequestKind::Cleanup,
            Self::Create { key, .. } | Self::Get { key, .. } | Self::ListSizes { prefix: key, .. }
                if key.starts_with(WAL) || key == PROBE =>
            {
                RequestKind::Wal
            }
            Self::Get { .. } => RequestKind::Read,
            Self::Put { .. } | Self::Create { .. } => RequestKind::Write,
            Self::List { .. } | Self::ListSizes { .. } | Self::ListFolders { .. } | Self::Delete { .. } => {
                RequestKind::Cleanup
            }
        }
    }
}

/// The state of one kind of request.
#[derive(Debug, Default)]
pub struct StoreHealth {
    /// The start time of each request in flight, by its number.
    in_flight: BTreeMap<u64, Moment>,
    next_request: u64,
    /// The limit that throttling has imposed.
    throttled_to: Option<usize>,
    failures: Option<Failures>,
    /// A request has succeeded since the latest failure.
    has_succeeded: bool,
    /// The time and the message of the latest failure.
    last_error: Option<(Moment, String)>,
}

/// The failures since the last success of a similar request.
#[derive(Debug)]
struct Failures {
    count: u32,
    first_at: Moment,
    /// The size of the last request that failed.
    size_bytes: u64,
}

impl StoreHealth {
    /// Starts a request and returns its number, unless `pool_size` or throttling allows no further one.
    pub fn try_start(&mut self, pool_size: usize, now: Moment) -> Option<u64> {
        if self.throttled_to.unwrap_or(pool_size).min(pool_size) <= self.in_flight.len() {
            return None;
        }
        self.next_request += 1;
        self.in_flight.insert(self.next_request, now);
        self.assert_invariants();
        Some(self.next_request)
    }

    /// Frees a request's place.
    pub fn finish(&mut self, request: u64) {
        self.in_flight.remove(&request);
        self.assert_invariants();
    }

    /// Records a success. It does not end the failures of much larger requests, which a size limit or a slow link causes.
    pub fn on_success(&mut self, size_bytes: u64) {
        self.failures
            .take_if(|failures| failures.size_bytes <= SMALL_BYTES_MAX.max(size_bytes.saturating_mul(2)));
        self.has_succeeded = true;
        self.throttled_to = self.throttled_to.and_then(|limit| limit.checked_add(1));
        self.assert_invariants();
    }

    /// Halves the concurrency, because the store has requested that, or the link is too slow for so many transfers.
    pub fn on_throttled(&mut self) {
        self.throttled_to = Some((self.in_flight.len() / 2).max(1));
        self.assert_invariants();
    }

    /// Records a failure, and returns the time to wait before the next attempt. `random` adds jitter.
    pub fn on_failure(&mut self, message: String, size_bytes: u64, now: Moment, random: u64) -> Duration {
        if self.has_succeeded && self.last_error(now).is_none() {
            self.failures = None;
        }
        self.has_succeeded = false;
        let (count, first_at) = self
            .failures
            .as_ref()
            .map_or((0, now), |failures| (failures.count, failures.first_at));
        self.failures = Some(Failures {
            count: count.saturating_add(1),
            first_at,
            size_bytes,
        });
        self.last_error = Some((now, message));
        // Many requests can fail at once, so the backoff also grows no faster than the outage.
        let backoff = BACKOFF_MIN
            .saturating_mul(2_u32.saturating_pow(count))
            .min(now.since(first_at));
        let half = backoff.clamp(2 * BACKOFF_MIN, BACKOFF_MAX) / 2;
        self.assert_invariants();
        half + Duration::from_micros(random % half.as_micros() as u64)
    }

    /// Returns the message of a recent failure.
    pub fn last_error(&self, now: Moment) -> Option<String> {
        let (at, message) = self.last_error.as_ref()?;
        (now.since(*at) < FAILURE_EXPIRY).then(|| message.clone())
    }

    /// Returns true if a request has succeeded since the latest failure.
    pub fn has_succeeded(&self) -> bool {
        self.has_succeeded
    }

    /// Returns true if a request has failed recently, and no similar one has succeeded since.
    pub fn is_failing(&self, now: Moment) -> bool {
        self.failures.is_some() && self.last_error(now).is_some()
    }

    /// Describes a lasting failure or a request that hangs.
    pub fn problem(&self, now: Moment) -> Option<String> {
        if let (Some(failures), Some((last_at, _))) = (&self.failures, &self.last_error)
            && last_at.since(failures.first_at) >= FAILING_AFTER
            && let Some(message) = self.last_error(now)
        {
            let seconds = now.since(failures.first_at).as_secs();
            return Some(format!("requests have failed for {seconds} s: {message}"));
        }
        let waited = now.since(*self.in_flight.values().next()?);
        (waited >= SLOW_AFTER).then(|| format!("a request has had no response for {} s", waited.as_secs()))
    }

    fn assert_invariants(&self) {
        assert!(
            self.in_flight.len() as u64 <= self.next_request,
            "every request in flight has its own number"
        );
        assert!(
            self.throttled_to != Some(0),
            "throttling allows at least one request"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The sweep once ran in the WAL pool, and so exceeded `remote.log.manager.expiration.thread.pool.size` by one.
    #[test]
    fn only_the_listing_of_a_single_wal_bypasses_the_cleanup_pool() {
        let kind = |prefix: &str| {
            let request = StoreRequest::ListSizes {
                prefix: prefix.to_owned(),
                after: None,
                limit: 1,
            };
            request.kind()
        };
        assert_eq!(kind("wal/"), RequestKind::Cleanup);
        assert_eq!(kind("wal/1-7/"), RequestKind::Wal);
    }
}
