//! Records how the requests of a connection end, for the reports of failing listeners and applications.

use broker_metrics::client_failures::{Application, ApplicationFailure, Attempt, Cause, ListenerFailures};
use wire::{ApiKey, ApiVersion, ErrorCounts, RequestHeader};

use super::context::ConnectionContext;

impl ConnectionContext {
    /// Records an application's response, or that it has got none, for the listener and for that application.
    pub fn record_response(
        &self,
        failures: &ListenerFailures,
        client_id: &str,
        api: ApiKey,
        errors: Option<&ErrorCounts>,
    ) {
        let codes = || {
            errors
                .into_iter()
                .flat_map(ErrorCounts::iter)
                .map(|(code, _)| code)
        };
        failures.record_response(api, codes(), self.host);
        let application = || self.application(client_id);
        self.session
            .failed_requests
            .record_response(failures, (api, self.host), codes(), application);
    }

    /// Records a request in an older version than `oldest`. The client learns only that its connection was closed.
    pub(crate) fn record_removed_version(
        &self,
        failures: &ListenerFailures,
        header: &RequestHeader,
        oldest: ApiVersion,
    ) {
        let failure = ApplicationFailure {
            application: self.application(header.client_id.as_deref().unwrap_or_default()),
            attempt: Attempt::Api(header.api_key),
            cause: Cause::RemovedVersion,
            resource: None,
        };
        let detail = format!(
            "it sends version {}, and the oldest that Kafka 4 serves is {}",
            header.api_version.0, oldest.0
        );
        failures.record_application_failure(failure, self.host, detail);
    }

    fn application(&self, client_id: &str) -> Application {
        Application::new(client_id, &self.session.peer().principal.to_string())
    }
}
