//! Observes the events that a lane is about to handle.

use broker_core::replica_changes::ReplicaChange;
use broker_partitions::event::{Event, MirrorWrite};
use broker_partitions::fetched_data::FollowerOp;
use broker_partitions::lane::Lane;
use coordinator_core::SHARE_STATE_TOPIC;
use ids::{Offset, PartitionId};
use metadata::image::Image;
use remote_log::LogCommand;

use super::watcher::Watcher;
use crate::coverage::Mark;
use crate::observation::Observation;
use crate::setup;
use crate::store::TieringEvent;

impl Watcher {
    /// Reports what an event may delete, before the lane handles it. `image` is the last one that the lane has applied.
    pub fn before_event(&self, lane: &Lane, image: &Image, event: &Event) {
        match event {
            Event::ApplyRetention => {
                lane.partitions()
                    .for_each(|local| self.report_retention_check(local.replica().partition(), image));
            }
            Event::DeleteRecords {
                partition, before, ..
            } => {
                self.on_delete_records(lane, *partition, *before);
                // A full disk applies retention at once.
                self.report_retention_check(*partition, image);
            }
            Event::Clean(partition, _) => self.report_retention_check(*partition, image),
            Event::Mirror(partition, _, MirrorWrite::LogStart(start)) => {
                self.ports.mark(Mark::MirrorLogStartMoved);
                self.report_deletion(*partition, *start);
            }
            _ => mark_for(event).into_iter().for_each(|mark| self.ports.mark(mark)),
        }
    }

    fn on_delete_records(&self, lane: &Lane, partition: PartitionId, before: i64) {
        let Some(Ok(start)) = lane
            .get(partition)
            .map(|local| local.replica().validate_delete_records(before))
        else {
            return;
        };
        let topic = self.state.lock().replicas[&partition].topic.clone();
        if setup::is_plain(&topic) {
            // The world has reported the offset that the client asked for.
            self.ports.mark(Mark::RecordsDeletedByClient);
        } else {
            // The log start offset also moves if the disk then fails.
            self.report_deletion(partition, start.0);
        }
        if topic == SHARE_STATE_TOPIC {
            self.ports.mark(Mark::ShareStatePruned);
        }
    }

    fn report_deletion(&self, partition: PartitionId, before: Offset) {
        self.ports
            .observe(Observation::Tiering(TieringEvent::RecordsDeleted(
                partition, before,
            )));
    }
}

fn mark_for(event: &Event) -> Option<Mark> {
    let is_reconfiguration = |change: &ReplicaChange| matches!(change, ReplicaChange::Reconfigure(_));
    match event {
        Event::AlterPartitionResponse(_, response) if response.outcome.is_err() => Some(Mark::IsrRefused),
        Event::Metadata { actions, .. } if actions.iter().any(is_reconfiguration) => {
            Some(Mark::LogConfigured)
        }
        Event::Diskless(_, _, command, _) if matches!(**command, LogCommand::Append(_)) => {
            Some(Mark::WalReplayed)
        }
        Event::Fetched(fetched) if matches!(fetched.op, FollowerOp::RestartFromRemote(_)) => {
            Some(Mark::FollowerRestartedFromRemote)
        }
        _ => None,
    }
}
