//! The state of a broker process, and what the world may read of it.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use broker::components::Components;
use broker_coordinator::CoordinatorLane;
use broker_core::lifecycle::{BrokerLifecycle, BrokerState};
use broker_core::metadata_loader::{MetadataLoader, StreamId};
use broker_core::pipeline::{Pipeline, RequestId};
use broker_core::replica::Replica;
use broker_lifecycle::events::LifecycleInput;
use broker_requests::context::ConnectionContext;
use broker_requests::dispatch::Dispatcher;
use broker_state::Node;
use host::{SimClock, SimDisk};
use ids::{BrokerEpoch, IncarnationId, MetadataOffset, Moment, Offset, PartitionId};
use local_log::{CleaningPass, Log, SegmentReplacement};
use metadata::feature::SupportedFeatures;
use metadata::image::Image;
use metadata::rollback::StoredLogs;
use metadata::witness_report::WitnessReport;
use task::TaskGuard;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};

use super::lanes::Lanes;
use super::lineage_file::LineageFile;
use crate::executor::Executor;
use crate::message::{ClientRequest, RequestBody, ResponseBody, SHARE_GROUP, StreamKey};
use crate::node::Exit;
use crate::observation::Observation;
use crate::plan::Plan;
use crate::ports::Ports;
use crate::watch::Watcher;

/// A broker's process.
pub struct Broker {
    pub(super) plan: Arc<Plan>,
    pub(super) started: Duration,
    pub(super) clock: Arc<SimClock>,
    pub(super) disks: Vec<SimDisk>,
    pub(super) ports: Ports,
    /// The checkers' view of the process.
    pub watcher: Watcher,
    pub(super) executor: Rc<Executor>,
    pub(super) node: Arc<Node>,
    pub(super) dispatcher: Arc<Dispatcher>,
    pub(super) components: Arc<Components>,
    pub(super) lanes: Lanes,
    pub(super) coordinator_lane: CoordinatorLane,
    /// The tasks that end before the logs are closed.
    pub(super) housekeeping: Vec<TaskGuard>,
    pub(super) signal_tx: UnboundedSender<Signal>,
    pub(super) signals: UnboundedReceiver<Signal>,
    pub(super) session: Session,
    pub(super) metadata: MetadataStream,
    pub(super) connections: BTreeMap<StreamKey, Connection>,
    /// The connection on which the requests of other brokers arrive.
    pub(super) peer_connection: ConnectionContext,
    pub(super) cleaner: Cleaner,
    pub(super) phase: Phase,
    /// If set, the cleaner starts no new pass.
    pub cleaner_paused: bool,
    /// Extra latency for every write, to simulate a slow disk.
    pub disk_delay: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Starting,
    Listening,
    Closing,
    Exited,
}

/// A report of a task to the process.
pub(super) enum Signal {
    LaneApplied(usize, MetadataOffset),
    /// Every batch of a Produce request is appended or rejected.
    Appended(StreamKey, RequestId),
    /// Without a response, the connection closes.
    Completed(StreamKey, RequestId, Option<ResponseBody>),
    Exit(Exit),
}

/// The session with the active controller.
pub(super) struct Session {
    pub id: IncarnationId,
    /// The feature levels that the process's release supports.
    pub levels: SupportedFeatures,
    pub lineage: LineageFile,
    pub lifecycle: BrokerLifecycle,
    /// The process has had a broker epoch at some time.
    pub has_registered: bool,
    pub inputs: UnboundedReceiver<LifecycleInput>,
    pub stream: Option<StreamKey>,
    pub next_controller: usize,
    /// The logs to report with every registration, once a controller has asked for them.
    pub rejoin_logs: Option<StoredLogs>,
    pub witness_reports: Vec<WitnessReport>,
}

/// The stream of committed metadata.
pub(super) struct MetadataStream {
    pub loader: MetadataLoader,
    pub stream: Option<(StreamKey, StreamId)>,
    pub next_controller: usize,
    /// Takes each image, after its predecessor, to the shipped publisher.
    pub images: UnboundedSender<(Arc<Image>, Arc<Image>)>,
    /// The metadata offset that each lane has applied.
    pub lane_offsets: Vec<MetadataOffset>,
    /// The last image that all lanes have applied.
    pub applied: Arc<Image>,
}

/// A client's connection.
pub(super) struct Connection {
    pub context: ConnectionContext,
    pub pipeline: Pipeline,
    /// Requests that the client has sent and the broker has not read.
    pub socket: VecDeque<ClientRequest>,
    pub requests: BTreeMap<RequestId, ClientRequest>,
    pub handlers: BTreeMap<RequestId, TaskGuard>,
    pub responses: BTreeMap<RequestId, ResponseBody>,
    pub last_responded: Option<u64>,
}

/// The log cleaner.
pub(super) struct Cleaner {
    /// `None` if the run compacts nothing.
    pub next_step_at: Option<Duration>,
    pub pass: Option<CleanerPass>,
}

/// A compaction pass in progress.
pub(super) struct CleanerPass {
    pub partition: PartitionId,
    pub cleaning: CleaningPass,
    /// Segments written but not yet swapped into the log.
    pub written: Option<SegmentReplacement>,
}

impl Broker {
    /// Returns what this broker reports as unserved.
    #[must_use]
    pub fn outages(&self) -> Vec<grpc::v1::Outage> {
        broker_status::outages::report::outages(&self.node, self.components.storage.remote.as_deref())
    }

    pub(super) fn sim_time_of(&self, moment: Moment) -> Duration {
        self.started + moment.since_start()
    }

    /// Returns the replicas and their logs, for the checkers.
    pub fn partitions(&self) -> impl Iterator<Item = (PartitionId, &Replica, &Log)> {
        self.lanes
            .partitions()
            .map(|local| (local.replica().partition(), local.replica(), local.log()))
    }

    /// Returns the contents of a log, or `None` if it is not compacted on this disk.
    #[must_use]
    pub fn compacted_log(&self, partition: PartitionId) -> Option<Observation> {
        self.watcher
            .compacted_log(partition, self.lanes.get(partition)?.log())
    }

    /// Returns the latest metadata image.
    #[must_use]
    pub fn image(&self) -> &Arc<Image> {
        self.metadata.loader.published()
    }

    /// Returns true if a log directory has failed or a log could not be reported, which needs a restart by an operator.
    #[must_use]
    pub fn has_failed_directory(&self) -> bool {
        let is_incomplete = self
            .session
            .rejoin_logs
            .as_ref()
            .is_some_and(|logs| logs.is_incomplete);
        is_incomplete || !self.node.dirs.offline_dirs().is_empty()
    }

    /// Returns true if this process has never learned a broker epoch.
    #[must_use]
    pub fn has_never_registered(&self) -> bool {
        !self.session.has_registered
    }

    /// Returns true if a consumer waits for a response.
    #[must_use]
    pub fn has_waiting_fetch(&self) -> bool {
        let mut requests = self
            .connections
            .values()
            .flat_map(|connection| connection.requests.values());
        requests.any(|request| matches!(request.body, RequestBody::Fetch { .. }))
    }

    /// Returns the lifecycle state.
    #[must_use]
    pub fn phase(&self) -> &BrokerState {
        self.session.lifecycle.state()
    }

    /// Returns the time since the process started.
    #[must_use]
    pub fn uptime(&self, now: Duration) -> Duration {
        now.saturating_sub(self.started)
    }

    /// Returns the broker epoch, once registered.
    #[must_use]
    pub fn epoch(&self) -> Option<BrokerEpoch> {
        self.session.lifecycle.epoch()
    }

    /// Returns the share-partition start offset, if this broker has the share partition in memory.
    #[must_use]
    pub fn share_start_offset(&self, partition: PartitionId) -> Option<Offset> {
        let epoch = self.lanes.get(partition)?.replica().view().leader_epoch;
        let handle = self.components.share.get(&SHARE_GROUP.into(), partition, epoch)?;
        handle.read(|share_partition| share_partition.in_flight_offsets().start)
    }
}
