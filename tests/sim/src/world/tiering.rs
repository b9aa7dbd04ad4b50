//! Tiered topics: their late reader, the operator who turns tiering off and on, and their convergence.

use controller_core::command::{AlterConfigs, Command, ConfigAlteration, ConfigChange, ConfigOperation};
use ids::{BrokerId, Offset, PartitionId};
use metadata::image::Image;
use metadata::record::ConfigResource;
use remote_log::keys::PACKS;

use super::{NodeSlot, World};
use crate::client::{self, Consumer};
use crate::coverage::Mark;
use crate::observation::Observation;
use crate::plan::{Fault, TieringMode, TopicKind};
use crate::rng::Rng;
use crate::setup;
use crate::store::TieringEvent;

const LATE_READER: u32 = 150;

impl World {
    pub(super) fn populate_tiering(&mut self, brokers: &[BrokerId]) {
        let Some(plan) = self.plan.tiering else { return };
        self.observe(&Observation::Tiering(TieringEvent::Configured(plan.settings)));
        if let Some(diskless) = plan.diskless {
            self.observe(&Observation::Tiering(TieringEvent::WalConfigured(diskless.wal)));
        }
        if !self.plan.unclean {
            let mut reader = Consumer::new(
                LATE_READER,
                brokers.to_vec(),
                self.plan.follower_reads_per_mille,
                self.plan.order_seed(),
            );
            reader.starts_at = self.plan.safety * plan.late_reader_percent / 100;
            reader.resets_to_log_start = true;
            self.consumers.insert(LATE_READER, NodeSlot::running(reader));
        }
    }

    /// Stops the copying of a topic, or turns its tiering off.
    pub(super) fn disable_tiering(&mut self, fault: Fault) -> Option<String> {
        let mode = *Rng::new(fault.entropy, "mode").pick(&[TieringMode::CopyDisabled, TieringMode::Disabled]);
        self.set_tiering_mode(fault, mode)
    }

    /// Undoes [`Self::disable_tiering`] in most cases.
    pub(super) fn enable_tiering(&mut self, fault: Fault) {
        if !self.healed
            && !fault.entropy.is_multiple_of(4)
            && let Some(description) = self.set_tiering_mode(fault, TieringMode::Enabled)
        {
            self.log_trace(description);
        }
    }

    fn set_tiering_mode(&mut self, fault: Fault, mode: TieringMode) -> Option<String> {
        let topics = setup::topics(&self.plan)
            .into_iter()
            .map(|(name, _)| name)
            .enumerate();
        let plan = self.plan.tiering?;
        let topics: Vec<_> = topics
            .filter(|(_, name)| plan.kind(name) == TopicKind::Tiered)
            .collect();
        if topics.is_empty() {
            return None;
        }
        let (index, name) = Rng::new(fault.entropy, "topic").pick(&topics);
        let mode = match mode {
            TieringMode::Disabled if !plan.may_delete_records(name) => TieringMode::CopyDisabled,
            mode => mode,
        };
        let configs = plan.topic_configs(*index, name, mode).into_iter();
        let resources = vec![ConfigAlteration {
            resource: ConfigResource::Topic(name.clone()),
            change: ConfigChange::Incremental(
                configs
                    .map(|(key, value)| (key, ConfigOperation::Set(value)))
                    .collect(),
            ),
        }];
        self.send_command(
            self.active()?,
            Command::AlterConfigs(AlterConfigs {
                controllers: [].into(),
                resources,
                validate_only: false,
            }),
        );
        Some(format!("the tiering of {name} becomes {mode:?}"))
    }

    pub(super) fn track_tiering(&mut self, event: &TieringEvent) {
        match event {
            TieringEvent::Committed(partition, batches) => {
                self.track_remote_batches(*partition, batches);
                let records = batches.iter().flat_map(|batch| {
                    client::decode_records(*partition, Offset::ZERO, batch.bytes.clone()).0
                });
                self.tiering
                    .committed
                    .extend(records.map(|record| ((record.partition, record.offset), record.payload)));
            }
            TieringEvent::StartMoved {
                partition, log_start, ..
            } => self.track_log_start(*partition, *log_start),
            TieringEvent::Deleted(keys) if keys.iter().any(|key| key.ends_with(".page")) => {
                self.coverage.hit(Mark::PageDeleted)
            }
            TieringEvent::Deleted(keys) if keys.iter().any(|key| key.starts_with(PACKS)) => {
                self.coverage.hit(Mark::PackDeleted)
            }
            _ => {}
        }
    }

    pub(super) fn track_pointers(&mut self, before: &Image, after: &Image) {
        // An operator who turns tiering off deletes the remote log.
        self.tiering.restored.retain(|id, _| after.is_tiered(id.topic));
        for id in after.remote.changed_since(&before.remote) {
            let was = before.remote.log(id);
            let is = after.remote.log(id);
            self.log_trace(format!(
                "the remote log of {id} is {}..{} in version {}",
                is.start, is.end, is.version
            ));
            self.track_log_start(id, is.start);
            let mark = match (was.manifest, is.manifest) {
                _ if is.packs.is_some() && before.is_remote_log_stale(id) => Mark::PacksRecovered,
                (_, Some(_)) if before.is_remote_log_stale(id) => Mark::RemoteLogRecovered,
                (Some(_), None) if after.partition(id).is_none() => Mark::TieredTopicDeleted,
                (Some(_), None) if !after.is_tiered(id.topic) => Mark::TieringDisabled,
                (Some(_), None) => Mark::RemoteLogExpired,
                (Some(_), Some(_)) if was.start < is.start => Mark::RemoteLogTrimmed,
                _ => continue,
            };
            self.coverage.hit(mark);
        }
    }

    fn track_log_start(&mut self, partition: PartitionId, start: Offset) {
        let highest = self.tiering.deleted_below.entry(partition).or_default();
        *highest = start.max(*highest);
    }

    /// Describes a leader that still has to copy a segment or to recover its remote log.
    pub(super) fn lagging_remote_log(&self) -> Option<String> {
        if self.now <= self.tiering.late_until {
            return Some("a request to the store is still in flight".to_owned());
        }
        let mut brokers = self.brokers.values().filter_map(|slot| slot.process.as_ref());
        brokers
            .find_map(|broker| broker.watcher.unfinished_tiering())
            .or_else(|| self.unflushed_partition())
    }
}
