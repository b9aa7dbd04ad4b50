//! The records of a consumer group, share group or streams group that are applied in memory but not committed yet.
//!
//! A consumer group's records depend on each other: a member may get a partition only after the record in which its
//! last owner released it. So a group has one write in flight at a time, and a failed write is retried before any later
//! one. The log then always holds a prefix of the group's records, and the group orders them so that every prefix is
//! safe to load. A response waits until the records before it are committed.

use std::collections::VecDeque;

use coordinator_shard::{BatchLimit, WriteError};
use ids::Moment;

use super::consumer_record::ConsumerRecord;
use super::record::Record;
use super::reply::Reply;
use super::request::Request;
use super::share_record::ShareRecord;
use super::streams_record::StreamsRecord;
use super::types::{MemberId, ReplyId};

/// The uncommitted records of one group, and the requests that wait for them.
#[derive(Clone, Debug, Default)]
pub(super) struct WriteQueue {
    pub records: VecDeque<Record>,
    /// The number of records at the front that are being written.
    in_flight: usize,
    /// True once the log has rejected a write of several records, which the batch limit should have prevented.
    writes_singly: bool,
    /// The number of records that have left the queue.
    removed: usize,
    replies: VecDeque<HeldReply>,
    /// Requests to a former consumer group that write directly, and so must wait until the queue is empty. Each has
    /// a deadline.
    pub deferred: Vec<(Moment, ReplyId, Request)>,
    /// Set from a failed or timed-out write until the next committed one.
    pub error: Option<WriteError>,
}

#[derive(Clone, Debug)]
struct HeldReply {
    /// The reply is sent once this many records have left the queue.
    position: usize,
    deadline: Moment,
    to: ReplyId,
    reply: Reply,
}

impl WriteQueue {
    /// Holds a reply back until the queued records are committed.
    pub fn hold(&mut self, to: ReplyId, reply: Reply, deadline: Moment) {
        let position = self.removed + self.records.len();
        self.replies.push_back(HeldReply {
            position,
            deadline,
            to,
            reply,
        });
    }

    /// Returns the earliest deadline of a waiting request.
    pub fn next_deadline(&self) -> Option<Moment> {
        let deferred = self.deferred.first().map(|(deadline, ..)| *deadline);
        self.replies
            .front()
            .map(|held| held.deadline)
            .into_iter()
            .chain(deferred)
            .min()
    }

    /// Returns the records of the next write, unless one is in flight.
    pub fn start_write(&mut self, limit: BatchLimit) -> Option<Vec<Record>> {
        if self.in_flight > 0 || self.records.is_empty() {
            return None;
        }
        self.in_flight = if self.writes_singly {
            1
        } else {
            limit
                .count_fitting(self.records.iter().map(Record::size_bytes))
                .max(1)
        };
        Some(self.records.range(..self.in_flight).cloned().collect())
    }

    /// Removes the records of the write in flight. Returns the replies that no longer wait.
    pub fn finish_write(&mut self) -> impl Iterator<Item = (ReplyId, Reply)> {
        self.records.drain(..self.in_flight);
        self.removed += std::mem::take(&mut self.in_flight);
        self.error = None;
        let ready = self.replies.partition_point(|held| held.position <= self.removed);
        self.replies.drain(..ready).map(|held| (held.to, held.reply))
    }

    /// Keeps the records of the write in flight for a retry.
    pub fn abort_write(&mut self) {
        self.in_flight = 0;
    }

    /// Keeps the records of a rejected write for a retry one by one. Returns false if the write had only one.
    pub fn split_write(&mut self) -> bool {
        let has_several = self.in_flight > 1;
        if has_several {
            self.writes_singly = true;
            self.abort_write();
        }
        has_several
    }

    /// Returns true if the record in flight lists a share group's partitions. It must not be skipped, because the next
    /// coordinator would initialise those partitions again, and so deliver acknowledged records again.
    pub fn is_writing_state_partitions(&self) -> bool {
        matches!(
            self.records.front(),
            Some(Record::Share {
                record: ShareRecord::StatePartitions(Some(_)),
                ..
            })
        )
    }

    /// Returns true if the record in flight is the topology of a streams group.
    pub fn is_writing_topology(&self) -> bool {
        matches!(
            self.records.front(),
            Some(Record::Streams {
                record: StreamsRecord::Topology(Some(_)),
                ..
            })
        )
    }

    /// Prepares to skip the record in flight, and returns its member. A current assignment becomes a tombstone instead,
    /// because later records may give away the partitions that it released.
    pub fn discard_first_record(&mut self) -> Option<MemberId> {
        let first = self.records.front_mut()?;
        let was_assignment = match first {
            Record::Consumer {
                record: ConsumerRecord::Current(_, current),
                ..
            } => current.take().is_some(),
            Record::Streams {
                record: StreamsRecord::Current(_, current),
                ..
            } => current.take().is_some(),
            _ => false,
        };
        if was_assignment {
            self.in_flight = 0;
        }
        first.member().cloned()
    }

    /// Removes and returns the held replies that confirm this member's heartbeat or join.
    pub fn take_replies_to(&mut self, member: &MemberId) -> impl Iterator<Item = (ReplyId, Reply)> + use<> {
        let (taken, kept): (VecDeque<_>, _) = self.replies.drain(..).partition(|held| match &held.reply {
            Reply::ConsumerHeartbeat(Ok(result)) | Reply::ShareHeartbeat(Ok(result)) => {
                result.member == *member
            }
            Reply::StreamsHeartbeat(Ok(result)) => result.member == *member,
            Reply::Join(Ok(joined)) => joined.member == *member,
            _ => false,
        });
        self.replies = kept;
        taken.into_iter().map(|held| (held.to, held.reply))
    }

    /// Removes and returns all held replies.
    pub fn take_replies(&mut self) -> impl Iterator<Item = (ReplyId, Reply)> {
        self.replies.drain(..).map(|held| (held.to, held.reply))
    }

    /// Returns true if the current assignment of this share group member is still queued.
    pub fn has_share_assignment_of(&self, member: &MemberId) -> bool {
        self.records.iter().any(|record| {
            matches!(record, Record::Share { record: ShareRecord::Current(id, _), .. } if id == member)
        })
    }

    /// Returns true if a queued record is about this member.
    pub fn has_record_of(&self, member: &MemberId) -> bool {
        self.records.iter().any(|record| record.member() == Some(member))
    }
}
