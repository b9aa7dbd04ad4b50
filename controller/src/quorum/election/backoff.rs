//! Delays elections on slow disks and starved processors, where openraft's fixed timers would start one after another.
//!
//! - After a vote, a member backs off for as long as the vote took to sync. The other voters need that time too.
//! - A follower that was paused first reads the heartbeats that arrived meanwhile.
//! - If the leader or the follower is starved, the follower extends the leader's lease, and reports that in its response.
//!
//! With a fast disk and enough processor time, none of these delays an election. This module must not grant a vote or
//! start an election: it only withholds them.

use std::sync::Arc;
use std::time::Duration;

use host::Entropy;
use openraft::async_runtime::Instant;
use openraft::type_config::TypeConfigExt;
use parking_lot::Mutex;

use crate::quorum::pauses::{ALLOWANCE_MAX, PauseDetector};
use crate::quorum::storage::write_times::{BlockingWrite, WriteTimes};
use crate::quorum::types::{RaftInstant, TypeConfig};

/// The longest backoff before jitter, so that one stalled write does not block elections for as long again.
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// Decides whether this member takes part in an election now.
pub struct ElectionBackoff {
    /// The lease that openraft grants to a leader with each message.
    lease: Duration,
    writes: WriteTimes,
    pauses: Arc<PauseDetector>,
    entropy: Arc<dyn Entropy>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    last_leader_message: Option<RaftInstant>,
    /// The end of the longest lease extension that was promised.
    extended_until: Option<RaftInstant>,
    /// The end of the last blocking write, and of the backoff that was drawn for it.
    after_write: Option<(RaftInstant, RaftInstant)>,
}

impl ElectionBackoff {
    /// Creates the backoff of a starting member.
    pub fn new(
        lease: Duration,
        writes: WriteTimes,
        pauses: Arc<PauseDetector>,
        entropy: Arc<dyn Entropy>,
    ) -> ElectionBackoff {
        ElectionBackoff {
            lease,
            writes,
            pauses,
            entropy,
            state: Mutex::default(),
        }
    }

    /// Records a message in which the leader requests a lease extension, usually of zero. Returns the extension that this
    /// member promises.
    pub fn on_leader_message(&self, requested: Duration) -> Duration {
        let extension = requested.min(ALLOWANCE_MAX).max(self.pauses.allowance());
        let mut state = self.state.lock();
        let now = TypeConfig::now();
        state.last_leader_message = Some(now);
        if !extension.is_zero() {
            state.extended_until = state.extended_until.max(Some(now + self.lease + extension));
        }
        extension
    }

    /// Returns true while a leader relies on this member not to vote.
    pub fn is_lease_extended(&self) -> bool {
        self.state
            .lock()
            .extended_until
            .is_some_and(|end| TypeConfig::now() < end)
    }

    /// Returns true if this member may send or grant a pre-vote.
    pub fn allows_pre_vote(&self) -> bool {
        !self.is_lease_extended() && !self.was_just_paused() && !self.is_backing_off()
    }

    fn was_just_paused(&self) -> bool {
        let Some(last) = self.state.lock().last_leader_message else {
            return false;
        };
        let pause = self.pauses.last_pause_in(last, last + self.lease);
        pause.is_some_and(|pause| pause.end.elapsed() < pause.length.min(self.lease))
    }

    fn is_backing_off(&self) -> bool {
        let (at, took) = match self.writes.last_blocking() {
            None => return false,
            Some(BlockingWrite::InProgress) => return true,
            Some(BlockingWrite::Done { at, took }) => (at, took),
        };
        let mut state = self.state.lock();
        if Some(at) < state.last_leader_message {
            return false;
        }
        let drawn = state.after_write.filter(|(write, _)| *write == at);
        let end = drawn.map_or_else(|| at + self.draw_backoff(took), |(_, end)| end);
        state.after_write = Some((at, end));
        TypeConfig::now() < end
    }

    /// The jitter is as large as the backoff, so that candidates with a split vote do not stand together again.
    fn draw_backoff(&self, write_time: Duration) -> Duration {
        let base = (write_time + self.pauses.allowance()).min(BACKOFF_MAX);
        let percent = u32::try_from(self.entropy.next_u64() % 100).expect("a percentage must fit in a u32");
        base + base * percent / 100
    }
}

#[cfg(test)]
mod tests {
    use host::SeededEntropy;

    use super::*;
    use crate::quorum::pauses::tests::{advance, started};

    fn backoff() -> ElectionBackoff {
        let (lease, entropy) = (Duration::from_millis(300), Arc::new(SeededEntropy::new(1)));
        ElectionBackoff::new(lease, WriteTimes::default(), Arc::new(started()), entropy)
    }

    #[tokio::test(start_paused = true)]
    async fn healthy_member_is_never_delayed() {
        let backoff = backoff();
        assert_eq!(backoff.on_leader_message(Duration::ZERO), Duration::ZERO);
        assert!(backoff.allows_pre_vote());
    }

    #[tokio::test(start_paused = true)]
    async fn slow_vote_delays_the_next_election_by_one_to_two_times_its_duration() {
        let backoff = backoff();
        let write = async {
            advance(&backoff.pauses, 80, 25).await;
            backoff.allows_pre_vote()
        };
        assert!(!backoff.writes.blocking(write).await);
        advance(&backoff.pauses, 79, 25).await;
        assert!(!backoff.allows_pre_vote());
        advance(&backoff.pauses, 81, 25).await;
        assert!(backoff.allows_pre_vote());
    }

    #[tokio::test(start_paused = true)]
    async fn message_from_the_new_leader_ends_the_backoff() {
        let backoff = backoff();
        backoff.writes.blocking(advance(&backoff.pauses, 80, 25)).await;
        advance(&backoff.pauses, 1, 25).await;
        backoff.on_leader_message(Duration::ZERO);
        assert!(backoff.allows_pre_vote());
    }

    #[tokio::test(start_paused = true)]
    async fn paused_follower_waits_one_lease_for_the_leader() {
        let backoff = backoff();
        backoff.on_leader_message(Duration::ZERO);
        tokio::time::advance(Duration::from_secs(3)).await;
        assert!(!backoff.allows_pre_vote());
        advance(&backoff.pauses, 12, 25).await;
        assert!(backoff.allows_pre_vote());
    }

    #[tokio::test(start_paused = true)]
    async fn starved_follower_keeps_the_extension_that_it_promised() {
        let backoff = backoff();
        advance(&backoff.pauses, 20, 225).await;
        assert_eq!(
            backoff.on_leader_message(Duration::ZERO),
            Duration::from_millis(1_600)
        );
        advance(&backoff.pauses, 75, 25).await;
        assert!(backoff.is_lease_extended());
        advance(&backoff.pauses, 1, 25).await;
        assert!(backoff.allows_pre_vote());
    }

    #[tokio::test(start_paused = true)]
    async fn leader_gets_a_bounded_extension() {
        assert_eq!(backoff().on_leader_message(Duration::MAX), ALLOWANCE_MAX);
    }
}
