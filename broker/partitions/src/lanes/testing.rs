//! A follower broker on an in-memory disk, for lane tests.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use broker_core::lifecycle::CleanShutdownMarker;
use broker_core::offsets::{HighWatermark, LogStart};
use broker_core::replica::{MinIsr, ReplicaAssignment, ServingState};
use broker_core::replica_changes::ReplicaChange;
use broker_core::replica_fetcher::{LocalLog, LogWriteOutcome};
use bytes::Bytes;
use config::{NodeConfig, NodeId, Role};
use host::{Clock, Disk, SeededEntropy, SimClock, SimDisk, WallMs};
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, Offset, PartitionEpoch, PartitionId,
    PartitionIndex, TopicId, Uuid,
};
use local_log::{DirOwner, Log, LogConfig, LogHost, TopicPartition};
use metadata::image::{Image, Partition, Topic};
use metadata::record::{ConfigResource, LeaderRecovery};
use observe::Metrics;
use parking_lot::Mutex;
use task::StallWatchdog;
use tokio::sync::oneshot;
use wire::batch::BatchBuilder;
use wire::codec::Codec;

use super::worker::LaneWorker;
use crate::dirs::{CheckpointOffsets, DirIndex, LogDirs};
use crate::event::{Event, LaneHandle};
use crate::fetched_data::{FetchedData, FollowerOp};
use crate::metrics::StorageMetrics;
use crate::outbox::Outbox;
use crate::partition_handle::PartitionRegistry;
use crate::settings::TopicConfigs;
use crate::shared::LaneContext;
use crate::sync::{DiskQueue, SyncQueues};

pub(super) const ORDERS: PartitionId = PartitionId {
    topic: TopicId(Uuid(7)),
    index: PartitionIndex(0),
};
pub(super) const EPOCH: LeaderEpoch = LeaderEpoch(3);

/// Broker 1, following broker 2, on an in-memory disk.
pub(super) struct Follower {
    pub(super) disk: SimDisk,
    pub(super) dirs: Arc<LogDirs>,
    pub(super) partitions: Arc<PartitionRegistry>,
    pub(super) lane: LaneHandle,
    pub(super) worker: Arc<LaneWorker>,
    disk_queues: Mutex<Vec<DiskQueue>>,
    clock: Arc<dyn Clock>,
    metrics: Arc<StorageMetrics>,
}

/// Returns the marker that broker 1 writes on a clean shutdown.
pub(super) fn clean_shutdown_marker() -> CleanShutdownMarker {
    CleanShutdownMarker {
        epoch: BrokerEpoch(7),
        unserved: vec![IncarnationId(Uuid(70))],
    }
}

pub(super) fn host_on(disk: &SimDisk) -> LogHost {
    LogHost {
        disk: Arc::new(disk.clone()),
        entropy: Arc::new(SeededEntropy::new(1)),
    }
}

pub(super) fn dirs_on(disk: &SimDisk) -> LogDirs {
    let owner = DirOwner {
        cluster_id: "a cluster".to_owned(),
        node_id: 1,
    };
    let clock = Arc::new(SimClock::new(WallMs(1_000_000)));
    let locked = crate::dirs::lock(host_on(disk), &[PathBuf::from("/logs")]).unwrap();
    LogDirs::open(locked, clock, &owner).unwrap()
}

pub(super) fn name() -> TopicPartition {
    TopicPartition {
        topic: "orders".to_owned(),
        partition: 0,
    }
}

/// Returns an image with the topic and this `flush.messages` value.
pub(super) fn image(flush_messages: &str) -> Arc<Image> {
    let partition = Partition {
        replicas: vec![BrokerId(1), BrokerId(2)],
        directories: vec![DirectoryId::UNASSIGNED; 2],
        isr: vec![BrokerId(1), BrokerId(2)],
        elr: Vec::new(),
        last_known_leader: None,
        last_known_elr: Vec::new(),
        last_unclean_epoch: None,
        retained_min_isr: None,
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        leader: Some(BrokerId(2)),
        recovery: LeaderRecovery::Recovered,
        leader_epoch: EPOCH,
        epoch: PartitionEpoch(0),
    };
    let mut topic = Topic {
        id: ORDERS.topic,
        name: name().topic,
        partitions: Default::default(),
    };
    topic.partitions.insert(ORDERS.index, Arc::new(partition));
    let mut image = Image::default();
    image.topics.insert(ORDERS.topic, Arc::new(topic));
    let settings = [("flush.messages", flush_messages), ("segment.bytes", "1048576")];
    let settings: BTreeMap<_, _> = settings
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into();
    image
        .configs
        .insert(ConfigResource::Topic(name().topic), Arc::new(settings));
    Arc::new(image)
}

impl Follower {
    pub(super) fn new() -> Follower {
        let follower = Follower::with_disk(SimDisk::new());
        follower.apply_metadata(&image("1"), ReplicaChange::Create);
        follower
    }

    /// Starts a broker process on this disk.
    pub(super) fn with_disk(disk: SimDisk) -> Follower {
        Follower::with_watchdog(disk, Arc::default())
    }

    pub(super) fn with_watchdog(disk: SimDisk, watchdog: Arc<StallWatchdog>) -> Follower {
        let dirs = Arc::new(dirs_on(&disk));
        let (syncs, disk_queues) = SyncQueues::new(&dirs, 0);
        let (outbox, _) = Outbox::new(syncs, Arc::default());
        let clock: Arc<dyn Clock> = Arc::new(SimClock::new(WallMs(1_000_000)));
        let metrics = StorageMetrics::new(&Metrics::new(Arc::clone(&clock)), Arc::clone(&clock));
        dirs.rewrite_checkpoints();
        let partitions = Arc::new(PartitionRegistry::default());
        let shared = Arc::new(LaneContext {
            broker_id: BrokerId(1),
            topics: Arc::new(TopicConfigs {
                node: Arc::new(NodeConfig::with_defaults(Role::Broker, NodeId(1))),
                adjust: None,
            }),
            clock: Arc::clone(&clock),
            dirs: Arc::clone(&dirs),
            partitions: Arc::clone(&partitions),
            metrics: Arc::clone(&metrics),
            lag_max: Duration::from_secs(30),
            close_parallelism: 2,
            outbox,
            next_waiter: AtomicU64::new(0),
            observer: None,
        });
        let worker = LaneWorker::new(0, &shared, &watchdog);
        let lane = worker.start().unwrap();
        Follower {
            disk_queues: Mutex::new(disk_queues),
            clock,
            metrics,
            disk,
            dirs,
            partitions,
            lane,
            worker,
        }
    }

    /// Closes the logs, stops the lane, and returns the offsets to checkpoint.
    pub(super) fn close(&self) -> Vec<CheckpointOffsets> {
        let (reply, closed) = oneshot::channel();
        self.lane.send(Event::Close(reply));
        closed.blocking_recv().unwrap()
    }

    /// Notifies the lane that the directory failed.
    pub(super) fn directory_failed(&self) {
        self.lane.send(Event::DirectoryFailed(DirIndex(0)));
    }

    /// Returns the partition's published state after all queued events are handled.
    pub(super) fn serving(&self) -> Option<ServingState> {
        let _ = self.checkpoint_offsets();
        let handle = self.partitions.get(ORDERS)?;
        Some(handle.snapshot.load().view.serving)
    }

    /// Returns the disk after a kill, which writes no checkpoint and no clean shutdown marker.
    pub(super) fn killed(self) -> SimDisk {
        self.close();
        // Everything is synced; this only releases the old process's locks.
        self.disk.crash(0);
        self.disk
    }

    pub(super) fn apply_metadata(&self, image: &Arc<Image>, action: fn(ReplicaAssignment) -> ReplicaChange) {
        self.apply_metadata_to(ORDERS, image, action);
    }

    /// Creates [`ORDERS`] and a second partition of its topic, which is returned.
    pub(super) fn create_two_partitions(&self, flush_messages: &str) -> PartitionId {
        let mut image = image(flush_messages);
        let index = PartitionIndex(1);
        let topic = Arc::make_mut(Arc::make_mut(&mut image).topics.get_mut(&ORDERS.topic).unwrap());
        topic
            .partitions
            .insert(index, Arc::clone(&topic.partitions[&ORDERS.index]));
        let second = PartitionId { index, ..ORDERS };
        for partition in [ORDERS, second] {
            self.apply_metadata_to(partition, &image, ReplicaChange::Create);
        }
        second
    }

    fn apply_metadata_to(
        &self,
        partition: PartitionId,
        image: &Arc<Image>,
        action: fn(ReplicaAssignment) -> ReplicaChange,
    ) {
        let assignment = ReplicaAssignment::from_image(image, partition, BrokerId(1), MinIsr(1)).unwrap();
        let (done, is_done) = oneshot::channel();
        self.lane.send(Event::Metadata {
            actions: vec![action(assignment)],
            image: Arc::clone(image),
            done: Box::new(move || done.send(()).unwrap()),
        });
        is_done.blocking_recv().unwrap();
    }

    pub(super) fn apply(&self, op: FollowerOp) -> LocalLog {
        match self.try_apply(op) {
            LogWriteOutcome::Done(log) => log,
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn try_apply(&self, op: FollowerOp) -> LogWriteOutcome {
        let (done, outcome) = oneshot::channel();
        self.lane.send_or_run_inline(Event::Fetched(FetchedData {
            partition: ORDERS,
            leader_epoch: EPOCH,
            op,
            done,
        }));
        self.run_disk_jobs();
        outcome.blocking_recv().unwrap()
    }

    /// Runs the syncs that the lane submits until it is idle.
    pub(super) fn run_disk_jobs(&self) {
        loop {
            self.wait_for_lane();
            let jobs: Vec<_> = self
                .disk_queues
                .lock()
                .iter()
                .flat_map(|queue| queue.jobs.try_iter())
                .collect();
            if jobs.is_empty() {
                return;
            }
            for job in jobs {
                job.run(&*self.clock, &self.metrics);
            }
        }
    }

    /// Returns after the lane has handled all earlier events of the partition.
    pub(super) fn wait_for_lane(&self) {
        let (reply, handled) = oneshot::channel();
        self.lane.send(Event::LowWatermark(ORDERS, reply));
        // There is no reply if the partition does not exist.
        let _ = handled.blocking_recv();
    }

    /// Syncs the log with its indexes, which moves the recovery point to its end.
    pub(super) fn sync_log(&self) {
        self.lane.send(Event::SyncLog(ORDERS));
        self.run_disk_jobs();
    }

    /// Appends `batches` batches of three records with this value.
    pub(super) fn append(&self, from: i64, batches: i64, value: u8) {
        for n in 0..batches {
            let base = from + 3 * n;
            self.apply(FollowerOp::Append {
                from: Offset(base),
                batches: batch(base, value),
                high_watermark: HighWatermark(Offset(0)),
                last_stable: Offset(0),
                log_start: LogStart(Offset(0)),
            });
        }
    }

    pub(super) fn checkpoint_offsets(&self) -> Vec<CheckpointOffsets> {
        let (reply, offsets_rx) = oneshot::channel();
        self.lane.send(Event::CollectCheckpoints(reply));
        offsets_rx.blocking_recv().unwrap()
    }

    /// Syncs the log, and writes its recovery point to the checkpoint file.
    pub(super) fn checkpoint_recovery_point(&self) {
        self.sync_log();
        let offsets = self.checkpoint_offsets();
        self.dirs.write_recovery_checkpoints(&offsets).unwrap();
    }

    /// Asserts that the recovery point on disk is at most `end`, regardless of the in-memory copy.
    pub(super) fn assert_durable_before(&self, end: i64) {
        let checkpoint = Path::new("/logs/recovery-point-offset-checkpoint");
        let copy = SimDisk::new();
        copy.create_dir_all(Path::new("/logs")).unwrap();
        let bytes = self.disk.read_file(checkpoint, 1_000_000).unwrap();
        host::replace_file(&copy, checkpoint, &bytes).unwrap();
        let point = dirs_on(&copy).checkpointed_recovery_point(&name(), DirIndex(0));
        assert!(point.0 <= end, "{point:?}, synced before {end}");
    }

    /// Simulates a power loss and reopens the log.
    pub(super) fn after_power_loss(self, seed: u64) -> Log {
        self.disk.crash(seed);
        let config = LogConfig::default();
        let opened = dirs_on(&self.disk).open_log(
            &name(),
            ORDERS.topic,
            DirectoryId::UNASSIGNED,
            config,
            WallMs(1_000_000),
        );
        opened.unwrap().0
    }
}

pub(super) fn batch(base: i64, value: u8) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base);
    for _ in 0..3 {
        builder.append(1_000, None, Some(&[value; 100]), &[]);
    }
    builder.build()
}
