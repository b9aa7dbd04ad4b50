//! Follows the requests of all clients, and reports those that keep failing together with what the status says.

use std::collections::BTreeMap;
use std::time::Duration;

use broker_core::fetch::IsolationLevel;
use coordinator_core::{CoordinatorType, coordinator_partition};
use groups_core::{Refusal, Reply};
use ids::{Offset, PartitionId};
use metadata::image::Image;

use crate::message::{
    ClientError, GroupRequest, NodeId, RequestBody, ResponseBody, StreamKey, StreamMessage,
};

/// A client that pauses for longer has stopped retrying, so its next request counts as a first attempt.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// Shorter failures are not reported.
const REPORTED_AFTER: Duration = Duration::from_secs(15);
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// What a client attempts. Each kind succeeds or fails by itself.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operation {
    Write(PartitionId),
    TransactionalWrite(PartitionId, String),
    Read(PartitionId),
    Acknowledge(PartitionId),
    Membership(String),
    Commit(String),
}

/// A client that has had no success for a while.
pub(super) struct FailingClient {
    pub stream: StreamKey,
    pub operation: Operation,
    pub duration: Duration,
    pub last_response: Option<String>,
    /// The write behind which an unanswered request is queued. The broker starts no later request while it verifies one.
    pub queued_behind: Option<Operation>,
}

struct Attempts {
    first_at: Duration,
    last_at: Duration,
    reported_at: Duration,
    /// Kept only once the failure is reported.
    last_response: Option<String>,
}

/// The requests in flight, and each client's attempts since its last success.
#[derive(Default)]
pub(super) struct ClientFailures {
    /// The offset is that of a `read_uncommitted` fetch.
    in_flight: BTreeMap<(StreamKey, u64), (Vec<Operation>, Option<Offset>)>,
    attempts: BTreeMap<(NodeId, Operation), Attempts>,
}

impl Operation {
    /// Returns the partitions whose leaders serve it.
    pub fn partitions(&self, image: &Image) -> Vec<PartitionId> {
        let coordinator = |kind, key| coordinator_partition(image, kind, key).map(|(id, _)| id);
        let mut partitions = match self {
            Self::Write(id) | Self::Read(id) | Self::Acknowledge(id) => vec![*id],
            Self::TransactionalWrite(id, transactional_id) => {
                let coordinator = coordinator(CoordinatorType::Transactions, transactional_id);
                [*id].into_iter().chain(coordinator).collect()
            }
            Self::Membership(group) | Self::Commit(group) => {
                Vec::from_iter(coordinator(CoordinatorType::Groups, group))
            }
        };
        if partitions.iter().any(|id| image.partition(*id).is_none()) {
            // The topic was deleted, so the client is not correct.
            partitions.clear();
        }
        partitions
    }
}

impl ClientFailures {
    /// Notes a message between a client and a broker. Returns the operations that are due for a report.
    pub fn on_message(
        &mut self,
        stream: StreamKey,
        message: &StreamMessage,
        now: Duration,
    ) -> Vec<FailingClient> {
        match message {
            StreamMessage::Request(request) => {
                let (operations, offset) = operations_of(&request.body);
                let failing = operations
                    .iter()
                    .filter_map(|operation| self.on_attempt(stream, operation, now));
                let failing = failing.collect();
                self.in_flight
                    .insert((stream, request.correlation_id), (operations, offset));
                failing
            }
            StreamMessage::Response(correlation_id, body) => {
                let (operations, offset) = self
                    .in_flight
                    .remove(&(stream, *correlation_id))
                    .unwrap_or_default();
                for operation in operations {
                    let has_failed = is_failure(&operation, offset, body);
                    let key = (stream.opener, operation);
                    if !has_failed {
                        self.attempts.remove(&key);
                    } else if let Some(attempts) = self.attempts.get_mut(&key)
                        && now - attempts.first_at >= REPORTED_AFTER
                    {
                        attempts.last_response = Some(format!("{body:?}"));
                    }
                }
                Vec::new()
            }
            _ => Vec::new(),
        }
    }

    fn on_attempt(
        &mut self,
        stream: StreamKey,
        operation: &Operation,
        now: Duration,
    ) -> Option<FailingClient> {
        let attempts = self
            .attempts
            .entry((stream.opener, operation.clone()))
            .or_insert(Attempts {
                first_at: now,
                last_at: now,
                reported_at: now,
                last_response: None,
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
        let last_response = attempts.last_response.take();
        let queued_behind = if last_response.is_none() {
            self.oldest_transactional_write(stream)
        } else {
            None
        };
        Some(FailingClient {
            stream,
            operation: operation.clone(),
            duration,
            last_response,
            queued_behind,
        })
    }

    fn oldest_transactional_write(&self, stream: StreamKey) -> Option<Operation> {
        self.in_flight
            .range((stream, 0)..=(stream, u64::MAX))
            .flat_map(|(_, (operations, _))| operations)
            .find(|operation| matches!(operation, Operation::TransactionalWrite(..)))
            .cloned()
    }
}

fn operations_of(request: &RequestBody) -> (Vec<Operation>, Option<Offset>) {
    let operations = match request {
        RequestBody::Fetch {
            partition,
            offset,
            isolation,
            ..
        } => {
            let offset = (*isolation == IsolationLevel::ReadUncommitted).then_some(*offset);
            return (vec![Operation::Read(*partition)], offset);
        }
        RequestBody::Produce {
            partition, writer, ..
        } => match writer {
            Some(writer) => vec![Operation::TransactionalWrite(
                *partition,
                writer.id.as_str().to_owned(),
            )],
            None => vec![Operation::Write(*partition)],
        },
        RequestBody::Group(group, request) => match **request {
            GroupRequest::Commit { .. } => vec![Operation::Commit(group.clone())],
            _ => vec![Operation::Membership(group.clone())],
        },
        RequestBody::ShareFetch(fetch) => {
            let acknowledged = fetch.acknowledgements.iter();
            acknowledged.map(|(id, _)| Operation::Acknowledge(*id)).collect()
        }
        _ => Vec::new(),
    };
    (operations, None)
}

/// Returns false for a success, and for an error that the client has to correct.
fn is_failure(operation: &Operation, offset: Option<Offset>, response: &ResponseBody) -> bool {
    match response {
        ResponseBody::Produce(Err(error)) | ResponseBody::Fetch(Err(error)) => {
            matches!(error, ClientError::Retriable(_))
        }
        ResponseBody::Fetch(Ok(data)) => {
            data.batches.is_empty() && offset.is_some_and(|offset| offset < data.high_watermark.0)
        }
        ResponseBody::ShareFetch(Some(fetched)) => {
            matches!(operation, Operation::Acknowledge(id) if !fetched.confirmed.contains(id))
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
