//! Records a request that changes the cluster, once its outcome is known.

use wire::{ErrorCode, ErrorCounts, Reader, RequestHeader};

use crate::audit_log::AuditLog;
use crate::event::{Client, Event, Kind, Resource, Status};
use crate::request_resources::summarize;

/// A larger request becomes several events.
const RESOURCES_PER_EVENT: usize = 20;

/// A request in progress. It is recorded when it is dropped, so a client cannot hide a change by disconnecting.
pub struct AdminRequest {
    log: AuditLog,
    event: Event,
    resources: Vec<Resource>,
}

impl AdminRequest {
    /// Starts a request whose outcome is unknown until it is finished.
    pub fn new(log: &AuditLog, client: Client<'_>, operation: &str, resources: Vec<Resource>) -> Self {
        let event = Event {
            status: Status::Unknown,
            ..Event::new(Kind::Admin, client, operation, Vec::new())
        };
        Self {
            log: log.clone(),
            event,
            resources,
        }
    }

    /// Starts a Kafka request. Returns `None` if the log is off, or the request is not administrative.
    pub fn begin(log: &AuditLog, client: Client<'_>, header: &RequestHeader, body: &Reader) -> Option<Self> {
        if !log.is_enabled() {
            return None;
        }
        let summary = summarize(header, body)?;
        let suffix = if summary.validate_only {
            " (validate only)"
        } else {
            ""
        };
        Some(Self::new(
            log,
            client,
            &format!("{}{suffix}", header.api_key),
            summary.resources,
        ))
    }

    /// Records the request, as a success unless there is a failure.
    pub fn finish_with(mut self, failure: Option<String>) {
        self.event.status = Status::Success;
        self.event = std::mem::take(&mut self.event).with_failure(failure);
    }

    /// Records a Kafka request that has a single result.
    pub fn finish_with_code(self, code: ErrorCode) {
        if code != ErrorCode::REQUEST_TIMED_OUT {
            self.finish_with(code.is_error().then(|| code.to_string()));
        }
    }

    /// Records a Kafka request with the error codes of its response.
    pub fn finish(mut self, codes: &ErrorCounts) {
        let (errors, successes): (Vec<_>, Vec<_>) = codes.iter().partition(|(code, _)| code.is_error());
        let names = errors.iter().map(|(code, count)| {
            if *count == 1 {
                code.to_string()
            } else {
                format!("{count} times {code}")
            }
        });
        self.event.detail = Vec::from_iter(names).join(", ");
        if errors.is_empty() {
            self.event.status = Status::Success;
        } else if errors
            .iter()
            .any(|(code, _)| *code == ErrorCode::REQUEST_TIMED_OUT)
        {
            self.event.status = Status::Unknown;
        } else if successes.is_empty()
            || self.resources.len() <= errors.iter().map(|(_, count)| *count as usize).sum()
        {
            self.event.status = Status::Failure;
        } else {
            self.event.status = Status::PartialFailure;
            self.event.detail += "; other parts may have succeeded";
        }
    }
}

impl Drop for AdminRequest {
    fn drop(&mut self) {
        for resources in self
            .resources
            .chunks(RESOURCES_PER_EVENT)
            .map(<[Resource]>::to_vec)
        {
            self.log.record(|| Event {
                resources,
                ..self.event.clone()
            });
        }
    }
}
