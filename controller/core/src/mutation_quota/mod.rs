//! How much of the metadata a client may change: `controller_mutation_rate` (R2.50 to R2.52, Q-4).
//!
//! ```text
//!  Debts ── before a command ──► Allowance ── each topic that it creates, grows or deletes ──► Budget ──► Debts
//! ```
//!
//! A partition that is created or deleted costs time, a second divided by the rate, and time that passes pays for it. Whoever
//! owes more than a window is refused, or told to wait: a token bucket, told by when it will be full again.
//!
//! Must not: know the quotas of brokers, or write anything. A new active controller begins with nobody owing anything.

mod accounts;

use std::time::Duration;

use metadata::image::Image;
use metadata::record::Record;

use crate::refusal::Refusal;

pub use accounts::MutationAccounts;

/// What one client may still change when his command is looked at.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ControllerMutationQuota")]
pub struct MutationQuota {
    /// `None` where he has no quota.
    limit: Option<RateLimit>,
    /// Where his command came before: so many partitions the log has of it. Taken in the same order, the same are refused.
    granted: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RateLimit {
    /// What a partition costs.
    cost_per_partition: Duration,
    /// What he owes already.
    debt: Duration,
    /// What he may owe.
    window: Duration,
}

impl MutationQuota {
    /// The same for a command that came before, and changed so many partitions.
    #[must_use]
    pub fn for_retry(self, granted: u32) -> MutationQuota {
        MutationQuota {
            granted: Some(granted),
            ..self
        }
    }

    /// Begins with a command. A strict one is refused what is too much, any other is paid for later.
    #[must_use]
    pub fn start(self, is_strict: bool) -> QuotaUsage {
        QuotaUsage {
            quota: self,
            is_strict,
            partitions: 0,
            is_exceeded: false,
        }
    }
}

/// What a command has taken of an allowance.
#[derive(Clone, Copy, Debug)]
pub struct QuotaUsage {
    quota: MutationQuota,
    is_strict: bool,
    partitions: u32,
    is_exceeded: bool,
}

impl QuotaUsage {
    /// Takes what a topic costs, all or nothing. The last that is granted may cost more than is left.
    ///
    /// # Errors
    /// [`Refusal::ThrottlingQuotaExceeded`].
    pub fn acquire(&mut self, partitions: usize) -> Result<(), Refusal> {
        if self.is_strict && self.is_exhausted() {
            self.is_exceeded = true;
            return Err(Refusal::ThrottlingQuotaExceeded {
                throttle_ms: self.throttle_ms(),
            });
        }
        let partitions = u32::try_from(partitions).unwrap_or(u32::MAX);
        self.partitions = self.partitions.saturating_add(partitions);
        self.is_exceeded = !self.is_strict && self.is_exhausted();
        Ok(())
    }

    /// How many partitions it took.
    #[must_use]
    pub fn partitions(&self) -> u32 {
        self.partitions
    }

    /// For so long the client is to ask nothing more; 0 where nothing was too much.
    #[must_use]
    pub fn throttle_ms(&self) -> i32 {
        let Some(limit) = self.quota.limit.filter(|_| self.is_exceeded) else {
            return 0;
        };
        let excess = self.debt(limit).saturating_sub(limit.window);
        i32::try_from(excess.as_micros().div_ceil(1000)).unwrap_or(i32::MAX)
    }

    fn is_exhausted(&self) -> bool {
        match (self.quota.granted, self.quota.limit) {
            (Some(granted), _) => granted <= self.partitions,
            (None, Some(limit)) => limit.window < self.debt(limit),
            (None, None) => false,
        }
    }

    fn debt(&self, limit: RateLimit) -> Duration {
        let taken = match self.quota.granted {
            // It is among what he owes.
            Some(_) => Duration::ZERO,
            None => limit.cost_per_partition.saturating_mul(self.partitions),
        };
        limit.debt.saturating_add(taken)
    }
}

/// How many partitions these records create and delete.
#[must_use]
pub fn partitions_changed(before: &Image, records: &[Record]) -> u32 {
    let counts = records.iter().map(|record| match record {
        Record::PartitionCreated(_) => 1,
        Record::TopicDeleted { topic } => before.topics.get(topic).map_or(0, |topic| topic.partitions.len()),
        _ => 0,
    });
    u32::try_from(counts.sum::<usize>()).unwrap_or(u32::MAX)
}
