//! The plan of the group whose members use the consumer rebalance protocol (KIP-848).

use std::time::Duration;

use crate::client::ProtocolMix;
use crate::rng::Rng;

/// The members of the consumer group, and the coordinator settings that matter to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsumerGroupPlan {
    /// The number of members.
    pub members: usize,
    pub protocols: ProtocolMix,
    /// `group.consumer.assignment.interval.ms`
    pub assignment_interval: Duration,
    /// The number of members and partitions from which an assignment is computed in a task of its own.
    pub offload_size_min: usize,
    /// `max.message.bytes` of the offsets topic. A small one splits the group's records into several writes.
    pub batch_bytes_max: u32,
}

impl ConsumerGroupPlan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "consumer group");
        Self {
            members: *rng.pick(&[2, 3, 3, 4]),
            protocols: *rng.pick(&[
                ProtocolMix::ConsumerOnly,
                ProtocolMix::ConsumerOnly,
                ProtocolMix::WithEager,
                ProtocolMix::WithCooperative,
                ProtocolMix::WithCooperative,
            ]),
            assignment_interval: Duration::from_millis(*rng.pick(&[0, 100, 500])),
            offload_size_min: *rng.pick(&[0, 6, 1_000]),
            // With the smallest limit, most records are alone in their write, and a downgrade's record does not fit.
            batch_bytes_max: *rng.pick(&[1_024, 1_400, 1_400, 1 << 20, 1 << 20]),
        }
    }
}
