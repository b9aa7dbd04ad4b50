//! Observations reported to the checkers. They are facts only; nothing here checks them.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use controller_core::command::UncleanElection;
use controller_core::liveness::ExpiredSession;
use groups_core::{MemberId, Partitions};
use ids::{
    BrokerEpoch, BrokerId, ControllerId, IncarnationId, LeaderEpoch, MetadataOffset, Offset, PartitionEpoch,
    PartitionId, ProducerId, Term, TopicId,
};
use metadata::image::{Image, LogEndPosition};
use transactions_core::{ProducerIdAndEpoch, TxnResult};

use crate::digest::Digest;
use crate::mirror_source::{KeyValues, SourceEvent};
use crate::share_event::ShareEvent;
use crate::store::TieringEvent;
use crate::streams_event::StreamsEvent;

/// One run of a broker process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Incarnation {
    pub broker: BrokerId,
    /// The number of the start.
    pub boot: u32,
}

impl Incarnation {
    /// The name under which the checkers of compaction know the remote logs.
    pub const STORE: Self = Self {
        broker: BrokerId(-1),
        boot: 0,
    };
}

impl std::fmt::Debug for Incarnation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "broker {} (process {})", self.broker, self.boot)
    }
}

/// The fields that identify a batch in a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredBatch {
    /// Offset of its first record.
    pub base: Offset,
    /// Offset of its last record.
    pub last: Offset,
    /// The epoch that it was written in.
    pub leader_epoch: LeaderEpoch,
    /// Its checksum; 0 where compaction may change it.
    pub crc: u32,
}

/// The fields that identify a record in a compacted log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedRecord {
    pub offset: Offset,
    pub key: Vec<u8>,
    /// A digest of the value, timestamp and headers, or `None` for a tombstone.
    pub value: Option<u64>,
}

/// A batch of a compacted log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedBatch {
    /// Its idempotent producer.
    pub producer: Option<i64>,
    /// The original last offset.
    pub last: Offset,
    pub has_delete_horizon: bool,
    /// The records that remain.
    pub records: Vec<KeyedRecord>,
    /// The keys that remain, instead of the records, if the batch is transactional.
    pub txn_keys: Vec<Vec<u8>>,
}

/// A batch of a transaction, or the marker that ends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TxnBatch {
    pub offset: Offset,
    pub producer: ProducerId,
    pub epoch: i16,
    pub is_marker: bool,
}

/// The result that a coordinator has chosen for a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TxnDecision {
    /// The producer, with the epoch of the markers.
    pub producer: ProducerIdAndEpoch,
    pub txn_result: TxnResult,
}

/// The key of a committed offset.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OffsetKey {
    pub group: String,
    pub partition: PartitionId,
}

/// Identifies a transaction. A client's later transactions have higher numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransactionName {
    pub client: u32,
    pub number: u32,
}

impl TransactionName {
    /// Reads what `Display` writes.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (client, number) = text.split_once('#')?;
        Some(Self {
            client: client.parse().ok()?,
            number: number.parse().ok()?,
        })
    }
}

impl std::fmt::Display for TransactionName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}#{}", self.client, self.number)
    }
}

/// One write of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionPart {
    /// One record, into this partition of the ledger.
    Record(i32),
    /// The offset of its client's group.
    Offset,
}

/// A request that a controller granted, as far as the image shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    /// A registration under this epoch.
    Registration(BrokerEpoch),
    /// A block of producer IDs that starts here.
    ProducerIds(ProducerId),
    /// A topic.
    Topic(TopicId),
    /// An ISR change, at this partition epoch.
    Isr(PartitionId, PartitionEpoch),
}

/// Something that happened.
#[derive(Clone, Debug)]
pub enum Observation {
    /// The active controller fences a broker that has not asked for it.
    BrokerFenced(ExpiredSession),
    /// The active controller has committed an unclean election.
    UncleanElection(UncleanElection),
    /// The logs among which an unclean election chose.
    ElectionCandidates {
        partition: PartitionId,
        leader: BrokerId,
        /// The actual log ends on disk.
        logs: Vec<(BrokerId, LogEndPosition)>,
        /// The candidates that win against the others, whatever their epochs: those that continue the longest log that had all
        /// committed records, or else that log. Empty if no candidate had them all.
        favoured: Vec<BrokerId>,
    },
    /// An unclean election was held while a replica's broker was registered and starting.
    ElectedDuringStartup {
        partition: PartitionId,
        starting: BrokerId,
    },
    /// A controller's committed image moved.
    Committed {
        controller: ControllerId,
        image: Arc<Image>,
    },
    /// A controller applied a batch, which resulted in this image. `Committed` follows.
    BatchApplied {
        batch: Arc<metadata::batch::MetadataBatch>,
        image: Arc<Image>,
    },
    /// A broker process asks for a controlled shutdown.
    ShutdownRequested {
        broker: BrokerId,
        epoch: ids::BrokerEpoch,
        waits_for_lease: bool,
    },
    /// The controllers have lost everything after this image.
    RolledBack(Arc<Image>),
    /// A controller became active.
    Activated {
        controller: ControllerId,
        term: Term,
        /// The metadata offset that it has applied.
        applied: MetadataOffset,
    },
    /// A controller granted a request.
    Granted {
        controller: ControllerId,
        grant: Grant,
        /// The controller's committed image at that time.
        image: Arc<Image>,
    },
    /// A broker published an image to its lanes.
    Published {
        by: Incarnation,
        image: Arc<Image>,
    },
    /// A broker reported that it has applied all metadata below an offset.
    Applied {
        by: Incarnation,
        below: MetadataOffset,
        /// The offset that each lane has applied.
        lanes: Vec<MetadataOffset>,
    },
    /// A broker opened a log that its disk may have held already.
    Opened {
        by: Incarnation,
        /// The id that it registered with.
        registered: IncarnationId,
        partition: PartitionId,
        log_end: Offset,
    },
    /// A broker began to lead.
    BecameLeader {
        by: Incarnation,
        partition: PartitionId,
        epoch: LeaderEpoch,
        log_end: Offset,
    },
    /// A leader appended for a client.
    Appended {
        by: Incarnation,
        partition: PartitionId,
        epoch: LeaderEpoch,
        /// The offset after the last record.
        end: Offset,
    },
    /// A replica's high watermark moved.
    HighWatermarkMoved {
        by: Incarnation,
        partition: PartitionId,
        to: Offset,
        /// On a leader, the confirmed ISR size and the effective minimum.
        isr: Option<(usize, usize)>,
    },
    /// Batches below a replica's high watermark.
    CommittedBatches {
        by: Incarnation,
        partition: PartitionId,
        /// Only those not reported before.
        batches: Vec<StoredBatch>,
    },
    /// Batches below the high watermark of a compacted log, with their records.
    CommittedKeyed {
        by: Incarnation,
        partition: PartitionId,
        /// Only those not reported before.
        batches: Vec<KeyedBatch>,
    },
    /// The full contents of a compacted log: on open, after each segment swap, and at the end of the run.
    CompactedLog {
        by: Incarnation,
        partition: PartitionId,
        /// The committed end offset, or `None` if part of the log is unreadable.
        committed: Option<Offset>,
        /// In order.
        batches: Vec<KeyedBatch>,
    },
    /// A disk damaged a record.
    BitRot {
        broker: BrokerId,
    },
    /// The segments of a broker with bit rot are intact again, and it is in every ISR.
    DamageGone {
        broker: BrokerId,
    },
    /// Any file of a stopped broker was damaged or removed.
    FileDamaged {
        broker: BrokerId,
    },
    /// A broker responds to a consumer or a share consumer with records.
    Served {
        by: Incarnation,
        partition: PartitionId,
        batches: Vec<StoredBatch>,
        /// The reason why the client cannot decode one of them.
        damage: Option<String>,
    },
    /// The segment files of a replica at the end of a run with damage.
    ReplicaFiles {
        broker: BrokerId,
        partition: PartitionId,
        /// The committed offsets that the replica must have on its disk.
        offsets: Range<Offset>,
        is_compacted: bool,
        batches: Vec<StoredBatch>,
        /// A batch with a bad checksum.
        corrupt: Option<Offset>,
        /// A batch of an aborted transaction that the transaction index lacks.
        unlisted_abort: Option<Offset>,
    },
    /// A stopped broker lost a file with records, or one that says whose they are.
    FileLost {
        broker: BrokerId,
    },
    /// A broker got an empty disk.
    DiskReplaced {
        broker: BrokerId,
    },
    /// A batch with a bad checksum is below a replica's high watermark, or was read by a coordinator.
    CorruptBatch {
        by: Incarnation,
        partition: PartitionId,
        at: Offset,
    },
    /// A disk operation failed for a reason other than lack of space.
    DiskFailed {
        broker: BrokerId,
    },
    /// A broker took a log directory offline.
    LogDirOffline {
        by: Incarnation,
        /// The error that caused it.
        reason: String,
    },
    /// A batch below a replica's high watermark cannot be read.
    Unreadable {
        by: Incarnation,
        partition: PartitionId,
        at: Offset,
    },
    /// A producer got an out-of-order sequence error.
    SequenceRefused {
        client: u32,
        broker: BrokerId,
        partition: PartitionId,
        /// The number of earlier batches that have no outcome yet.
        in_flight_before: usize,
    },
    /// A follower truncated its log.
    Truncated {
        by: Incarnation,
        partition: PartitionId,
        to: Offset,
    },
    /// A follower is about to truncate its log.
    Truncating {
        partition: PartitionId,
        /// The epoch of the leader that it follows.
        leader_epoch: LeaderEpoch,
        /// The offset and the leader epoch of each record that it removes.
        records: Vec<(Offset, LeaderEpoch)>,
        /// The follower copies them to a file first.
        is_kept: bool,
    },
    /// A broker has evidence that the committed record before `end` is gone.
    LossWitnessed {
        broker: BrokerId,
        partition: PartitionId,
        end: Offset,
    },
    /// A reassignment has removed other replicas, and this one is in the ISR.
    ReplicaReplacedOthers {
        broker: BrokerId,
        partition: PartitionId,
        /// The high watermark at the partition's previous change.
        committed: Offset,
        synced_end: Offset,
    },
    /// An acknowledged batch.
    Acknowledged {
        partition: PartitionId,
        epoch: LeaderEpoch,
        /// The offset after the last record.
        end: Offset,
    },
    /// A leader acknowledged a producer's batch, with any `acks`.
    BatchAcknowledged {
        partition: PartitionId,
        batch: StoredBatch,
        /// The topic has `flush.messages=1`, and a power loss would lose the batch.
        lacks_sync: bool,
    },
    /// A coordinator appended a committed offset to its log.
    OffsetAppended {
        by: Incarnation,
        /// The offset in the coordinator partition's log.
        at: Offset,
        key: OffsetKey,
        /// The unique name of the commit.
        commit: String,
        timestamp_ms: i64,
    },
    /// A coordinator acknowledged a commit.
    OffsetAcknowledged {
        by: Incarnation,
        epoch: LeaderEpoch,
        key: OffsetKey,
        /// The name of the commit.
        commit: String,
    },
    /// A coordinator returned a committed offset.
    OffsetFetched {
        by: Incarnation,
        epoch: LeaderEpoch,
        key: OffsetKey,
        /// The name of the commit, or `None` if nothing is committed.
        commit: Option<String>,
    },
    /// A producer has all of a transaction acknowledged, and is about to commit it.
    CommitRequested {
        name: TransactionName,
        parts: Vec<TransactionPart>,
    },
    /// A producer's commit or abort was acknowledged.
    TransactionEnded {
        name: TransactionName,
        decision: TxnResult,
    },
    /// A `read_committed` consumer read a record.
    RecordRead {
        reader: u32,
        name: TransactionName,
        /// From which partition of the ledger.
        partition: i32,
    },
    /// A `read_committed` consumer fetched a stable offset.
    OffsetRead {
        reader: u32,
        /// The client whose group holds the offset.
        writer: u32,
        /// The transaction that committed it, if any has.
        name: Option<TransactionName>,
    },
    /// All writers have stopped, and a reader has read everything.
    ReadToEnd {
        reader: u32,
    },
    /// A client got a response out of request order.
    ResponseOutOfOrder {
        by: Incarnation,
        /// The correlation ID of the response.
        number: u64,
        /// The correlation ID of the previous response.
        before: u64,
    },
    /// A request started before an earlier one completed, and they are not both Produce requests.
    StartedOutOfOrder {
        by: Incarnation,
        /// The request that started.
        number: u64,
        /// The earlier request.
        before: u64,
    },
    /// A leader proposes to add a broker to the ISR.
    IsrExpansion {
        by: Incarnation,
        partition: PartitionId,
        follower: BrokerId,
        /// The follower's log end offset, as far as the leader knows.
        log_end: Option<Offset>,
        high_watermark: Offset,
        /// The start offset of the leader epoch.
        epoch_start: Offset,
    },
    /// A coordinator has not yet responded to a request whose timeout has passed.
    RequestOverdue {
        by: Incarnation,
        /// The coordinator partition.
        partition: PartitionId,
        /// The time since the timeout. Pauses of the process and waits for its disk do not count.
        overdue_by: Duration,
    },
    /// Transactional batches below a replica's high watermark.
    CommittedTxnBatches {
        partition: PartitionId,
        /// Only those not reported before.
        batches: Vec<TxnBatch>,
    },
    /// A Prepare record is below the high watermark of a replica of `__transaction_state`.
    DecisionCommitted(TxnDecision),
    /// The checkers cannot read committed records of `__transaction_state`, because they are corrupt or their disk has failed.
    DecisionsUnreadable,
    /// A transaction coordinator sends markers.
    MarkersSent {
        by: Incarnation,
        decision: TxnDecision,
    },
    /// A replica's log counts a transaction as open.
    TransactionOpen {
        by: Incarnation,
        partition: PartitionId,
        producer: ProducerId,
        first_offset: Offset,
        high_watermark: Offset,
    },
    /// A transaction's record was acknowledged.
    RecordWritten {
        name: TransactionName,
        /// A partition of the ledger.
        partition: i32,
        offset: Offset,
    },
    /// A `read_committed` consumer moved to the log start offset, because retention had deleted these offsets.
    RecordsSkipped {
        reader: u32,
        partition: i32,
        offsets: Range<Offset>,
    },
    /// An operator has rebuilt the manifest of a partition of the transactional topic without these expired offsets.
    GapAccepted {
        partition: i32,
        offsets: Range<Offset>,
    },
    /// A coordinator is writing a tombstone for a committed offset that has expired.
    OffsetExpired {
        epoch: LeaderEpoch,
        key: OffsetKey,
        /// The end offset of the coordinator's log. Later commits are not affected.
        log_end: Offset,
        /// The coordinator's time minus the retention.
        cutoff_ms: i64,
    },
    Streams(StreamsEvent),
    /// The consumer group's coordinator starts to serve, with these members from its log.
    MembersLoaded {
        epoch: LeaderEpoch,
        members: BTreeSet<MemberId>,
    },
    /// The consumer group's coordinator appended a record, after which its log has these members.
    MembersStored {
        epoch: LeaderEpoch,
        members: BTreeSet<MemberId>,
    },
    /// The consumer group's coordinator responds to a member with its assignment.
    PartitionsAssigned {
        epoch: LeaderEpoch,
        member: MemberId,
        partitions: Partitions,
    },
    /// A member of the consumer group has received or revoked partitions, and now consumes these.
    PartitionsOwned {
        member: MemberId,
        partitions: Partitions,
    },
    Share(ShareEvent),
    Tiering(TieringEvent),
    MirrorSource(SourceEvent),
    /// At the end of a run, a replica's state and the source's, after a promotion without force.
    PromotedState {
        broker: BrokerId,
        partition: PartitionId,
        copy: KeyValues,
        source: KeyValues,
    },
    /// A client has had no success with one kind of work for this long.
    ClientFails {
        what: String,
        at: Duration,
        duration: Duration,
        last_response: Option<String>,
        /// The cause that the status names, if any.
        status: Option<String>,
    },
    /// A broker tells the controller that its restart would make nothing worse for these replicas.
    ReplicasUnusable {
        broker: BrokerId,
        partitions: BTreeSet<PartitionId>,
    },
    /// A process raised an alarm.
    Alarm {
        by: String,
        message: String,
    },
    /// All faults have healed, and the cluster has had time to converge.
    Converged {
        /// The brokers that run and are unfenced.
        live: BTreeSet<BrokerId>,
        /// The newest image.
        image: Arc<Image>,
        /// The image that the log replays to.
        replayed: Arc<Image>,
    },
}

impl Observation {
    /// Adds the observation to a digest.
    pub fn update_digest(&self, digest: &mut Digest) {
        let number = |digest: &mut Digest, number: i64| digest.update(&number.to_le_bytes());
        match self {
            Self::Committed { controller, image } => {
                number(digest, i64::from(controller.0));
                number(digest, image.next_offset.0);
            }
            Self::Published { by, image } => {
                number(digest, i64::from(by.broker.0));
                number(digest, image.next_offset.0);
            }
            Self::Granted {
                controller,
                grant: what,
                ..
            } => {
                digest.update(format!("{controller} {what:?}").as_bytes());
            }
            Self::CommittedBatches { batches, .. }
            | Self::Served { batches, .. }
            | Self::ReplicaFiles { batches, .. } => {
                batches
                    .iter()
                    .for_each(|batch| number(digest, i64::from(batch.crc)));
            }
            Self::CommittedKeyed { batches, .. } | Self::CompactedLog { batches, .. } => {
                let records = batches.iter().flat_map(|batch| &batch.records);
                records.for_each(|record| number(digest, record.offset.0));
            }
            Self::Tiering(event) => digest.update(event.trace_line().unwrap_or_default().as_bytes()),
            Self::Converged { image, .. } | Self::BatchApplied { image, .. } | Self::RolledBack(image) => {
                number(digest, image.next_offset.0)
            }
            small => digest.update(format!("{small:?}").as_bytes()),
        }
    }

    /// Returns a short description if the observation belongs in a trace.
    #[must_use]
    pub fn trace_line(&self) -> Option<String> {
        Some(match self {
            Self::Activated { controller, term, .. } => {
                format!("controller {controller} is active in term {term}")
            }
            Self::BecameLeader {
                by,
                partition,
                epoch,
                log_end,
            } => {
                format!("{by:?} leads {} in epoch {epoch} from {log_end}", partition.index)
            }
            Self::Truncated { by, partition, to } => {
                format!("{by:?} truncated partition {} to {to}", partition.index)
            }
            Self::BrokerFenced(expired) => {
                format!("broker {} is fenced: {}", expired.broker, expired.evidence())
            }
            Self::MembersLoaded { epoch, members } => {
                format!("the coordinator in epoch {epoch} loads {members:?}")
            }
            Self::PartitionsOwned { member, partitions } => {
                let names: Vec<String> = partitions.iter().map(ToString::to_string).collect();
                format!("{} owns [{}]", member.as_str(), names.join(", "))
            }
            Self::Streams(event) => format!("{event:?}"),
            Self::Tiering(event) => event.trace_line()?,
            Self::MirrorSource(SourceEvent::Written { .. }) => return None,
            Self::MirrorSource(event) => format!("at the source: {event:?}"),
            Self::Share(event) => format!("{event:?}"),
            Self::UncleanElection(election) => election.to_string(),
            Self::ClientFails {
                what,
                last_response,
                status,
                ..
            } => format!("{what} with {last_response:?}, and the status says {status:?}"),
            Self::Alarm { by, message: what } => format!("{by} raises an alarm: {what}"),
            _ => return None,
        })
    }
}
