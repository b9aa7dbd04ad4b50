//! The stored form of the records about write-ahead logs, and of the brokers' requests for them.

use bytes::Bytes;
use ids::{LeaderEpoch, MetadataOffset, PartitionId};
use prost::Message;

use super::encoded::RecordType;
use super::error::DecodeError;
use super::fields::FieldReader;
use crate::wal::{
    Handover, HandoverStage, LeaderRequest, StoreReport, Wal, WalChange, WalId, WalPosition, WalRequest,
};

const FIELDS: FieldReader = FieldReader {
    kind: RecordType::WalChanged,
};

/// The record sets a WAL if it has `id`, a report if it has `reporter`, the pack cutoff, or handovers. Otherwise it
/// releases partitions.
#[derive(Clone, PartialEq, Message)]
pub(super) struct WalChanged {
    #[prost(message, optional, tag = "1")]
    id: Option<Id>,
    #[prost(message, optional, tag = "2")]
    state: Option<State>,
    #[prost(int32, optional, tag = "3")]
    reporter: Option<i32>,
    #[prost(message, optional, tag = "4")]
    report: Option<Report>,
    #[prost(message, repeated, tag = "5")]
    released: Vec<Partition>,
    #[prost(int64, optional, tag = "6")]
    pack_floor: Option<i64>,
    #[prost(message, repeated, tag = "7")]
    handovers: Vec<HandoverChange>,
}

/// Removes the handover if it has no `to`. At most one of the last three fields is set; none means `Requested`.
#[derive(Clone, PartialEq, Message)]
struct HandoverChange {
    #[prost(message, optional, tag = "1")]
    partition: Option<Partition>,
    #[prost(int32, optional, tag = "2")]
    to: Option<i32>,
    #[prost(bool, tag = "3")]
    is_reassignment: bool,
    #[prost(message, optional, tag = "4")]
    flushed: Option<Position>,
    #[prost(bool, tag = "5")]
    is_prepared: bool,
    #[prost(message, optional, tag = "6")]
    done: Option<Position>,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct Position {
    #[prost(int64, tag = "1")]
    opened_at: i64,
    #[prost(fixed64, tag = "2")]
    writer: u64,
    #[prost(uint64, tag = "3")]
    number: u64,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct Id {
    #[prost(int64, tag = "1")]
    opened_at: i64,
    #[prost(fixed64, tag = "2")]
    writer: u64,
}

#[derive(Clone, PartialEq, Message)]
struct State {
    #[prost(int32, tag = "1")]
    broker: i32,
    #[prost(uint64, tag = "2")]
    first_live: u64,
    #[prost(int64, optional, tag = "3")]
    closed_at: Option<i64>,
    #[prost(message, repeated, tag = "4")]
    pending: Vec<Partition>,
}

#[derive(Clone, Copy, PartialEq, Message)]
struct Report {
    #[prost(bool, tag = "1")]
    is_working: bool,
    #[prost(int64, tag = "2")]
    checked_at: i64,
}

#[derive(Clone, PartialEq, Message)]
struct Partition {
    #[prost(bytes = "bytes", tag = "1")]
    topic: Bytes,
    #[prost(int32, tag = "2")]
    index: i32,
    #[prost(int64, optional, tag = "3")]
    released_below: Option<i64>,
}

/// One of `open`, `trim`, `report`, `partition` and `pack_floor` is set.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Request {
    #[prost(fixed64, optional, tag = "1")]
    open: Option<u64>,
    #[prost(message, optional, tag = "2")]
    trim: Option<Id>,
    #[prost(uint64, tag = "3")]
    first_live: u64,
    #[prost(message, optional, tag = "4")]
    report: Option<Report>,
    #[prost(message, optional, tag = "5")]
    partition: Option<Partition>,
    #[prost(int32, tag = "6")]
    leader_epoch: i32,
    #[prost(bool, tag = "7")]
    resigns: bool,
    #[prost(int64, optional, tag = "8")]
    pack_floor: Option<i64>,
    #[prost(message, optional, tag = "9")]
    flushed: Option<Position>,
    /// Set together with `resigns`, which is all that a controller of an older release reads.
    #[prost(message, optional, tag = "10")]
    hand_over: Option<Position>,
    #[prost(bool, tag = "11")]
    is_prepared: bool,
}

pub(super) fn encode_change(change: &WalChange) -> WalChanged {
    let mut stored = WalChanged::default();
    match change {
        WalChange::Set(id, wal) => {
            stored.id = Some(encode_id(*id));
            stored.state = wal.as_ref().map(encode_state);
        }
        WalChange::Reported(broker, report) => {
            stored.reporter = Some(broker.0);
            stored.report = report.map(encode_report);
        }
        WalChange::PackCutoff(cutoff) => stored.pack_floor = Some(cutoff.0),
        WalChange::Handovers(handovers) => stored.handovers = handovers.iter().map(encode_handover).collect(),
        WalChange::Released(released) => {
            stored.released = released
                .iter()
                .map(|(id, upto)| encode_partition(*id, Some(*upto)))
                .collect()
        }
    }
    stored
}

pub(super) fn decode_change(stored: &WalChanged) -> Result<WalChange, DecodeError> {
    let released = |partition: &Partition| {
        let upto = partition.released_below.ok_or(FIELDS.invalid("released_below"))?;
        Ok((decode_partition(partition)?, MetadataOffset(upto)))
    };
    Ok(match (stored.id, stored.reporter, stored.pack_floor) {
        (Some(id), ..) => WalChange::Set(
            decode_id(id),
            stored.state.as_ref().map(decode_state).transpose()?,
        ),
        (_, Some(broker), _) => WalChange::Reported(
            FIELDS.broker("reporter", broker)?,
            stored.report.map(decode_report),
        ),
        (.., Some(cutoff)) => WalChange::PackCutoff(MetadataOffset(cutoff)),
        _ if !stored.handovers.is_empty() => {
            let handovers = stored.handovers.iter().map(decode_handover);
            WalChange::Handovers(handovers.collect::<Result<_, _>>()?)
        }
        _ => WalChange::Released(
            stored
                .released
                .iter()
                .map(released)
                .collect::<Result<_, DecodeError>>()?,
        ),
    })
}

pub(super) fn encode_request(request: WalRequest) -> Request {
    let mut stored = Request::default();
    match request {
        WalRequest::Open { writer } => stored.open = Some(writer),
        WalRequest::Trim { wal, first_live } => {
            stored.trim = Some(encode_id(wal));
            stored.first_live = first_live;
        }
        WalRequest::Report(report) => stored.report = Some(encode_report(report)),
        WalRequest::RaisePackCutoff(cutoff) => stored.pack_floor = Some(cutoff.0),
        WalRequest::Prepared(partition) => {
            stored.partition = Some(encode_partition(partition, None));
            stored.is_prepared = true;
        }
        WalRequest::Leader(partition, epoch, request) => {
            let mut upto = None;
            match request {
                LeaderRequest::CheckEpoch => {}
                LeaderRequest::Release(offset) => upto = Some(offset),
                LeaderRequest::Resign => stored.resigns = true,
                LeaderRequest::Flushed(position) => stored.flushed = Some(encode_position(position)),
                LeaderRequest::HandOver(position) => {
                    stored.hand_over = Some(encode_position(position));
                    stored.resigns = true;
                }
            }
            stored.partition = Some(encode_partition(partition, upto));
            stored.leader_epoch = epoch.0;
        }
    }
    stored
}

pub(super) fn decode_request(stored: &Request) -> Result<WalRequest, DecodeError> {
    Ok(
        match (stored.open, stored.trim, stored.report, &stored.partition) {
            (Some(writer), ..) => WalRequest::Open { writer },
            (_, Some(id), ..) => WalRequest::Trim {
                wal: decode_id(id),
                first_live: stored.first_live,
            },
            (_, _, Some(report), _) => WalRequest::Report(decode_report(report)),
            (.., Some(partition)) if stored.is_prepared => WalRequest::Prepared(decode_partition(partition)?),
            (.., Some(partition)) => {
                let request = match (partition.released_below, stored.flushed, stored.hand_over) {
                    (Some(upto), ..) => LeaderRequest::Release(MetadataOffset(upto)),
                    (_, Some(position), _) => LeaderRequest::Flushed(decode_position(position)),
                    (.., Some(position)) => LeaderRequest::HandOver(decode_position(position)),
                    _ if stored.resigns => LeaderRequest::Resign,
                    _ => LeaderRequest::CheckEpoch,
                };
                WalRequest::Leader(
                    decode_partition(partition)?,
                    LeaderEpoch(stored.leader_epoch),
                    request,
                )
            }
            _ => WalRequest::RaisePackCutoff(MetadataOffset(
                stored.pack_floor.ok_or(FIELDS.invalid("request"))?,
            )),
        },
    )
}

fn encode_handover((partition, handover): &(PartitionId, Option<Handover>)) -> HandoverChange {
    let mut stored = HandoverChange {
        partition: Some(encode_partition(*partition, None)),
        ..HandoverChange::default()
    };
    if let Some(handover) = handover {
        stored.to = Some(handover.to.0);
        stored.is_reassignment = handover.is_reassignment;
        match handover.stage {
            HandoverStage::Requested => {}
            HandoverStage::Flushed(position) => stored.flushed = Some(encode_position(position)),
            HandoverStage::Prepared => stored.is_prepared = true,
            HandoverStage::Done(position) => stored.done = Some(encode_position(position)),
        }
    }
    stored
}

fn decode_handover(stored: &HandoverChange) -> Result<(PartitionId, Option<Handover>), DecodeError> {
    let partition = decode_partition(stored.partition.as_ref().ok_or(FIELDS.invalid("partition"))?)?;
    let Some(to) = stored.to else {
        return Ok((partition, None));
    };
    let stage = match (stored.flushed, stored.is_prepared, stored.done) {
        (None, false, None) => HandoverStage::Requested,
        (Some(position), false, None) => HandoverStage::Flushed(decode_position(position)),
        (None, true, None) => HandoverStage::Prepared,
        (None, false, Some(position)) => HandoverStage::Done(decode_position(position)),
        _ => return Err(FIELDS.invalid("stage")),
    };
    let handover = Handover {
        to: FIELDS.broker("to", to)?,
        is_reassignment: stored.is_reassignment,
        stage,
    };
    Ok((partition, Some(handover)))
}

fn encode_position(position: WalPosition) -> Position {
    Position {
        opened_at: position.wal.opened_at.0,
        writer: position.wal.writer,
        number: position.number,
    }
}

fn decode_position(stored: Position) -> WalPosition {
    WalPosition {
        wal: WalId {
            opened_at: MetadataOffset(stored.opened_at),
            writer: stored.writer,
        },
        number: stored.number,
    }
}

fn encode_id(id: WalId) -> Id {
    Id {
        opened_at: id.opened_at.0,
        writer: id.writer,
    }
}

fn decode_id(id: Id) -> WalId {
    WalId {
        opened_at: MetadataOffset(id.opened_at),
        writer: id.writer,
    }
}

fn encode_state(wal: &Wal) -> State {
    State {
        broker: wal.broker.0,
        first_live: wal.first_live,
        closed_at: wal.closed_at.map(|at| at.0),
        pending: wal.pending.iter().map(|id| encode_partition(*id, None)).collect(),
    }
}

fn decode_state(stored: &State) -> Result<Wal, DecodeError> {
    Ok(Wal {
        broker: FIELDS.broker("broker", stored.broker)?,
        first_live: stored.first_live,
        closed_at: stored.closed_at.map(MetadataOffset),
        pending: stored
            .pending
            .iter()
            .map(decode_partition)
            .collect::<Result<_, _>>()?,
    })
}

fn encode_report(report: StoreReport) -> Report {
    Report {
        is_working: report.is_working,
        checked_at: report.checked_at.0,
    }
}

fn decode_report(report: Report) -> StoreReport {
    StoreReport {
        is_working: report.is_working,
        checked_at: MetadataOffset(report.checked_at),
    }
}

fn encode_partition(id: PartitionId, released_below: Option<MetadataOffset>) -> Partition {
    Partition {
        topic: Bytes::copy_from_slice(&id.topic.0.to_bytes()),
        index: id.index.0,
        released_below: released_below.map(|offset| offset.0),
    }
}

fn decode_partition(stored: &Partition) -> Result<PartitionId, DecodeError> {
    FIELDS.partition(&stored.topic, stored.index)
}
