//! Sends the steps of a repair to the partition's lane.

use broker_partitions::event::Event;
use broker_partitions::partition_handle::PartitionHandle;
use broker_partitions::repairs::RepairStep;
use tokio::sync::oneshot;

pub(crate) fn send(handle: &PartitionHandle, step: RepairStep) {
    handle.lane.send(Event::Repair(handle.id, Box::new(step)));
}

/// Returns `None` if the partition is gone or offline.
pub(crate) async fn call<T>(
    handle: &PartitionHandle,
    step: impl FnOnce(oneshot::Sender<T>) -> RepairStep,
) -> Option<T> {
    let (reply, receiver) = oneshot::channel();
    send(handle, step(reply));
    receiver.await.ok()
}
