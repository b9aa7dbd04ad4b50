//! The quota on metadata mutations, `controller_mutation_rate` (R2.50 to R2.52, Q-4).
//!
//! ```text
//!  MutationAccounts ── before a command ──► MutationQuota ── per topic ──► QuotaUsage ──► MutationAccounts
//! ```
//!
//! Creating or deleting a partition adds 1/rate seconds of debt, and elapsed time repays it. A client whose debt
//! exceeds the window is rejected or throttled. This is a token bucket, represented by the time at which it is full
//! again.
//!
//! This module must not know the brokers' quotas, or write records. A new active controller starts with no debts.

mod accounts;

use std::time::Duration;

use metadata::image::Image;
use metadata::record::Record;

use crate::refusal::Refusal;

pub use accounts::MutationAccounts;

/// A client's remaining quota when its command is decided.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(alias = "ControllerMutationQuota")]
pub struct MutationQuota {
    /// `None` if the client has no quota.
    limit: Option<RateLimit>,
    /// For a retry, the number of partitions that the first attempt changed. Acquiring in the same order rejects the
    /// same topics.
    granted: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct RateLimit {
    cost_per_partition: Duration,
    debt: Duration,
    /// The maximum debt.
    window: Duration,
}

impl MutationQuota {
    /// Returns the quota for a retry of a command that changed `granted` partitions.
    #[must_use]
    pub fn for_retry(self, granted: u32) -> MutationQuota {
        MutationQuota {
            granted: Some(granted),
            ..self
        }
    }

    /// Starts tracking a command. In strict mode the excess is rejected; otherwise it is applied and the client is
    /// throttled.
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

/// The quota that one command has used.
#[derive(Clone, Copy, Debug)]
pub struct QuotaUsage {
    quota: MutationQuota,
    is_strict: bool,
    partitions: u32,
    is_exceeded: bool,
}

impl QuotaUsage {
    /// Acquires the quota for one topic, all or nothing. The last granted topic may overdraw the quota.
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

    /// Returns the number of partitions acquired.
    #[must_use]
    pub fn partitions(&self) -> u32 {
        self.partitions
    }

    /// Returns the client's throttle time, or 0 if the quota was not exceeded.
    #[must_use]
    pub fn throttle_ms(&self) -> i32 {
        if !self.is_exceeded {
            return 0;
        }
        let Some(limit) = self.quota.limit else {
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
            // The first attempt was already charged.
            Some(_) => Duration::ZERO,
            None => limit.cost_per_partition.saturating_mul(self.partitions),
        };
        limit.debt.saturating_add(taken)
    }
}

/// Returns the number of partitions that these records create or delete.
#[must_use]
pub fn partitions_changed(before: &Image, records: &[Record]) -> u32 {
    let counts = records.iter().map(|record| match record {
        Record::PartitionCreated(_) => 1,
        Record::TopicDeleted { topic } => before.topics.get(topic).map_or(0, |topic| topic.partitions.len()),
        _ => 0,
    });
    u32::try_from(counts.sum::<usize>()).unwrap_or(u32::MAX)
}
