//! Client quotas: how much a client may use over time, and its throttle time when it uses more.
//!
//! This is a token bucket measured in time: usage costs the time that the quota needs to provide it, and elapsed time
//! pays that off. Kafka instead sums the usage of the last eleven seconds. There, a client that uses everything at once
//! gets nothing for that long, and a request larger than the total never gets through. Here the rate matches the quota
//! from the first seconds on, for any request size. This module must not know what is measured, or for which client.

#[cfg(test)]
mod tests;

use std::num::NonZeroU64;
use std::time::Duration;

use ids::Moment;

/// The fixed-point scale of a rate, because quotas may be fractional.
const MILLIONTHS: u128 = 1_000_000;

/// The quota windows: `quota.window.num` windows of `quota.window.size.seconds` each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaWindows {
    pub count: u32,
    pub size: Duration,
}

impl QuotaWindows {
    /// Returns the total length of all windows.
    #[must_use]
    pub fn total(self) -> Duration {
        self.size.saturating_mul(self.count)
    }

    /// Returns the burst allowed after a long idle time. As in Kafka, it covers all windows but the one that has just
    /// started.
    fn max_burst(self) -> Duration {
        self.size.saturating_mul(self.count.saturating_sub(1).max(1))
    }
}

/// A rate limit, in millionths of a unit per second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaRate(NonZeroU64);

impl QuotaRate {
    /// Creates a rate of at least one millionth.
    #[must_use]
    pub fn from_millionths(millionths: u64) -> Self {
        Self(NonZeroU64::new(millionths).unwrap_or(NonZeroU64::MIN))
    }

    /// Returns the amount that the rate allows in `time`.
    #[must_use]
    pub fn amount_in(self, time: Duration) -> u64 {
        let given = time.as_nanos().saturating_mul(u128::from(self.0.get())) / MILLIONTHS / NANOS;
        u64::try_from(given).unwrap_or(u64::MAX)
    }

    /// Returns the time in which the rate allows `amount`.
    fn time_for(self, amount: u64) -> Duration {
        let nanos = u128::from(amount) * MILLIONTHS * NANOS / u128::from(self.0.get());
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }
}

const NANOS: u128 = 1_000_000_000;

/// The usage under one quota, measured as the time that it costs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "TokenBucket")]
pub struct QuotaBucket {
    windows: QuotaWindows,
    /// The usage not yet paid off at `updated_at`. The part above `windows.max_burst()` is the throttle time.
    used: Duration,
    updated_at: Moment,
    /// The rate at which `used` was charged. `None` until there is one.
    rate: Option<QuotaRate>,
    /// The cost of the largest request since the client was last within its quota.
    largest_cost: Duration,
}

impl QuotaBucket {
    /// Creates the bucket of a new client, with a burst of one window. With the full burst, its first 30 seconds would
    /// exceed the quota by a third.
    #[must_use]
    pub fn new(windows: QuotaWindows, now: Moment) -> Self {
        Self {
            used: windows.max_burst().saturating_sub(windows.size),
            ..Self::full(windows, now)
        }
    }

    /// Creates a bucket with the full burst, as after a long idle time.
    #[must_use]
    pub fn full(windows: QuotaWindows, now: Moment) -> Self {
        Self {
            windows,
            used: Duration::ZERO,
            updated_at: now,
            rate: None,
            largest_cost: Duration::ZERO,
        }
    }

    /// Returns the time until the client is within its quota again.
    #[must_use]
    pub fn throttle_time(&self, now: Moment) -> Duration {
        self.outstanding(now).saturating_sub(self.windows.max_burst())
    }

    /// Applies a changed quota. A higher rate pays off the debt sooner. A lower one applies only to later usage, which
    /// keeps a client from being throttled for hours for what it was allowed to use.
    pub fn set_rate(&mut self, rate: QuotaRate, now: Moment) {
        if let Some(old) = self.rate.replace(rate).filter(|old| old.0 < rate.0) {
            let debt = self.throttle_time(now);
            let nanos = debt.as_nanos().saturating_mul(old.0.get().into()) / u128::from(rate.0.get());
            let remaining = Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX));
            self.used = self.outstanding(now) - debt + remaining;
            self.updated_at = self.updated_at.max(now);
            self.largest_cost = self.largest_cost.min(remaining);
        }
    }

    /// Records any amount of usage. `connections` is the number of connections that share the bucket.
    ///
    /// A connection is muted after one request, so the debt is capped at one request per connection, or at the total
    /// window length if that is more. The cap only keeps clients from waiting for the usage of closed connections.
    pub fn record(&mut self, amount: u64, limit: QuotaRate, connections: u32, now: Moment) {
        self.set_rate(limit, now);
        if self.throttle_time(now).is_zero() {
            self.largest_cost = Duration::ZERO;
        }
        let cost = limit.time_for(amount);
        let outstanding = self.outstanding(now);
        self.largest_cost = self.largest_cost.max(cost);
        let debt_max = self
            .windows
            .total()
            .max(self.largest_cost)
            .saturating_mul(connections.max(1));
        let max = self.windows.max_burst().saturating_add(debt_max).max(outstanding);
        self.used = outstanding.saturating_add(cost).min(max);
        self.updated_at = self.updated_at.max(now);
    }

    /// Records usage only if it causes no throttling.
    ///
    /// # Errors
    /// The time until the amount is available. Nothing is recorded.
    pub fn try_record(&mut self, amount: u64, limit: QuotaRate, now: Moment) -> Result<(), Duration> {
        self.set_rate(limit, now);
        let mut after = *self;
        after.record(amount, limit, 1, now);
        let throttle_time = after.throttle_time(now);
        if throttle_time.is_zero() {
            *self = after;
            return Ok(());
        }
        Err(throttle_time)
    }

    /// Returns true if all usage is paid off, so that the bucket can be dropped.
    #[must_use]
    pub fn is_idle(&self, now: Moment) -> bool {
        self.outstanding(now).is_zero()
    }

    fn outstanding(&self, now: Moment) -> Duration {
        self.used.saturating_sub(now.since(self.updated_at))
    }
}
