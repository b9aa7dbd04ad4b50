//! Deletes segments past their retention, and reports committed offsets that expire.

use broker_core::coordinator::{Effect, Record, WriteEntry};
use broker_core::group;
use broker_core::offsets::LogStart;
use ids::{PartitionId, PartitionIndex};
use partition_log::LogFault;

use super::{Broker, Task};
use crate::coverage::Mark;
use crate::node::{Output, SimTime};
use crate::observation::{Observation, OffsetKey};

impl Broker {
    /// Checks the retention of every log and schedules the next check.
    pub(super) fn apply_retention(&mut self, at: SimTime, out: &mut Vec<Output>) {
        let interval = self.config.tiering.map(|plan| plan.check_interval);
        let Some(interval) = interval.or(self.config.retention.map(|plan| plan.check_interval)) else {
            return;
        };
        self.tasks.schedule(at.elapsed + interval, Task::Retention);
        for partition in self.partitions.keys().copied().collect::<Vec<_>>() {
            if self.is_usable(partition)
                && let Err(fault) = self.delete_old_segments(at, partition, out)
            {
                self.on_log_fault(partition, &fault, out);
            }
        }
    }

    fn delete_old_segments(
        &mut self,
        at: SimTime,
        partition: PartitionId,
        out: &mut Vec<Output>,
    ) -> Result<(), LogFault> {
        self.report_retention_check(at, partition, out);
        let local = self.partitions.get_mut(&partition).expect("the caller has it");
        let start = local.log.log_start();
        let deleted = local.log.delete_old_segments(Self::wall(at));
        if start < local.log.log_start() {
            out.push(Output::Mark(Mark::SegmentsExpired));
            let effects = local.replica.on_log_start_moved(LogStart(local.log.log_start()));
            self.apply_effects(at, partition, effects, out);
        }
        for path in deleted?.iter().flat_map(|segment| &segment.paths) {
            // The next start removes a file that stays.
            drop(self.dirs.host().disk.remove_file(path));
        }
        Ok(())
    }

    /// Reports the offset tombstones among the effects of a coordinator's expiry check.
    pub(super) fn report_expired_offsets(
        &self,
        at: SimTime,
        id: PartitionId,
        effects: &[Effect],
        out: &mut Vec<Output>,
    ) {
        if !effects.iter().any(|effect| matches!(effect, Effect::Expired(_))) {
            return;
        }
        let records = effects.iter().flat_map(|effect| match effect {
            Effect::Append(_, WriteEntry::Records(records)) => &records[..],
            _ => &[],
        });
        for observation in records.filter_map(|record| self.expired_offset(at, id, record)) {
            out.extend([Output::Mark(Mark::OffsetExpired), Output::Observe(observation)]);
        }
    }

    fn expired_offset(&self, at: SimTime, id: PartitionId, record: &Record) -> Option<Observation> {
        let Record::Group(group::Record::Offset {
            group,
            topic,
            partition,
            value: None,
        }) = record
        else {
            return None;
        };
        let coordinators = self.coordinators.as_ref()?;
        let retention = coordinators.config.settings.groups.offsets_retention;
        let partition = PartitionId {
            topic: self.image().topic_by_name(topic.as_str())?.id,
            index: PartitionIndex(*partition),
        };
        let group = group.as_str().to_owned();
        Some(Observation::OffsetExpired {
            epoch: coordinators.runtimes.get(&id)?.context.leader_epoch(),
            key: OffsetKey { group, partition },
            log_end: self.partitions.get(&id)?.log.log_end(),
            cutoff_ms: at.wall_ms - i64::try_from(retention.as_millis()).ok()?,
        })
    }
}
