//! Combines the commits of all partitions of a broker, so that the controllers' load does not grow with the data.

use std::collections::VecDeque;
use std::time::Duration;

use ids::Moment;
use metadata::remote_log::{COMMIT_CHANGES_MAX, RemoteChange};
use metadata::wal::{LeaderRequest, WalRequest};

/// The minimum time before a commit for which clients wait.
const URGENT_INTERVAL: Duration = Duration::from_millis(50);
/// The minimum time between two commits of a broker.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

/// The changes that wait for the next commit, each with its sender. A sender has at most one.
#[derive(Debug)]
pub struct CommitQueue<Sender> {
    waiting: VecDeque<(RemoteChange, Sender)>,
    next_at: Moment,
    urgent_at: Moment,
    is_hurried: bool,
}

impl<Sender> Default for CommitQueue<Sender> {
    fn default() -> Self {
        Self {
            waiting: VecDeque::new(),
            next_at: Moment::START,
            urgent_at: Moment::START,
            is_hurried: false,
        }
    }
}

impl<Sender> CommitQueue<Sender> {
    /// Adds a change.
    pub fn push(&mut self, change: RemoteChange, sender: Sender) {
        match change {
            RemoteChange::Wal(
                WalRequest::Open { .. }
                | WalRequest::Report(_)
                | WalRequest::Prepared(_)
                | WalRequest::Leader(_, _, LeaderRequest::CheckEpoch | LeaderRequest::HandOver(_)),
            ) => {
                self.next_at = self.urgent_at;
                self.waiting.push_front((change, sender));
            }
            _ => self.waiting.push_back((change, sender)),
        }
        self.assert_invariants();
    }

    /// Makes every change urgent, while a handover waits for a flush. Returns true if that differs from before.
    pub fn set_hurried(&mut self, is_hurried: bool) -> bool {
        let was_hurried = std::mem::replace(&mut self.is_hurried, is_hurried);
        self.assert_invariants();
        was_hurried != is_hurried
    }

    /// Returns when the next commit is due, or `None` if nothing waits.
    pub fn due_at(&self) -> Option<Moment> {
        let due_at = if self.is_hurried {
            self.urgent_at
        } else {
            self.next_at
        };
        (!self.waiting.is_empty()).then_some(due_at)
    }

    /// Returns the changes of the next commit, if it is due.
    pub fn take_due(&mut self, now: Moment) -> Option<(Vec<RemoteChange>, Vec<Sender>)> {
        if now < self.due_at()? {
            return None;
        }
        self.next_at = now.after(COMMIT_INTERVAL);
        self.urgent_at = now.after(URGENT_INTERVAL);
        self.assert_invariants();
        Some(
            self.waiting
                .drain(..self.waiting.len().min(COMMIT_CHANGES_MAX))
                .unzip(),
        )
    }

    fn assert_invariants(&self) {
        assert!(
            self.urgent_at <= self.next_at,
            "an urgent change never delays a commit"
        );
    }
}
