//! Test fixture: a share partition with a log of batches, its stored state, and a manual clock.

use std::ops::Range;
use std::time::Duration;

use ids::{LeaderEpoch, Moment, Offset};
use metadata::image::Image;

use crate::*;

/// An acquired range as its first offset, its end and its delivery count.
pub type Acquired = (i64, i64, i16);

pub fn offsets(range: Range<i64>) -> Range<Offset> {
    Offset(range.start)..Offset(range.end)
}

pub struct Leader {
    pub partition: SharePartition,
    pub stored: StoredState,
    pub log: Vec<LogBatch>,
    pub log_start: i64,
    pub memory: MemoryPressure,
    pub now: Moment,
}

impl Leader {
    /// Creates a leader with Kafka's defaults, whose log has these batches.
    pub fn new(batches: impl IntoIterator<Item = Range<i64>>) -> Self {
        let config = ShareConfig::resolve(&Image::default(), DeliverySettings::DEFAULT, &"g".into());
        let stored = StoredState::default();
        let batch = |range| LogBatch {
            offsets: offsets(range),
            is_deliverable: true,
        };
        Self {
            partition: SharePartition::new(config, &stored, LeaderEpoch(0), Offset::ZERO, Moment::START),
            stored,
            log: batches.into_iter().map(batch).collect(),
            log_start: 0,
            memory: MemoryPressure::Normal,
            now: Moment::START,
        }
    }

    pub fn with_dead_letters(mut self) -> Self {
        self.partition.config.dead_letters = Some(DeadLetterConfig {
            topic: "dlq.jobs".to_owned(),
            copies_records: false,
        });
        self
    }

    /// Replaces the share partition with one that a new leader loads.
    pub fn fail_over(&mut self) {
        self.partition = SharePartition::new(
            self.partition.config.clone(),
            &self.stored,
            LeaderEpoch(1),
            Offset::ZERO,
            self.now,
        );
    }

    pub fn advance(&mut self, millis: u64) {
        self.now = self.now.after(Duration::from_millis(millis));
        self.partition.tick(self.now);
    }

    /// Commits the next write, if there is one.
    pub fn store(&mut self) {
        if let Some(update) = self.partition.start_write(self.now) {
            self.stored.progress.merge(&update.change);
            self.partition.on_written();
        }
    }

    pub fn availability(&mut self) -> Availability {
        let end = self.log.last().map_or(0, |batch| batch.offsets.end.0);
        let bounds = FetchBounds {
            readable: offsets(self.log_start..end),
            memory: self.memory,
        };
        self.partition.availability(&bounds, self.now)
    }

    /// Fetches whole batches.
    pub fn fetch(&mut self, member: &str, records_max: i64) -> Vec<Acquired> {
        self.fetch_with(
            member,
            &mut AcquireBudget::new(AcquireMode::BatchOptimized(500), records_max),
        )
    }

    /// Renews the lease if needed, and fetches.
    pub fn fetch_with(&mut self, member: &str, budget: &mut AcquireBudget) -> Vec<Acquired> {
        if self.availability() == Availability::AwaitingLease {
            self.store();
        }
        let Availability::From(from) = self.availability() else {
            return Vec::new();
        };
        let batches: Vec<_> = self
            .log
            .iter()
            .filter(|batch| from < batch.offsets.end)
            .cloned()
            .collect();
        let log = LogBatches {
            offsets: from..batches.last().unwrap().offsets.end,
            batches,
        };
        let acquired = self
            .partition
            .acquire(&member.into(), &log, self.memory, budget, self.now);
        acquired
            .iter()
            .map(|range| (range.offsets.start.0, range.offsets.end.0, range.delivery_count))
            .collect()
    }

    pub fn acknowledge(
        &mut self,
        member: &str,
        all: &[(Range<i64>, AcknowledgeType)],
    ) -> Result<Option<ChangeId>, AcknowledgeRefusal> {
        let all: Vec<_> = all
            .iter()
            .map(|(range, kind)| Acknowledgement {
                offsets: offsets(range.clone()),
                kind: *kind,
            })
            .collect();
        self.partition.acknowledge(&member.into(), &all, self.now)
    }

    pub fn start(&self) -> i64 {
        self.partition.in_flight_offsets().start.0
    }
}
