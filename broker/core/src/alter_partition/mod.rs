//! Queue of AlterPartition requests to the controller (Kafka's `AlterPartitionManager`). A broker has one request in
//! flight, and the next request carries all queued ISR proposals. A proposal is never abandoned, because the controller
//! may already have applied it (R3.56).

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use ids::{Moment, PartitionId};

use crate::replica::IsrProposal;

/// The delay before a failed request is retried (R3.56).
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// The ISR proposals of the partitions that this broker leads.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AlterPartitionManager {
    unsent: BTreeMap<PartitionId, IsrProposal>,
    in_flight: BTreeMap<PartitionId, IsrProposal>,
    /// The proposals of the last completed request, which was sent at `sent_at`. An identical proposal is a retry.
    completed: BTreeMap<PartitionId, IsrProposal>,
    sent_at: Moment,
    not_before: Moment,
}

impl AlterPartitionManager {
    /// Queues a proposal, replacing an unsent one for the same partition. A proposal that was just rejected backs off
    /// first, because the cause of the rejection needs time to change.
    pub fn submit(&mut self, proposal: IsrProposal) {
        if self.completed.get(&proposal.partition) == Some(&proposal) {
            self.not_before = self.not_before.max(self.sent_at.after(RETRY_BACKOFF));
        }
        self.unsent.insert(proposal.partition, proposal);
    }

    /// Drops the unsent proposal of a partition that this broker no longer leads.
    pub fn cancel(&mut self, partition: PartitionId) {
        self.unsent.remove(&partition);
    }

    /// Returns all queued proposals as the next request, or `None` if no request is due or one is in flight.
    #[must_use]
    pub fn next_request(&mut self, now: Moment) -> Option<Vec<IsrProposal>> {
        if !self.in_flight.is_empty() || self.unsent.is_empty() || now < self.not_before {
            return None;
        }
        self.in_flight = std::mem::take(&mut self.unsent);
        self.sent_at = now;
        Some(self.in_flight.values().cloned().collect())
    }

    /// Returns when [`Self::next_request`] is due, or `None` if nothing is queued or a request is in flight.
    #[must_use]
    pub fn next_send(&self) -> Option<Moment> {
        (self.in_flight.is_empty() && !self.unsent.is_empty()).then_some(self.not_before)
    }

    /// Marks the in-flight request as completed. The shell passes each partition's result to its replica.
    pub fn completed(&mut self) {
        self.completed = std::mem::take(&mut self.in_flight);
    }

    /// Requeues the in-flight request after a top-level error, an inactive controller or a lost response. A newer
    /// proposal for the same partition takes precedence.
    pub fn on_request_failed(&mut self, now: Moment) {
        for (partition, proposal) in std::mem::take(&mut self.in_flight) {
            self.unsent.entry(partition).or_insert(proposal);
        }
        self.not_before = now.after(RETRY_BACKOFF);
    }
}
