//! A sender runs a small append inline on an idle lane. Nothing else runs inline, and never out of order. A write that
//! stalls delays only its own partition.

use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};

use broker_core::offsets::{HighWatermark, LogStart};
use broker_core::replica_changes::ReplicaChange;
use broker_core::replica_fetcher::LogWriteOutcome;
use bytes::Bytes;
use host::SimDisk;
use ids::Offset;
use task::StallWatchdog;
use tokio::sync::oneshot;

use super::super::testing::{EPOCH, Follower, ORDERS, batch, image};
use crate::event::{Event, InlineLane, LaneHandle};
use crate::fetched_data::{FetchedData, FollowerOp};

const NEVER: &str = "9223372036854775807";

fn fetched(from: i64, batches: Bytes) -> (Event, oneshot::Receiver<LogWriteOutcome>) {
    let (done, outcome) = oneshot::channel();
    let op = FollowerOp::Append {
        from: Offset(from),
        batches,
        high_watermark: HighWatermark(Offset(0)),
        last_stable: Offset(0),
        log_start: LogStart(Offset(0)),
    };
    let part = FetchedData {
        partition: ORDERS,
        leader_epoch: EPOCH,
        op,
        done,
    };
    (Event::Fetched(part), outcome)
}

fn following(flush_messages: &str) -> Follower {
    let follower = Follower::with_disk(SimDisk::new());
    follower.apply_metadata(&image(flush_messages), ReplicaChange::Create);
    follower
}

/// Appends the batches and returns true if a network thread would have done so inline.
fn is_handled_inline(follower: &Follower, from: i64, batches: Bytes) -> bool {
    let (event, outcome) = fetched(from, batches);
    // The worker responds before it returns the partition to the lane. An event for the whole lane waits for that.
    follower.checkpoint_offsets();
    let left = follower.worker.lock_and_handle_inline(event);
    let is_taken = left.is_none();
    left.into_iter().for_each(|event| follower.lane.send(event));
    follower.run_disk_jobs();
    assert!(matches!(outcome.blocking_recv(), Ok(LogWriteOutcome::Done(_))));
    is_taken
}

#[test]
fn only_a_single_small_write_runs_inline() {
    let follower = following(NEVER);
    let many = |from: i64| -> Bytes { (0..1000).flat_map(|n| batch(from + 3 * n, 1)).collect() };
    assert!(
        !is_handled_inline(&follower, 0, batch(0, 1)),
        "the first one syncs the directory"
    );
    let (_, syncs) = follower.disk.writes_and_syncs();
    assert!(is_handled_inline(&follower, 3, batch(3, 1)));
    assert_eq!(follower.disk.writes_and_syncs().1, syncs);
    assert!(!is_handled_inline(&follower, 6, many(6)), "it is large");

    let follower = following("1");
    follower.append(0, 1, 1);
    let (event, mut outcome) = fetched(3, batch(3, 1));
    follower.checkpoint_offsets();
    let (_, syncs) = follower.disk.writes_and_syncs();
    assert!(follower.worker.lock_and_handle_inline(event).is_none());
    assert_eq!(follower.disk.writes_and_syncs().1, syncs, "another thread syncs");
    assert!(outcome.try_recv().is_err(), "the reply waits for the sync");
    follower.run_disk_jobs();
    assert!(matches!(outcome.try_recv(), Ok(LogWriteOutcome::Done(_))));
}

/// A lane that handles every event inline and reports it.
struct AlwaysInline(Sender<()>);

impl InlineLane for AlwaysInline {
    fn try_handle_inline(&self, _: Event) -> Option<Event> {
        self.0.send(()).unwrap();
        None
    }
}

#[test]
fn inline_events_never_overtake_queued_ones() {
    let (handle, queue) = LaneHandle::channel();
    let (takes, taken) = channel();
    let lane: Arc<dyn InlineLane> = Arc::new(AlwaysInline(takes));
    handle.attach(Arc::downgrade(&lane));
    let brought = || {
        handle.send_or_run_inline(Event::ApplyRetention);
        (taken.try_iter().count(), queue.try_iter().count())
    };
    assert_eq!(brought(), (1, 0));

    handle.send(Event::ApplyRetention);
    assert_eq!(brought(), (0, 2));
    assert_eq!(
        brought(),
        (0, 1),
        "the ones before are out of the queue, and not scheduled"
    );
    (0..3).for_each(|_| handle.mark_scheduled());
    assert_eq!(brought(), (1, 0));
}

/// Regression: one stalled write delayed every partition of its lane.
#[test]
fn a_stalled_write_delays_only_its_own_partition() {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    for stalls_inline in [false, true] {
        let watchdog = StallWatchdog::start(runtime.handle().clone()).unwrap();
        let follower = Follower::with_watchdog(SimDisk::new(), watchdog);
        let other = follower.create_two_partitions(NEVER);
        follower.append(0, 1, 1);
        let lane = &follower.lane;
        let stall = follower.disk.stall_next_write();
        let (stalled, stalled_outcome) = fetched(3, batch(3, 1));
        let (next, mut next_outcome) = fetched(6, batch(6, 1));
        let (Event::Fetched(data), other_outcome) = fetched(0, batch(0, 2)) else {
            unreachable!()
        };
        let (reply, offsets) = oneshot::channel();

        std::thread::scope(|scope| {
            scope.spawn(|| {
                if stalls_inline {
                    lane.send_or_run_inline(stalled)
                } else {
                    lane.send(stalled)
                }
            });
            stall.wait();
            lane.send_or_run_inline(next);
            lane.send(Event::CollectCheckpoints(reply));
            lane.send_or_run_inline(Event::Fetched(FetchedData {
                partition: other,
                ..data
            }));
            assert_eq!(log_end(other_outcome), 3);
            assert!(next_outcome.try_recv().is_err());
            stall.wait();
        });

        assert_eq!((log_end(stalled_outcome), log_end(next_outcome)), (6, 9));
        assert_eq!(offsets.blocking_recv().unwrap().len(), 2);
    }
}

fn log_end(outcome: oneshot::Receiver<LogWriteOutcome>) -> i64 {
    match outcome.blocking_recv().unwrap() {
        LogWriteOutcome::Done(log) => log.end.0.0,
        other => panic!("{other:?}"),
    }
}
