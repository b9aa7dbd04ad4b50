//! Byte limits of a fetch: how much each partition may return, and whether to respond immediately (F-10 to F-12).

use std::time::Duration;

/// A size in a request that is negative but must not be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid negative size: {0} bytes")]
pub struct NegativeSize(pub i32);

/// The size limits of one fetch request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchLimits {
    /// The request's limit in bytes. Old Fetch versions have none.
    pub request_max: Option<u64>,
    /// `fetch.max.bytes`.
    pub broker_max: u64,
    /// The bytes that the client's quota still allows.
    pub quota_max: u64,
    /// The minimum number of bytes to wait for before responding.
    pub min_bytes: u64,
}

/// The byte limit for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionLimit {
    /// Up to this many bytes, but at least one whole batch of any size. Applies while the response is empty, so that
    /// the client always makes progress (F-11).
    OneBatchOrUpTo(u64),
    /// Up to this many bytes, or nothing if the first batch does not fit (F-11).
    UpTo(u64),
}

/// The bytes used and remaining in one fetch request. Partitions draw on it in the order in which they are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FetchBudget {
    remaining: u64,
    min_bytes: u64,
    bytes_read: u64,
}

/// The result of reading all partitions, apart from the byte count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOutcome {
    /// Nothing needs to be reported before more records arrive.
    Normal,
    /// Some partition has an error, a diverging epoch, a preferred replica, or more records in a later segment.
    RespondImmediately,
}

impl FetchBudget {
    /// Creates the full budget of a request (F-10).
    #[must_use]
    pub fn new(sizes: FetchLimits) -> Self {
        let max = sizes
            .request_max
            .unwrap_or(u64::MAX)
            .min(sizes.broker_max)
            .min(sizes.quota_max);
        Self {
            remaining: max,
            min_bytes: sizes.min_bytes.min(max),
            bytes_read: 0,
        }
    }

    /// Returns the limit for the next partition, given that partition's own limit.
    ///
    /// # Errors
    /// [`NegativeSize`]: the response has an error for this partition only (F-10).
    pub fn next_partition(&self, partition_max: i32) -> Result<PartitionLimit, NegativeSize> {
        let limit = u64::try_from(partition_max).map_err(|_| NegativeSize(partition_max))?;
        let limit = limit.min(self.remaining);
        Ok(if self.bytes_read == 0 {
            PartitionLimit::OneBatchOrUpTo(limit)
        } else {
            PartitionLimit::UpTo(limit)
        })
    }

    /// Records the bytes read from a partition. Only the first partition with records may exceed the budget.
    pub fn consume(&mut self, bytes: u64) {
        assert!(
            self.bytes_read == 0 || bytes <= self.remaining,
            "a partition must not exceed the budget unless it is the first with records"
        );
        self.remaining = self.remaining.saturating_sub(bytes);
        self.bytes_read += bytes;
    }

    /// Returns the bytes read so far.
    #[must_use]
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read
    }

    /// Returns the number of bytes that completes a delayed fetch.
    #[must_use]
    pub fn min_bytes(&self) -> u64 {
        self.min_bytes
    }

    /// Returns true if the response should be sent now (F-12). Otherwise the fetch waits for more data or until
    /// `max_wait` has passed.
    #[must_use]
    pub fn should_respond_now(&self, max_wait: Duration, outcome: ReadOutcome) -> bool {
        max_wait.is_zero() || self.bytes_read >= self.min_bytes || outcome == ReadOutcome::RespondImmediately
    }
}
