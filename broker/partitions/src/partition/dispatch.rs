//! Routes each event of one partition to the submodule that handles it.

use super::LocalPartition;
use crate::event::Event;
use crate::shared::LaneContext;

impl LocalPartition {
    /// Handles an event of this partition. A reply is dropped if its caller is gone.
    pub fn handle(&mut self, shared: &LaneContext, event: Event) {
        match event {
            Event::Append {
                batch,
                options,
                delayed_produce,
                ..
            } => self.append(shared, &batch, options, delayed_produce),
            Event::RecordsSynced(_, result) => self.on_records_synced(shared, result),
            Event::SyncLog(_) => self.sync_in_background(shared),
            Event::StartVerification(_, producer, reply) => self.start_verification(shared, producer, reply),
            Event::DescribeProducers(_, reply) => {
                let _ = reply.send(self.producers());
            }
            Event::CancelWait(_, waiter) => self.cancel_wait(waiter),
            Event::FollowerFetched { follower, fetch, .. } => self.on_follower_fetch(shared, follower, fetch),
            Event::Fetched(data) => self.on_fetched(shared, data),
            Event::AlterPartitionResponse(_, response) => self.on_alter_partition_response(shared, response),
            Event::DeleteRecords { before, reply, .. } => {
                drop(reply.send(self.delete_records(shared, before)))
            }
            Event::LowWatermark(_, reply) => {
                let _ = reply.send(self.low_watermark());
            }
            Event::Synced(_, result) => self.on_synced(shared, result),
            Event::RestoreEpochs(_, epochs) => self.restore_epochs(shared, &epochs),
            Event::Diskless(_, epoch, command, reply) => self.on_log_command(shared, epoch, *command, reply),
            Event::Mirror(_, epoch, write) => self.on_mirror_write(shared, epoch, write),
            Event::Clean(_, step) => self.clean(shared, step),
            Event::Repair(_, step) => self.repair(shared, *step),
            Event::Move(_, step) => self.finish_move(shared, *step),
            _ => unreachable!("the event belongs to the whole lane"),
        }
        self.advance_flush(shared);
    }
}
