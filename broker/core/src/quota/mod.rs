//! How much somebody may take in a time, and how long he is to wait once he took more.
//!
//! Whatever is taken costs the time in which the quota would have given it, and time pays. Kafka counts what was taken in the last
//! eleven seconds instead: whoever takes all of it at once then gets nothing for as long, and what is larger than all of it never
//! gets through. Here the rate is the quota's from the first seconds on, whatever the sizes are. Must not know what is taken, or
//! by whom.

#[cfg(test)]
mod tests;

use std::num::NonZeroU64;
use std::time::Duration;

use ids::Moment;

/// Units that a limit of 1 has: quotas may be fractions.
const MILLIONTHS: u128 = 1_000_000;

/// The time that a quota looks at: `quota.window.num` times `quota.window.size.seconds`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaWindows {
    pub count: u32,
    /// How long each is.
    pub size: Duration,
}

impl QuotaWindows {
    /// All of them.
    #[must_use]
    pub fn total(self) -> Duration {
        self.size.saturating_mul(self.count)
    }

    /// What somebody may take at once who took nothing for long: as in Kafka, that of all windows but the one that has just begun.
    fn max_burst(self) -> Duration {
        self.size.saturating_mul(self.count.saturating_sub(1).max(1))
    }
}

/// A limit, in millionths of a unit each second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaRate(NonZeroU64);

impl QuotaRate {
    /// So many millionths; less than one of them is one.
    #[must_use]
    pub fn from_millionths(millionths: u64) -> Self {
        Self(NonZeroU64::new(millionths).unwrap_or(NonZeroU64::MIN))
    }

    /// What it gives in a time.
    #[must_use]
    pub fn amount_in(self, time: Duration) -> u64 {
        let given = time.as_nanos().saturating_mul(u128::from(self.0.get())) / MILLIONTHS / NANOS;
        u64::try_from(given).unwrap_or(u64::MAX)
    }

    /// The time in which it gives so much.
    fn time_for(self, amount: u64) -> Duration {
        let nanos = u128::from(amount) * MILLIONTHS * NANOS / u128::from(self.0.get());
        Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }
}

const NANOS: u128 = 1_000_000_000;

/// What somebody has taken under one quota, as the time that it costs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(alias = "TokenBucket")]
pub struct QuotaBucket {
    windows: QuotaWindows,
    /// What was not paid yet at `seen`. What is above `windows.saved_max()` is owed.
    used: Duration,
    updated_at: Moment,
}

impl QuotaBucket {
    /// Of somebody who has just come: he may take at once what one window gives. With all that can be saved up his first half
    /// minute would be a third above the quota.
    #[must_use]
    pub fn new(windows: QuotaWindows, now: Moment) -> Self {
        Self {
            used: windows.max_burst().saturating_sub(windows.size),
            ..Self::full(windows, now)
        }
    }

    /// Of somebody who took nothing for long.
    #[must_use]
    pub fn full(windows: QuotaWindows, now: Moment) -> Self {
        Self {
            windows,
            used: Duration::ZERO,
            updated_at: now,
        }
    }

    /// How long it takes until nothing is owed.
    #[must_use]
    pub fn throttle_time(&self, now: Moment) -> Duration {
        self.outstanding(now).saturating_sub(self.windows.max_burst())
    }

    /// Takes, however much it is. `sharers` have this account together: each answers for as much as all windows give and no more,
    /// so that nobody waits for ever for what was too large, or for what others took who have gone.
    pub fn record(&mut self, amount: u64, limit: QuotaRate, connections: u32, now: Moment) {
        let throttle_max = self.windows.total().saturating_mul(connections.max(1));
        let max = self.windows.max_burst().saturating_add(throttle_max);
        self.used = self
            .outstanding(now)
            .saturating_add(limit.time_for(amount))
            .min(max);
        self.updated_at = self.updated_at.max(now);
    }

    /// Takes where nothing is owed after that.
    ///
    /// # Errors
    /// How long it takes until there is enough; nothing is taken.
    pub fn try_record(&mut self, amount: u64, limit: QuotaRate, now: Moment) -> Result<(), Duration> {
        let mut after = *self;
        after.record(amount, limit, 1, now);
        let throttle_time = after.throttle_time(now);
        if throttle_time.is_zero() {
            *self = after;
            return Ok(());
        }
        Err(throttle_time)
    }

    /// Whether it says no more than a new one would.
    #[must_use]
    pub fn is_idle(&self, now: Moment) -> bool {
        self.outstanding(now).is_zero()
    }

    fn outstanding(&self, now: Moment) -> Duration {
        self.used.saturating_sub(now.since(self.updated_at))
    }
}
