//! Hands out producer IDs from blocks that the controller allocates (T-12). The next block is requested before the
//! current one runs out, so that clients do not wait for it.

#[cfg(test)]
mod tests;

use std::time::Duration;

use ids::{Moment, ProducerId};

/// The delay before a failed block request is retried.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// A block of producer IDs reserved for this broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdsBlock {
    pub first: ProducerId,
    /// The block size: 1000, as in Kafka.
    pub count: i32,
}

/// No producer ID is available until the next block arrives. The client should retry (COORDINATOR_LOAD_IN_PROGRESS).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no producer ID is available yet")]
pub struct NoProducerIdAvailable;

/// An action for the shell to execute.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Request a block from the controller, and report the result.
    RequestBlock,
}

/// The producer IDs that this broker can hand out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[doc(alias = "RPCProducerIdManager")]
pub struct ProducerIdManager {
    current: IdRange,
    next: Option<IdRange>,
    request_state: RequestState,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct IdRange {
    next: i64,
    /// Exclusive.
    end: i64,
    size: i64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum RequestState {
    #[default]
    Idle,
    InFlight,
    /// The last request failed. Do not retry before this time.
    BackoffUntil(Moment),
}

impl ProducerIdManager {
    /// Returns the next producer ID, and an effect if a block must be requested.
    ///
    /// # Errors
    /// [`NoProducerIdAvailable`] until a block has arrived.
    pub fn generate(&mut self, now: Moment) -> (Result<ProducerId, NoProducerIdAvailable>, Option<Effect>) {
        if self.current.is_exhausted()
            && let Some(next) = self.next.take()
        {
            self.current = next;
        }
        let taken = self.current.take().ok_or(NoProducerIdAvailable);
        (taken, self.maybe_request_block(now))
    }

    /// Drops the blocks that another cluster may have too, once the controller allocates unique IDs. Call it before
    /// [`Self::generate`].
    pub fn on_next_unallocated(&mut self, next: ProducerId) {
        let is_outdated = |range: &IdRange| {
            next >= ProducerId::FIRST_UNIQUE && ProducerId(range.next) < ProducerId::FIRST_UNIQUE
        };
        self.next.take_if(|range| is_outdated(range));
        if is_outdated(&self.current) {
            self.current = IdRange::default();
        }
    }

    /// Requests a block if one is needed. Call it at startup and when a retry is due.
    #[must_use]
    pub fn maybe_request_block(&mut self, now: Moment) -> Option<Effect> {
        let can_request = match self.request_state {
            RequestState::Idle => true,
            RequestState::InFlight => false,
            RequestState::BackoffUntil(moment) => moment <= now,
        };
        if !can_request || self.next.is_some() || !self.current.is_nearly_exhausted() {
            return None;
        }
        self.request_state = RequestState::InFlight;
        Some(Effect::RequestBlock)
    }

    /// Returns when [`Self::maybe_request_block`] is due after a failed request.
    #[must_use]
    pub fn next_retry(&self) -> Option<Moment> {
        match self.request_state {
            RequestState::BackoffUntil(moment) => Some(moment),
            RequestState::Idle | RequestState::InFlight => None,
        }
    }

    /// Stores a block from the controller. An empty or invalid block counts as a failed request.
    pub fn on_block_allocated(&mut self, block: ProducerIdsBlock, now: Moment) {
        let first = block.first.0;
        let count = i64::from(block.count);
        let end = match first.checked_add(count) {
            Some(end) if count > 0 && first >= 0 => end,
            _ => return self.on_request_failed(now),
        };
        self.request_state = RequestState::Idle;
        let range = IdRange {
            next: first,
            end,
            size: count,
        };
        if self.current.is_exhausted() {
            self.current = range;
        } else {
            self.next = Some(range);
        }
    }

    /// Schedules a retry after the request was rejected or lost.
    pub fn on_request_failed(&mut self, now: Moment) {
        self.request_state = RequestState::BackoffUntil(now.after(RETRY_BACKOFF));
    }
}

impl IdRange {
    fn take(&mut self) -> Option<ProducerId> {
        if self.is_exhausted() {
            return None;
        }
        let id = ProducerId(self.next);
        self.next += 1;
        Some(id)
    }

    fn is_exhausted(self) -> bool {
        self.end <= self.next
    }

    /// Returns true if at most a tenth of the block is left.
    fn is_nearly_exhausted(self) -> bool {
        (self.end - self.next) * 10 <= self.size
    }
}
