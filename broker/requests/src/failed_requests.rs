//! Attributes the errors in a connection's responses to its application, and to the topic or group that each is about.
//!
//! Only a handler knows the resource, and only the connection knows whether the client is an application. So a handler leaves
//! a note here, which the connection takes when it has sent a response with that error.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use broker_metrics::client_failures::{
    Application, ApplicationFailure, Attempt, Cause, ListenerFailures, Resource,
};
use metadata::security::ResourceType;
use parking_lot::Mutex;
use wire::{ApiKey, ErrorCode};

/// A request can fail for thousands of topics, and a few show that.
const NOTES_MAX: usize = 8;

/// The recent failures of one connection.
#[derive(Debug, Default)]
pub struct FailedRequests {
    notes: Mutex<Vec<Note>>,
    /// The APIs that have failed since their last success.
    apis: Mutex<Vec<ApiKey>>,
    /// Spares the other connections the lock of `apis`.
    has_failed: AtomicBool,
}

#[derive(Debug)]
struct Note {
    code: ErrorCode,
    resource: Resource,
    /// The API of the response that has had the error.
    taken_by: Option<ApiKey>,
}

impl FailedRequests {
    /// Notes that a response is about to have this error for a resource.
    pub fn note(&self, code: ErrorCode, kind: ResourceType, name: &str) {
        let mut notes = self.notes.lock();
        let is_same = |note: &&mut Note| {
            (note.code, note.resource.kind, note.resource.name.as_str()) == (code, kind, name)
        };
        if let Some(note) = notes.iter_mut().find(is_same) {
            note.taken_by = None;
            return;
        }
        if notes.len() == NOTES_MAX {
            notes.remove(0);
        }
        notes.extend(Resource::new(kind, name).map(|resource| Note {
            code,
            resource,
            taken_by: None,
        }));
    }

    /// Records the error codes of a response. `application` is called only if something has failed.
    pub fn record_response(
        &self,
        failures: &ListenerFailures,
        (api, host): (ApiKey, IpAddr),
        codes: impl Iterator<Item = ErrorCode>,
        application: impl Fn() -> Application,
    ) {
        let mut has_failed = false;
        let mut is_undecided = false;
        for code in codes.filter(|code| code.is_error()) {
            let Some(cause) = Cause::of_error(api, code) else {
                is_undecided = true;
                continue;
            };
            has_failed = true;
            for resource in self.resources(api, code) {
                let failure = ApplicationFailure {
                    application: application(),
                    attempt: Attempt::Api(api),
                    cause,
                    resource,
                };
                failures.record_application_failure(failure, host, String::new());
            }
        }
        if !has_failed && (is_undecided || !self.has_failed.load(Ordering::Relaxed)) {
            return;
        }
        let mut apis = self.apis.lock();
        let had_failed = apis.contains(&api);
        apis.retain(|other| *other != api);
        if has_failed {
            apis.push(api);
        } else if had_failed {
            failures.record_application_success(&application(), Attempt::Api(api));
        }
        self.has_failed.store(!apis.is_empty(), Ordering::Relaxed);
    }

    /// Takes the notes for an error. Pipelined requests share theirs, so a response without any repeats the last ones.
    fn resources(&self, api: ApiKey, code: ErrorCode) -> Vec<Option<Resource>> {
        let mut notes = self.notes.lock();
        let has_new = notes
            .iter()
            .any(|note| note.code == code && note.taken_by.is_none());
        if has_new {
            notes.retain(|note| note.code != code || note.taken_by.is_none());
        }
        let mut resources = Vec::new();
        for note in notes.iter_mut().filter(|note| note.code == code) {
            if *note.taken_by.get_or_insert(api) == api {
                resources.push(Some(note.resource.clone()));
            }
        }
        if resources.is_empty() {
            resources.push(None);
        }
        resources
    }
}
