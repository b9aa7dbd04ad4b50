//! How a partition came by its leader, as far as a committed change shows it.

use metadata::delta::PartitionDelta;
use metadata::record::LeaderRecovery;

/// Whom a partition got for its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderSource {
    /// One of the ISR.
    Isr,
    /// One that was known to hold all that is committed.
    Elr,
    /// Any other.
    Unclean,
}

impl LeaderSource {
    /// The one in a change, if there is one.
    pub fn from_delta(PartitionDelta { before, after }: &PartitionDelta) -> Option<LeaderSource> {
        let before = before.as_ref()?;
        let leader = after
            .leader
            .filter(|_| after.leader_epoch != before.leader_epoch)?;
        // The change that takes the last new replica into the ISR also ends a reassignment, and may make it the leader.
        let has_joined = before.is_reassigning() && after.recovery == LeaderRecovery::Recovered;
        Some(
            if before.isr.contains(&leader) || (has_joined && !before.isr.is_empty()) {
                LeaderSource::Isr
            } else if before.elr.contains(&leader) {
                LeaderSource::Elr
            } else {
                LeaderSource::Unclean
            },
        )
    }
}
