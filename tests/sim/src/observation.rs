//! What happened, as the judges are told. Facts only; nothing here judges.

use std::collections::BTreeSet;
use std::sync::Arc;

use broker_core::transaction::TxnResult;
use controller_core::command::UncleanElection;
use controller_core::liveness::ExpiredSession;
use ids::{
    BrokerEpoch, BrokerId, ControllerId, IncarnationId, LeaderEpoch, MetadataOffset, Offset, PartitionEpoch,
    PartitionId, Term, TopicId,
};
use metadata::image::{Image, LogEndPosition};

use crate::digest::Digest;

/// A process of a broker: which, and how often it was started.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Incarnation {
    /// Which broker.
    pub broker: BrokerId,
    /// Its how many-th process.
    pub boot: u32,
}

impl std::fmt::Debug for Incarnation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "broker {} (process {})", self.broker, self.boot)
    }
}

/// A batch in a log, as far as equality goes.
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

/// A record of a compacted log, as far as equality goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedRecord {
    /// Where it stands.
    pub offset: Offset,
    /// Its key.
    pub key: Vec<u8>,
    /// A digest of its value, time and headers; nothing of a tombstone.
    pub value: Option<u64>,
}

/// A batch of a compacted log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedBatch {
    /// Its idempotent producer.
    pub producer: Option<i64>,
    /// The last offset that it has had.
    pub last: Offset,
    /// Whether it says when its tombstones may go.
    pub has_delete_horizon: bool,
    /// Those that it still has.
    pub records: Vec<KeyedRecord>,
}

/// Of what an offset is committed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OffsetKey {
    /// By which group.
    pub group: String,
    /// For which partition.
    pub partition: PartitionId,
}

/// Names a transaction; later ones of a client have higher numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TransactionName {
    pub client: u32,
    /// Its how many-th.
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

/// Something that a transaction writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionPart {
    /// One record, into this partition of the ledger.
    Record(i32),
    /// The offset of its client's group.
    Offset,
}

/// What a controller says yes to, as far as the image shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    /// A registration under this epoch.
    Registration(BrokerEpoch),
    /// A topic.
    Topic(TopicId),
    /// An in-sync set, as of this state of the partition.
    Isr(PartitionId, PartitionEpoch),
}

/// Something that happened.
#[derive(Clone, Debug)]
pub enum Observation {
    /// The active controller fences a broker that has not asked for it.
    BrokerFenced(ExpiredSession),
    /// The active controller has committed an unclean election.
    UncleanElection(UncleanElection),
    /// What the logs held that it chose among.
    ElectionCandidates {
        partition: PartitionId,
        /// Who was elected.
        leader: BrokerId,
        /// As they are on the disks.
        logs: Vec<(BrokerId, LogEndPosition)>,
    },
    /// A controller's committed image moved.
    Committed {
        controller: ControllerId,
        /// The image.
        image: Arc<Image>,
    },
    /// A controller became active.
    Activated {
        controller: ControllerId,
        /// In which term.
        term: Term,
        /// Up to where it has applied the metadata.
        applied: MetadataOffset,
    },
    /// A controller said yes.
    Granted {
        controller: ControllerId,
        /// To what.
        grant: Grant,
        /// What it has committed by then.
        image: Arc<Image>,
    },
    /// A broker published an image to its lanes.
    Published {
        /// Which process.
        by: Incarnation,
        /// The image.
        image: Arc<Image>,
    },
    /// A broker told that it has applied everything below.
    Applied {
        /// Which process.
        by: Incarnation,
        /// The offset.
        below: MetadataOffset,
        /// What each lane has carried out.
        lanes: Vec<MetadataOffset>,
    },
    /// A broker opened a log that its disk may have held already.
    Opened {
        /// Which process.
        by: Incarnation,
        /// The id that it registered with.
        registered: IncarnationId,
        /// Which partition.
        partition: PartitionId,
        /// The end of the log.
        log_end: Offset,
    },
    /// A broker began to lead.
    BecameLeader {
        /// Which process.
        by: Incarnation,
        /// Which partition.
        partition: PartitionId,
        /// In which epoch.
        epoch: LeaderEpoch,
        /// The end of its log.
        log_end: Offset,
    },
    /// A leader appended for a client.
    Appended {
        /// Which process.
        by: Incarnation,
        partition: PartitionId,
        /// Under which epoch.
        epoch: LeaderEpoch,
        /// Behind the last record.
        end: Offset,
    },
    /// A replica's watermark moved.
    HighWatermarkMoved {
        /// Which process.
        by: Incarnation,
        /// Which partition.
        partition: PartitionId,
        /// To where.
        to: Offset,
        /// Confirmed members of the in-sync set and the effective minimum, at a leader.
        isr: Option<(usize, usize)>,
    },
    /// Batches that lie below a replica's watermark.
    CommittedBatches {
        /// Which process.
        by: Incarnation,
        /// Which partition.
        partition: PartitionId,
        /// Behind those told before.
        batches: Vec<StoredBatch>,
    },
    /// The same of a compacted log, record by record.
    CommittedKeyed {
        /// Which process.
        by: Incarnation,
        /// Which partition.
        partition: PartitionId,
        /// Behind those told before.
        batches: Vec<KeyedBatch>,
    },
    /// All that a compacted log holds: when it was opened, after each replacement of segments, and in the end.
    CompactedLog {
        /// Which process.
        by: Incarnation,
        /// Which partition.
        partition: PartitionId,
        /// Everything before is committed; nothing where some of the log cannot be read.
        committed: Option<Offset>,
        /// In order.
        batches: Vec<KeyedBatch>,
    },
    /// A disk damaged a record.
    BitRot { broker: BrokerId },
    /// A broker got an empty disk.
    DiskReplaced { broker: BrokerId },
    /// A batch whose checksum does not fit lies below a replica's watermark, or in what a coordinator read.
    CorruptBatch {
        /// Which process.
        by: Incarnation,
        /// Which partition.
        partition: PartitionId,
        at: Offset,
    },
    /// A disk did not do what it was asked, for another reason than want of room.
    DiskFailed { broker: BrokerId },
    /// A broker uses a log directory no more.
    LogDirOffline {
        /// Which process.
        by: Incarnation,
        /// What it was told.
        reason: String,
    },
    /// Below a replica's watermark no batch can be read.
    Unreadable {
        /// Which process.
        by: Incarnation,
        /// Which partition.
        partition: PartitionId,
        at: Offset,
    },
    /// A producer was told that a sequence is out of order.
    SequenceRefused {
        /// Which client.
        client: u32,
        /// For which partition.
        partition: PartitionId,
        /// Batches of its that were sent before and have no outcome.
        in_flight_before: usize,
    },
    /// A follower cut its log.
    Truncated {
        /// Which process.
        by: Incarnation,
        /// Which partition.
        partition: PartitionId,
        /// To where.
        to: Offset,
    },
    /// An acknowledged batch.
    Acknowledged {
        partition: PartitionId,
        /// Under which epoch.
        epoch: LeaderEpoch,
        /// Behind its last record.
        end: Offset,
    },
    /// A coordinator appended a committed offset to its log.
    OffsetAppended {
        /// Which process.
        by: Incarnation,
        /// Where in the log of the coordinator's partition.
        at: Offset,
        /// Of what.
        key: OffsetKey,
        /// The name of the commit, which no other one has.
        commit: String,
    },
    /// A coordinator acknowledged a commit.
    OffsetAcknowledged {
        /// Which process.
        by: Incarnation,
        /// Under which leadership of its partition.
        epoch: LeaderEpoch,
        /// Of what.
        key: OffsetKey,
        /// The name of the commit.
        commit: String,
    },
    /// A coordinator told what is committed.
    OffsetFetched {
        /// Which process.
        by: Incarnation,
        /// Under which leadership of its partition.
        epoch: LeaderEpoch,
        /// Of what.
        key: OffsetKey,
        /// The name of the commit; nothing if nothing is committed.
        commit: Option<String>,
    },
    /// A producer has all of a transaction acknowledged, and is about to commit it.
    CommitRequested {
        name: TransactionName,
        /// What it wrote.
        parts: Vec<TransactionPart>,
    },
    /// A producer was told that its transaction has ended as it asked.
    TransactionEnded {
        name: TransactionName,
        decision: TxnResult,
    },
    /// A reader of what is committed got a record.
    RecordRead {
        /// Which client.
        reader: u32,
        /// Of which transaction.
        name: TransactionName,
        /// From which partition of the ledger.
        partition: i32,
    },
    /// It was told a stable offset.
    OffsetRead {
        /// Which client.
        reader: u32,
        /// Of which client's group.
        writer: u32,
        /// The transaction that committed it, if any has.
        name: Option<TransactionName>,
    },
    /// Nobody writes any more, and it has read all that there is.
    ReadToEnd {
        /// Which client.
        reader: u32,
    },
    /// A client was answered out of the order of its requests.
    ResponseOutOfOrder {
        /// By whom.
        by: Incarnation,
        /// The answer that came.
        number: u64,
        /// The one that came before it.
        before: u64,
    },
    /// A request was begun before one ahead of it was answered, and one of the two is no Produce.
    StartedOutOfOrder {
        /// By whom.
        by: Incarnation,
        /// The request that was begun.
        number: u64,
        /// The one ahead of it.
        before: u64,
    },
    /// A leader wants a broker in the in-sync set.
    IsrExpansion {
        /// Which process.
        by: Incarnation,
        /// Which partition.
        partition: PartitionId,
        /// Who joins.
        follower: BrokerId,
        /// Where its log ends, as far as the leader knows.
        log_end: Option<Offset>,
        /// The leader's watermark.
        high_watermark: Offset,
        /// Where the leadership began.
        epoch_start: Offset,
    },
    /// Something that a process calls for help about.
    Alarm { by: String, message: String },
    /// Everything has healed and had its time.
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
    /// Takes the fact into a digest.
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
            Self::CommittedBatches { batches, .. } => {
                batches
                    .iter()
                    .for_each(|batch| number(digest, i64::from(batch.crc)));
            }
            Self::CommittedKeyed { batches, .. } | Self::CompactedLog { batches, .. } => {
                let records = batches.iter().flat_map(|batch| &batch.records);
                records.for_each(|record| number(digest, record.offset.0));
            }
            Self::Converged { image, .. } => number(digest, image.next_offset.0),
            small => digest.update(format!("{small:?}").as_bytes()),
        }
    }

    /// In a few words, if it belongs into a story.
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
                format!("{by:?} cut partition {} back to {to}", partition.index)
            }
            Self::BrokerFenced(expired) => {
                format!("broker {} is given up: {}", expired.broker, expired.evidence())
            }
            Self::UncleanElection(election) => election.to_string(),
            Self::Alarm { by, message: what } => format!("{by} calls for help: {what}"),
            _ => return None,
        })
    }
}
