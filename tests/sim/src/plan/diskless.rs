//! The plan of a run with diskless topics. Its sizes and intervals are tiny, so that every run flushes, trims and evicts.

use std::time::Duration;

use coordinator_core::{GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC};
use remote_log::WalSettings;

use crate::message::{DEAD_LETTERS, LEDGER, MIRRORED};
use crate::rng::Rng;

const TOPICS: [&str; 6] = [
    "topic-0",
    "topic-1",
    LEDGER,
    GROUP_METADATA_TOPIC,
    TRANSACTION_STATE_TOPIC,
    SHARE_STATE_TOPIC,
];

/// Where a topic keeps its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicKind {
    Classic,
    Tiered,
    Diskless,
}

/// The write-ahead logs (WALs) of a run, and the kinds of its topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DisklessPlan {
    pub wal: WalSettings,
    kinds: [TopicKind; TOPICS.len()],
}

impl DisklessPlan {
    /// A log rejects a batch that exceeds its segments, and a group then needs one WAL write for each of its records.
    pub const OFFSETS_SEGMENT_BYTES_MIN: u32 = 8 * 1024;

    pub(super) fn generate(seed: u64) -> Self {
        use TopicKind::{Classic, Diskless, Tiered};
        let mut rng = Rng::new(seed, "diskless");
        let millis = Duration::from_millis;
        let is_mixed = rng.per_mille(300);
        Self {
            kinds: TOPICS.map(|name| match name {
                _ if !is_mixed => Diskless,
                "topic-0" => Diskless,
                "topic-1" | LEDGER => *rng.pick(&[Classic, Tiered, Diskless]),
                _ => *rng.pick(&[Classic, Diskless]),
            }),
            wal: WalSettings {
                interval: millis(*rng.pick(&[20, 60, 150])),
                urgent_interval: millis(10),
                object_bytes: *rng.pick(&[300, 1000, 8000]),
                flush_interval: millis(*rng.pick(&[400, 1500, 4000])),
                flush_bytes: *rng.pick(&[3_000, 20_000]),
                unconfirmed_bytes_max: *rng.pick(&[2_000, 50_000]),
                unflushed_bytes_max: *rng.pick(&[25_000, 200_000]),
                cache_bytes: *rng.pick(&[0, 3_000, 1 << 20]),
                failing_after: millis(*rng.pick(&[1500, 4000])),
                request_keys: *rng.pick(&[4, 16, 1000]),
                directory_bytes: *rng.pick(&[50, 1000]),
            },
        }
    }

    /// Returns a plan whose brokers keep their disks, because a topic is classic.
    pub(super) fn with_classic_topic(mut self) -> Self {
        self.kinds[TOPICS.len() - 1] = TopicKind::Classic;
        self
    }

    /// Returns true if every topic is diskless, so that no disk has anything of value.
    #[must_use]
    pub fn is_exclusive(&self) -> bool {
        self.kinds.iter().all(|kind| *kind == TopicKind::Diskless)
    }

    pub(super) fn kind(&self, topic: &str) -> TopicKind {
        let topic = match topic {
            MIRRORED => "topic-1",
            DEAD_LETTERS => SHARE_STATE_TOPIC,
            _ => topic,
        };
        let index = TOPICS.iter().position(|name| *name == topic);
        index.map_or(TopicKind::Classic, |index| self.kinds[index])
    }
}
