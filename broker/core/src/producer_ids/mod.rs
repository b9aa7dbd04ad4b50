//! Producer ids: handed out one by one from blocks that the controller gives (T-12). The next block is asked for
//! before the present one is used up, so that nobody waits for it.

#[cfg(test)]
mod tests;

use std::time::Duration;

use ids::{Moment, ProducerId};

/// How long to wait after the controller refused, or could not be asked.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// A block of producer ids that belongs to this broker alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerIdsBlock {
    /// First id.
    pub first: ProducerId,
    /// How many; Kafka's and ours have 1000.
    pub count: i32,
}

/// No id is at hand, the next block is on its way: the client shall ask again (COORDINATOR_LOAD_IN_PROGRESS).
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no producer ID is available yet")]
pub struct NoProducerIdAvailable;

/// What must be done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Ask the controller for a block, and report what it says.
    RequestBlock,
}

/// What this broker can hand out.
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
    /// Refused; not to be asked again before this.
    BackoffUntil(Moment),
}

impl ProducerIdManager {
    /// Hands out the next id, and says whether a block is to be asked for.
    ///
    /// # Errors
    /// [`NoProducerIdAvailable`] until a block has come.
    pub fn generate(&mut self, now: Moment) -> (Result<ProducerId, NoProducerIdAvailable>, Option<Effect>) {
        if self.current.is_exhausted()
            && let Some(next) = self.next.take()
        {
            self.current = next;
        }
        let taken = self.current.take().ok_or(NoProducerIdAvailable);
        (taken, self.maybe_request_block(now))
    }

    /// Asks for a block if one is needed; to be called at the start, and when a retry is due.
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

    /// When [`Self::maybe_request_block`] is due again after a refusal.
    #[must_use]
    pub fn next_retry(&self) -> Option<Moment> {
        match self.request_state {
            RequestState::BackoffUntil(moment) => Some(moment),
            RequestState::Idle | RequestState::InFlight => None,
        }
    }

    /// The controller gave a block. An empty or impossible one is taken as a refusal.
    pub fn on_block_allocated(&mut self, block: ProducerIdsBlock, now: Moment) {
        let first = block.first.0;
        let count = i64::from(block.count);
        let Some(end) = first.checked_add(count).filter(|_| 0 < count && 0 <= first) else {
            self.on_request_failed(now);
            return;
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

    /// The controller refused, or the question was lost.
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

    /// Less than a tenth is left.
    fn is_nearly_exhausted(self) -> bool {
        (self.end - self.next) * 10 <= self.size
    }
}
