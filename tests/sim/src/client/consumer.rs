//! A consumer that reads every partition in order, from the leader or any replica, and records what it read.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use broker_core::fetch::IsolationLevel;
use bytes::Bytes;
use ids::{BrokerId, Offset, PartitionId};
use wire::batch::Batches;

use super::connections::Connections;
use crate::message::{ClientError, NodeId, RequestBody, ResponseBody, StreamKey, StreamMessage};
use crate::node::{ClientCommand, Input, Output, Process, SimTime};
use crate::rng::Rng;
use crate::timeline::Fact;

/// Far above the size of any decompressed batch in the simulation.
const BODY_BYTES_MAX: usize = 1 << 20;

/// A record that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumedRecord {
    pub partition: PartitionId,
    pub offset: i64,
    pub payload: Vec<u8>,
}

/// A consumer.
pub struct Consumer {
    connections: Connections,
    rng: Rng,
    position: BTreeMap<PartitionId, Offset>,
    in_flight: BTreeMap<u64, (PartitionId, StreamKey)>,
    pause_until: BTreeMap<PartitionId, Duration>,
    /// Fetches per thousand that go to a random replica.
    follower_read_per_mille: u64,
    /// Everything that was read, in order.
    pub consumed: Vec<ConsumedRecord>,
    /// The time of the first request.
    pub starts_at: Duration,
    /// `auto.offset.reset=earliest`
    pub resets_to_log_start: bool,
    /// The offsets that each reset skipped, with the length of `consumed` at that time.
    pub skipped: Vec<(usize, PartitionId, Range<Offset>)>,
    /// The faults have healed, and the consumer must catch up.
    is_settling: bool,
    /// The partitions whose last fetch has returned records.
    with_backlog: BTreeSet<PartitionId>,
}

/// Returns the records at or after `from`, and the next fetch offset. Compaction can remove the last records of a
/// batch, so that offset comes from the header.
#[must_use]
pub fn decode_records(partition: PartitionId, from: Offset, bytes: Bytes) -> (Vec<ConsumedRecord>, Offset) {
    let mut seen = Vec::new();
    let mut next = from;
    for batch in Batches::new(bytes).map_while(Result::ok) {
        // Clients stop at a bad checksum.
        let Some(body) = batch.check().and_then(|()| batch.body(BODY_BYTES_MAX)).ok() else {
            break;
        };
        next = next.max(Offset(batch.header.last_offset() + 1));
        for mut record in batch.records(&body).map_while(Result::ok) {
            let offset = batch.header.base_offset + i64::from(record.offset_delta);
            if from.0 <= offset {
                let payload = record.value.or_else(|| record.headers.next()?.value);
                seen.push(ConsumedRecord {
                    partition,
                    offset,
                    payload: payload.unwrap_or_default().to_vec(),
                });
            }
        }
    }
    (seen, next)
}

impl Consumer {
    /// A consumer that reads everything.
    #[must_use]
    pub fn new(me: u32, brokers: Vec<BrokerId>, follower_read_per_mille: u64, seed: u64) -> Self {
        let connections = Connections::new(
            NodeId::Client(me),
            brokers,
            Rng::new(seed, &format!("links {me}")),
        );
        Self {
            connections,
            rng: Rng::new(seed, &format!("reader {me}")),
            position: BTreeMap::new(),
            in_flight: BTreeMap::new(),
            pause_until: BTreeMap::new(),
            follower_read_per_mille,
            consumed: Vec::new(),
            starts_at: Duration::ZERO,
            resets_to_log_start: false,
            skipped: Vec::new(),
            is_settling: false,
            with_backlog: BTreeSet::new(),
        }
    }

    /// Returns the next offset to read from a partition.
    #[must_use]
    pub fn position(&self, partition: PartitionId) -> Offset {
        self.position.get(&partition).copied().unwrap_or_default()
    }

    /// A real consumer fetches all partitions in one request. Here, the long poll of each idle one delays the others.
    fn favour_backlog(
        &mut self,
        partition: PartitionId,
        is_empty: bool,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if !is_empty {
            self.with_backlog.insert(partition);
            return;
        }
        self.with_backlog.remove(&partition);
        if self.is_settling && !self.with_backlog.is_empty() {
            out.push(Output::Note(Fact::IdlePartitionPostponed.into(), Some(partition)));
            self.pause_until.insert(partition, now + Duration::from_secs(2));
        }
    }

    fn poll(&mut self, now: Duration, out: &mut Vec<Output>) {
        if now < self.starts_at {
            return;
        }
        self.connections.refresh(now, out);
        self.pause_until.retain(|_, until| now < *until);
        let partitions: Vec<PartitionId> = self.connections.partitions.keys().copied().collect();
        for partition in partitions {
            let is_in_flight = self
                .in_flight
                .values()
                .any(|(fetching, _)| *fetching == partition);
            if is_in_flight || self.pause_until.contains_key(&partition) {
                continue;
            }
            let info = self.connections.partitions[&partition].clone();
            let from = if self.rng.per_mille(self.follower_read_per_mille) {
                Some(*self.rng.pick(&info.replicas))
            } else {
                info.leader
            };
            let Some(key) = from.and_then(|broker| self.connections.connect(broker, out)) else {
                self.pause_until
                    .insert(partition, now + Duration::from_millis(20));
                continue;
            };
            let offset = *self.position.entry(partition).or_default();
            let leader_epoch = Some(info.leader_epoch);
            let number = self.connections.send(
                key,
                RequestBody::Fetch {
                    partition,
                    offset,
                    leader_epoch,
                    isolation: IsolationLevel::ReadUncommitted,
                },
                out,
            );
            self.in_flight.insert(number, (partition, key));
        }
    }
}

impl Process for Consumer {
    fn handle_input(&mut self, at: SimTime, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        match input {
            Input::Client(ClientCommand::Settle) => self.is_settling = true,
            Input::StreamReady(key) => self.connections.on_ready(key),
            Input::StreamClosed(key, _) => {
                self.connections.on_closed(at.elapsed, key);
                self.in_flight.retain(|_, (_, on)| *on != key);
            }
            Input::Message(_, StreamMessage::Response(number, ResponseBody::Fetch(result))) => {
                if let Some((partition, _)) = self.in_flight.remove(&number) {
                    match result {
                        Ok(fetched) => {
                            let is_empty = fetched.batches.is_empty();
                            let from = self.position.entry(partition).or_default();
                            let (seen, next) = decode_records(partition, *from, fetched.batches);
                            if *from < next {
                                *from = next;
                            } else if !is_empty {
                                self.pause_until
                                    .insert(partition, at.elapsed + Duration::from_millis(50));
                            }
                            self.consumed.extend(seen);
                            self.favour_backlog(partition, is_empty, at.elapsed, &mut out);
                        }
                        Err(ClientError::OffsetOutOfRange { log_start })
                            if self.resets_to_log_start && self.position(partition) < log_start =>
                        {
                            self.skipped.push((
                                self.consumed.len(),
                                partition,
                                self.position(partition)..log_start,
                            ));
                            self.position.insert(partition, log_start);
                        }
                        Err(_) => {
                            self.connections.refresh_soon(at.elapsed);
                            self.pause_until
                                .insert(partition, at.elapsed + Duration::from_millis(50));
                        }
                    }
                }
            }
            Input::Message(_, StreamMessage::Response(_, ResponseBody::Metadata(up_to, partitions))) => {
                self.connections.update_metadata(up_to, partitions);
            }
            _ => {}
        }
        self.poll(at.elapsed, &mut out);
        out
    }

    fn next_tick(&self) -> Option<Duration> {
        self.pause_until
            .values()
            .copied()
            .chain([self.connections.refresh_at.max(self.starts_at)])
            .min()
    }
}
