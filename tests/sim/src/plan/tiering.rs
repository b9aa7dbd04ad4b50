//! The plan of a run with tiered topics. Its sizes and intervals are tiny, so that every run pages, trims, evicts and sweeps.

use std::time::Duration;

use metadata::diskless::DISKLESS_ENABLE;
use metadata::tiering::INTERNAL_TOPICS;
use remote_log::{PackSettings, RemoteSettings};

use super::diskless::{DisklessPlan, TopicKind};
use crate::message::{DEAD_LETTERS, LEDGER, MIRRORED};
use crate::rng::Rng;

/// Two plain topics at most, and the topic of the transactions.
const TOPICS_MAX: usize = 3;

/// The object store and the tiered topics of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TieringPlan {
    pub settings: RemoteSettings,
    /// `segment.bytes` of the tiered topics.
    pub segment_bytes: u32,
    /// `log.retention.check.interval.ms`
    pub check_interval: Duration,
    /// `follower.fetch.last.tiered.offset.enable`
    pub follows_from_remote_end: bool,
    /// The longest time that a request or a response takes while the store is healthy.
    pub latency_max: Duration,
    /// Requests per thousand that go wrong outside of any fault.
    pub failed_per_mille: u64,
    /// One more consumer starts after this percentage of the safety phase, when the first records are remote.
    pub late_reader_percent: u32,
    /// If set, the plain topics may have a total retention or turn tiering off. The transactions' topic always may.
    pub deletes_plain_records: bool,
    /// Set if some topics are diskless.
    pub diskless: Option<DisklessPlan>,
    topics: [TieredTopicPlan; TOPICS_MAX],
}

/// The configuration of one tiered topic, with Kafka's special values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct TieredTopicPlan {
    retention_bytes: i64,
    retention_ms: i64,
    local_retention_bytes: i64,
    local_retention_ms: i64,
    copy_lag_ms: i64,
}

/// The states between which an operator switches a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TieringMode {
    Enabled,
    CopyDisabled,
    Disabled,
}

impl TieringPlan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut rng = Rng::new(seed, "tiering");
        let millis = Duration::from_millis;
        Self {
            settings: RemoteSettings {
                task_interval: millis(*rng.pick(&[100, 300, 900])),
                delete_delay: millis(*rng.pick(&[50, 400, 1500])),
                sweep_interval: millis(*rng.pick(&[1500, 5000])),
                takeover_delay: millis(*rng.pick(&[100, 1500])),
                segment_bytes: *rng.pick(&[400, 800, 4096]),
                chunk_bytes: *rng.pick(&[1, 250]),
                page_segments: *rng.pick(&[3, 5, 12]),
                request_keys: *rng.pick(&[4, 16, 1000]),
                download_bytes_min: 300,
                download_bytes_max: 1200,
                record_cache_bytes: *rng.pick(&[8_000, 32_000]),
                index_cache_bytes: *rng.pick(&[24_000, 200_000]),
                packs: pack_settings(seed),
            },
            segment_bytes: *rng.pick(&[400, 700, 1500]),
            check_interval: millis(*rng.pick(&[200, 700])),
            follows_from_remote_end: rng.per_mille(500),
            latency_max: millis(*rng.pick(&[2, 10, 40])),
            failed_per_mille: *rng.pick(&[0, 10, 40]),
            late_reader_percent: *rng.pick(&[50, 75, 100]),
            topics: std::array::from_fn(|_| TieredTopicPlan::generate(&mut rng)),
            deletes_plain_records: rng.per_mille(500),
            diskless: None,
        }
    }

    /// Returns where a topic keeps its records. A tiered topic counts as such even while its tiering is off.
    #[must_use]
    pub fn kind(&self, topic: &str) -> TopicKind {
        match self.diskless {
            Some(plan) => plan.kind(topic),
            None if is_never_tiered(topic) => TopicKind::Classic,
            None => TopicKind::Tiered,
        }
    }

    /// Returns true if the log start offset of a topic may move.
    #[must_use]
    pub fn may_delete_records(&self, topic: &str) -> bool {
        (self.deletes_plain_records && !is_never_tiered(topic)) || [LEDGER, MIRRORED].contains(&topic)
    }

    /// Returns the overrides that put the topic with this index and name into a mode.
    #[must_use]
    pub fn topic_configs(&self, index: usize, name: &str, mode: TieringMode) -> Vec<(String, String)> {
        let topic = self.topics[index.min(TOPICS_MAX - 1)];

        let total = |limit: i64| if self.may_delete_records(name) { limit } else { -1 };
        let is_copy_disabled = mode == TieringMode::CopyDisabled;
        let local = |limit: i64| if is_copy_disabled { -2 } else { limit };
        let configs = [
            (
                "remote.storage.enable",
                (mode != TieringMode::Disabled).to_string(),
            ),
            ("remote.log.delete.on.disable", "true".to_owned()),
            ("remote.log.copy.disable", is_copy_disabled.to_string()),
            ("remote.copy.lag.ms", topic.copy_lag_ms.to_string()),
            ("retention.bytes", total(topic.retention_bytes).to_string()),
            ("retention.ms", total(topic.retention_ms).to_string()),
            (
                "local.retention.bytes",
                local(topic.local_retention_bytes).to_string(),
            ),
            ("local.retention.ms", local(topic.local_retention_ms).to_string()),
        ];
        let configs = configs.into_iter().map(|(key, value)| (key.to_owned(), value));
        match self.kind(name) {
            TopicKind::Classic => Vec::new(),
            TopicKind::Tiered => configs.collect(),
            TopicKind::Diskless => configs
                .filter(|(key, _)| key.starts_with("retention."))
                .chain([(DISKLESS_ENABLE.to_owned(), true.to_string())])
                .collect(),
        }
    }
}

fn is_never_tiered(topic: &str) -> bool {
    INTERNAL_TOPICS.contains(&topic) || topic == DEAD_LETTERS
}

fn pack_settings(seed: u64) -> PackSettings {
    let mut rng = Rng::new(seed, "packs");
    let millis = Duration::from_millis;
    PackSettings {
        item_bytes_max: *rng.pick(&[300, 1000, 4000]),
        linger: millis(*rng.pick(&[5, 40])),
        merge_interval: millis(*rng.pick(&[500, 4000])),
        merge_segments: *rng.pick(&[3, 8, 24]),
        // Like the product's, the delay exceeds the commit interval. A shorter one can reject every commit of a pack.
        cutoff_delay: millis(*rng.pick(&[1100, 1500])),
    }
}

impl TieredTopicPlan {
    fn generate(rng: &mut Rng) -> Self {
        let (local_retention_bytes, local_retention_ms) =
            *rng.pick(&[(0, -2), (500, -2), (2000, -2), (-2, 300), (1000, 1500)]);
        Self {
            retention_bytes: *rng.pick(&[-1, -1, -1, 2500, 6000]),
            retention_ms: *rng.pick(&[-1, -1, -1, -1, 3000, 7000]),
            local_retention_bytes,
            local_retention_ms,
            copy_lag_ms: *rng.pick(&[0, 0, 300]),
        }
    }
}
