//! The plan of the share group (KIP-932).

use std::time::Duration;

use broker_core::fetch::IsolationLevel;
use share_groups_core::{DeadLetterConfig, DeliverySettings, OffsetReset, ShareConfig};

use crate::message::DEAD_LETTERS;
use crate::rng::Rng;

/// The workers of the share group, and its configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareGroupPlan {
    pub workers: usize,
    pub delivery: DeliverySettings,
    pub has_dead_letter_topic: bool,
    pub coordinator: share_groups_core::Settings,
    /// `share.coordinator.state.topic.num.partitions`
    pub state_partitions: usize,
}

impl ShareGroupPlan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "share group");
        Self {
            workers: *rng.pick(&[2, 3, 4]),
            delivery: DeliverySettings {
                lock_duration: Duration::from_millis(*rng.pick(&[400, 1_000, 2_000])),
                delivery_count_limit: *rng.pick(&[2, 3, 5]),
                in_flight_max: *rng.pick(&[50, 200, 2_000]),
            },
            has_dead_letter_topic: rng.per_mille(500),
            coordinator: share_groups_core::Settings {
                updates_per_snapshot: *rng.pick(&[0, 5, 500]),
                prune_interval: Duration::from_millis(*rng.pick(&[500, 2_000, 300_000])),
            },
            state_partitions: *rng.pick(&[1, 2]),
        }
    }

    /// Returns the group's configuration.
    #[must_use]
    pub fn config(&self) -> ShareConfig {
        ShareConfig {
            delivery: self.delivery,
            offset_reset: OffsetReset::Earliest,
            isolation: IsolationLevel::ReadCommitted,
            allows_renew: true,
            dead_letters: self.has_dead_letter_topic.then(|| DeadLetterConfig {
                topic: DEAD_LETTERS.to_owned(),
                copies_records: false,
            }),
        }
    }
}
