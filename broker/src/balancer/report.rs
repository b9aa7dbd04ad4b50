//! Measures this broker's disks, logs and traffic.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use broker_state::Node;
use grpc::v1;
use ids::{LeaderEpoch, Moment, PartitionId};

use super::local_moves::LocalMoves;

/// This many logs fit into one message. The smallest idle ones are left out, and still count in their disk's usage.
const LOGS_MAX: usize = 100_000;

/// The interval until a controller has named one.
const FIRST_INTERVAL: Duration = Duration::from_secs(1);

/// The state between two reports.
pub(super) struct Reporter {
    interval: Duration,
    disk_limit_percent: Option<u64>,
    local_moves: LocalMoves,
    sampled_at: Moment,
    /// The bytes produced to and consumed from each leader at that time.
    totals: BTreeMap<(PartitionId, LeaderEpoch), [u64; 2]>,
}

impl Reporter {
    pub(super) fn new(now: Moment) -> Self {
        Self {
            interval: FIRST_INTERVAL,
            disk_limit_percent: None,
            local_moves: LocalMoves::default(),
            sampled_at: now,
            totals: BTreeMap::new(),
        }
    }

    pub(super) fn interval(&self) -> Duration {
        self.interval
    }

    pub(super) fn configure(&mut self, reply: &v1::ReportLoadReply) {
        self.interval = Duration::from_millis(reply.interval_ms);
        self.disk_limit_percent = reply.disk_limit_percent;
    }

    /// Returns the next report. Blocks on the disks.
    pub(super) fn measure(&mut self, node: &Node) -> v1::ReportLoadRequest {
        self.local_moves.follow(node);
        let rates = self.sample_rates(node);
        let moves = node.moves.all();
        let mut logs = Vec::new();
        for handle in node.partitions.all() {
            let log_move = moves.get(&handle.id);
            let failure = handle.copy_failure();
            let log = v1::LogLoad {
                topic_id: handle.id.topic.to_string(),
                partition: handle.id.index.0,
                size_bytes: handle.log.size_bytes(),
                log_end: handle.log.bounds().log_end.0,
                rates: rates.get(&handle.id).copied(),
                is_moving: log_move.is_some(),
                is_move_abandoned: self.local_moves.is_abandoned(node, &handle),
                moved_bytes: log_move.map(|log_move| log_move.progress.size_bytes),
                copy_failure: failure.map_or(v1::CopyFailure::None, Into::into).into(),
            };
            if log.log_end > 0 || failure.is_some() {
                logs.push((handle.dir(), log));
            }
        }
        logs.sort_by_key(|(_, log)| {
            Reverse((
                log.rates.map_or(0, |rates| rates.produced + rates.consumed),
                log.size_bytes,
            ))
        });
        logs.truncate(LOGS_MAX);
        let usage = node.dirs.measure_usage(self.disk_limit_percent);
        let disks = usage.into_iter().map(|(dir, disk)| v1::DiskLoad {
            directory: disk.directory.to_string(),
            capacity_bytes: disk.capacity_bytes,
            used_bytes: disk.used_bytes,
            logs: logs
                .extract_if(.., |(log_dir, _)| *log_dir == dir)
                .map(|(_, log)| log)
                .collect(),
        });
        v1::ReportLoadRequest {
            broker: node.id.0,
            broker_epoch: node.epoch().map_or(-1, |epoch| epoch.0),
            disks: disks.collect(),
        }
    }

    /// Returns the rates since the previous sample, unless that is too recent for them to mean anything.
    fn sample_rates(&mut self, node: &Node) -> BTreeMap<PartitionId, v1::ByteRates> {
        let mut rates = BTreeMap::new();
        let elapsed = node.now().since(self.sampled_at);
        if elapsed <= self.interval / 2 {
            return rates;
        }
        self.sampled_at = self.sampled_at.after(elapsed);
        let rate =
            |before: u64, after: u64| (after.saturating_sub(before) as f64 / elapsed.as_secs_f64()) as u64;
        let previous = std::mem::take(&mut self.totals);
        for handle in node
            .partitions
            .all()
            .into_iter()
            .filter(|handle| handle.is_leader())
        {
            let leadership = (handle.id, handle.snapshot.load().view.leader_epoch);
            let totals =
                [&handle.produced_bytes, &handle.consumed_bytes].map(|bytes| bytes.load(Ordering::Relaxed));
            if let Some(before) = previous.get(&leadership) {
                rates.insert(
                    handle.id,
                    v1::ByteRates {
                        produced: rate(before[0], totals[0]),
                        consumed: rate(before[1], totals[1]),
                    },
                );
            }
            self.totals.insert(leadership, totals);
        }
        rates
    }
}
