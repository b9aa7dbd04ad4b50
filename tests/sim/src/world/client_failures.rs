//! Follows the requests of all clients, and reports those that keep failing together with what the status says.

use std::collections::BTreeMap;
use std::time::Duration;

use broker_core::coordinator::{CoordinatorType, coordinator_partition};
use broker_core::fetch::IsolationLevel;
use broker_core::group::{Refusal, Reply};
use ids::{Offset, PartitionId};
use metadata::image::Image;

use crate::message::{
    ClientError, GroupRequest, NodeId, RequestBody, ResponseBody, StreamKey, StreamMessage,
};

/// A client that pauses for longer has given up, and its next request begins anew.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// Shorter failures are not reported.
const REPORTED_AFTER: Duration = Duration::from_secs(15);
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The work that a client attempts. Each kind succeeds or fails by itself.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Work {
    Write(PartitionId),
    Read(PartitionId),
    Acknowledge(PartitionId),
    Membership(String),
    Commit(String),
}

/// A client that has had no success for a while.
pub(super) struct FailingClient {
    pub stream: StreamKey,
    pub work: Work,
    pub duration: Duration,
}

struct Attempts {
    first_at: Duration,
    last_at: Duration,
    reported_at: Duration,
}

/// The requests in flight, and each client's attempts since its last success.
#[derive(Default)]
pub(super) struct ClientFailures {
    /// The offset is that of a `read_uncommitted` fetch.
    in_flight: BTreeMap<(StreamKey, u64), (Vec<Work>, Option<Offset>)>,
    attempts: BTreeMap<(NodeId, Work), Attempts>,
}

impl Work {
    /// Returns the partition whose leader does the work.
    pub fn partition(&self, image: &Image) -> Option<PartitionId> {
        match self {
            Self::Write(id) | Self::Read(id) | Self::Acknowledge(id) => image.partition(*id).map(|_| *id),
            Self::Membership(group) | Self::Commit(group) => {
                coordinator_partition(image, CoordinatorType::Groups, group).map(|(id, _)| id)
            }
        }
    }
}

impl ClientFailures {
    /// Notes a message between a client and a broker. Returns the work that is due for a report.
    pub fn on_message(
        &mut self,
        stream: StreamKey,
        message: &StreamMessage,
        now: Duration,
    ) -> Vec<FailingClient> {
        match message {
            StreamMessage::Request(request) => {
                let (works, offset) = work_of(&request.body);
                let failing = works.iter().filter_map(|work| self.on_attempt(stream, work, now));
                let failing = failing.collect();
                self.in_flight
                    .insert((stream, request.correlation_id), (works, offset));
                failing
            }
            StreamMessage::Response(correlation_id, body) => {
                let (works, offset) = self
                    .in_flight
                    .remove(&(stream, *correlation_id))
                    .unwrap_or_default();
                for work in works {
                    if !is_failure(&work, offset, body) {
                        self.attempts.remove(&(stream.opener, work));
                    }
                }
                Vec::new()
            }
            _ => Vec::new(),
        }
    }

    fn on_attempt(&mut self, stream: StreamKey, work: &Work, now: Duration) -> Option<FailingClient> {
        let attempts = self
            .attempts
            .entry((stream.opener, work.clone()))
            .or_insert(Attempts {
                first_at: now,
                last_at: now,
                reported_at: now,
            });
        if attempts.last_at + PAUSE_MAX < now {
            attempts.first_at = now;
        }
        attempts.last_at = now;
        let duration = now - attempts.first_at;
        if duration < REPORTED_AFTER || now < attempts.reported_at + REPORT_INTERVAL {
            return None;
        }
        attempts.reported_at = now;
        Some(FailingClient {
            stream,
            work: work.clone(),
            duration,
        })
    }
}

fn work_of(request: &RequestBody) -> (Vec<Work>, Option<Offset>) {
    let works = match request {
        RequestBody::Fetch {
            partition,
            offset,
            isolation,
            ..
        } => {
            let offset = (*isolation == IsolationLevel::ReadUncommitted).then_some(*offset);
            return (vec![Work::Read(*partition)], offset);
        }
        RequestBody::Produce { partition, .. } => vec![Work::Write(*partition)],
        RequestBody::Group(group, request) => match **request {
            GroupRequest::Commit { .. } => vec![Work::Commit(group.clone())],
            _ => vec![Work::Membership(group.clone())],
        },
        RequestBody::ShareFetch(fetch) => {
            let acknowledged = fetch.acknowledgements.iter();
            acknowledged.map(|(id, _)| Work::Acknowledge(*id)).collect()
        }
        _ => Vec::new(),
    };
    (works, None)
}

/// Returns false for a success, and for an error that the client has to correct.
fn is_failure(work: &Work, offset: Option<Offset>, response: &ResponseBody) -> bool {
    match response {
        ResponseBody::Produce(Err(error)) | ResponseBody::Fetch(Err(error)) => {
            matches!(error, ClientError::Retriable(_))
        }
        ResponseBody::Fetch(Ok(data)) => {
            data.batches.is_empty() && offset.is_some_and(|offset| offset < data.high_watermark.0)
        }
        ResponseBody::ShareFetch(Some(fetched)) => {
            matches!(work, Work::Acknowledge(id) if !fetched.confirmed.contains(id))
        }
        ResponseBody::Group(Ok(reply)) => matches!(refusal_in(reply), Some(Refusal::WriteFailed(_))),
        ResponseBody::Group(Err(_)) => true,
        _ => false,
    }
}

fn refusal_in(reply: &Reply) -> Option<&Refusal> {
    match reply {
        Reply::Commit(Ok(results)) => results.iter().find_map(|result| result.as_ref().err()),
        Reply::Commit(Err(refusal))
        | Reply::Sync(Err(refusal))
        | Reply::ConsumerHeartbeat(Err(refusal))
        | Reply::ShareHeartbeat(Err(refusal))
        | Reply::StreamsHeartbeat(Err(refusal)) => Some(refusal),
        _ => None,
    }
}
