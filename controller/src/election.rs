//! Classifies the leader election in a committed partition change.

use metadata::delta::PartitionDelta;
use metadata::record::LeaderRecovery;

/// The set that a partition's new leader came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeaderSource {
    Isr,
    /// The ELR, whose members have all committed records.
    Elr,
    /// Neither the ISR nor the ELR.
    Unclean,
}

impl LeaderSource {
    /// Returns the source of the new leader, if the change elected one.
    pub fn from_delta(PartitionDelta { before, after }: &PartitionDelta) -> Option<LeaderSource> {
        let before = before.as_ref()?;
        let leader = after.leader?;
        if after.leader_epoch == before.leader_epoch {
            return None;
        }
        // The change that adds the last new replica to the ISR also completes the reassignment, and may elect that
        // replica.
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
