//! More brokers lose power than the guarantee allows. Records may then be lost, but not in silence.

use std::path::Path;
use std::time::Duration;

use host::Disk;
use ids::{BrokerId, Offset, PartitionId, PartitionIndex};

use super::World;
use super::loss_witnesses::LossWitnesses;
use crate::message::NodeId;
use crate::observation::{Incarnation, Observation};
use crate::plan::Fault;
use crate::rng::Rng;

const HIGH_WATERMARKS: &str = "/data/replication-offset-checkpoint";

impl World {
    /// Cuts the power of most brokers, and kills the others. They return in any order.
    pub(super) fn cut_excess_power(&mut self, fault: Fault) -> Option<String> {
        let mut rng = Rng::new(fault.entropy, "excess-power-loss");
        let mut witnesses = LossWitnesses::default();
        for (id, state) in self.latest_image.clone().partitions() {
            witnesses.leader_epochs.insert(id, state.leader_epoch);
            self.accept_data_loss(id, None);
        }
        let mut victims = Vec::new();
        for broker in self.brokers.keys().copied().collect::<Vec<_>>() {
            let downtime = rng.duration(Duration::from_millis(50), Duration::from_secs(12));
            if self.crash(NodeId::Broker(broker), downtime) && rng.per_mille(750) {
                self.lose_unsynced(broker, rng.next_u64());
                victims.push(broker);
            }
            for (partition, high_watermark) in self.checkpointed_high_watermarks(broker) {
                witnesses
                    .checkpoints
                    .insert((BrokerId(broker), partition), high_watermark);
            }
        }
        self.loss_witnesses = Some(witnesses);
        Some(format!(
            "brokers {victims:?} lose power, and the others are killed"
        ))
    }

    fn checkpointed_high_watermarks(&self, broker: i32) -> Vec<(PartitionId, Offset)> {
        let entry = |line: &str| {
            let mut fields = line.split(' ');
            let topic = self.latest_image.topic_by_name(fields.next()?)?.id;
            let index = PartitionIndex(fields.next()?.parse().ok()?);
            Some((PartitionId { topic, index }, Offset(fields.next()?.parse().ok()?)))
        };
        let mut entries = Vec::new();
        for disk in &self.disks[&broker] {
            let bytes = disk
                .read_file(Path::new(HIGH_WATERMARKS), 1 << 20)
                .unwrap_or_default();
            entries.extend(String::from_utf8_lossy(&bytes).lines().filter_map(entry));
        }
        entries
    }

    /// Follows what the brokers know, and reports a truncation of committed records to the checkers.
    pub(super) fn track_loss_witnesses(&mut self, observation: &Observation) {
        let Some(witnesses) = &mut self.loss_witnesses else {
            return;
        };
        match *observation {
            Observation::Opened {
                by,
                partition,
                log_end,
                ..
            } => self.track_opened_log(by, partition, log_end),
            Observation::HighWatermarkMoved {
                by, partition, to, ..
            } => {
                witnesses.high_watermarks.insert((by, partition), to);
            }
            Observation::Truncated { by, partition, to } => {
                let known = witnesses.high_watermarks.entry((by, partition)).or_default();
                if to < *known {
                    let end = std::mem::replace(known, to);
                    self.observe(&Observation::LossWitnessed {
                        broker: by.broker,
                        partition,
                        end,
                    });
                }
            }
            _ => {}
        }
    }

    fn track_opened_log(&mut self, by: Incarnation, partition: PartitionId, log_end: Offset) {
        let Some(witnesses) = &mut self.loss_witnesses else {
            return;
        };
        let checkpoint = witnesses
            .checkpoints
            .remove(&(by.broker, partition))
            .unwrap_or_default();
        witnesses
            .high_watermarks
            .insert((by, partition), checkpoint.min(log_end));
        if log_end < checkpoint {
            witnesses.short_logs.push((by.broker, partition, checkpoint));
        }
    }

    /// Reports each checkpoint whose last record the converged cluster no longer has.
    pub(super) fn finish_loss_witnesses(&mut self) {
        let Some(witnesses) = self.loss_witnesses.take() else {
            return;
        };
        for (broker, partition, end) in witnesses.short_logs {
            let last_epoch = self
                .log_of(broker, partition)
                .filter(|log| end <= log.log_end())
                .and_then(|log| log.view().epochs().epoch_for_offset(Offset(end.0 - 1)));
            if last_epoch.is_none() || witnesses.leader_epochs.get(&partition) < last_epoch.as_ref() {
                self.observe(&Observation::LossWitnessed {
                    broker,
                    partition,
                    end,
                });
            }
        }
    }
}
