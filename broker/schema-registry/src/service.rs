//! Serves the requests of the REST API, wherever they come from.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use audit::AdminRequest;
use broker_network::peers::PeerQueues;
use broker_remote_log::RemoteStorage;
use broker_state::Node;
use broker_topics::auto_create::TopicCreator;
use bytes::Bytes;
use metadata::schema_registry::SCHEMAS_TOPIC;
use observe::{Counter, LatencyHistogram};
use schema_registry::api::{self, Request, changes};
use schema_registry::{ApiError, ErrorKind, Registry};
use tokio::sync::Mutex;
use tracing::debug;
use wire::ErrorCode;
use wire::messages::{CallSchemaRegistryResponse, ForwardSchemaWriteRequest};

use super::audit_events::{self, PATH};
use super::client::{ClientAcls, SchemaClient};
use super::follower::Follower;
use super::topic::{self, SchemasTopic};
use super::{checker, peers, writer};

/// A read waits this long for a new leader before it uses an old state.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(3);
/// No further attempt starts after this time.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
const LOSS_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The schema registry of this broker.
pub struct SchemaRegistry {
    pub(super) node: Arc<Node>,
    pub follower: Follower,
    /// Set once the listener is bound.
    pub url: OnceLock<String>,
    creator: Arc<TopicCreator>,
    forwarded: PeerQueues<ForwardSchemaWriteRequest>,
    /// Held during a write.
    writing: Arc<Mutex<()>>,
    durations: Arc<LatencyHistogram>,
    /// The responses with the statuses 2xx, 4xx and 5xx.
    responses: [Counter; 3],
    /// The produced records that validation has rejected.
    pub rejected_records: Counter,
}

/// Converts the outcome of a request.
pub fn to_response(result: Result<String, ApiError>) -> CallSchemaRegistryResponse {
    match result {
        Ok(body) => from_http(200, 0, body.into()),
        Err(error) => from_http(
            error.status().cast_signed(),
            error.kind as i32,
            error.body().into(),
        ),
    }
}

/// Adds the nearest Kafka error, for the request metrics and the audit log.
fn from_http(status: i16, code: i32, body: Bytes) -> CallSchemaRegistryResponse {
    let is = |kind: ErrorKind| code == kind as i32;
    let error_code = match status {
        200 => ErrorCode::NONE,
        403 => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        404 => ErrorCode::RESOURCE_NOT_FOUND,
        _ if is(ErrorKind::Timeout) || is(ErrorKind::Forwarding) => ErrorCode::REQUEST_TIMED_OUT,
        _ if is(ErrorKind::NoLeader) => ErrorCode::LEADER_NOT_AVAILABLE,
        _ if is(ErrorKind::Store) => ErrorCode::UNKNOWN_SERVER_ERROR,
        _ => ErrorCode::INVALID_REQUEST,
    };
    CallSchemaRegistryResponse {
        error_code,
        status,
        code,
        body,
    }
}

/// Returns the reason for the audit log. The message may quote a schema.
fn failure(response: &CallSchemaRegistryResponse) -> Option<String> {
    (response.status >= 400).then(|| format!("error code {}", response.code))
}

impl SchemaRegistry {
    /// Creates a registry that has loaded nothing.
    pub fn new(
        node: &Arc<Node>,
        remote: Option<Arc<RemoteStorage>>,
        creator: &Arc<TopicCreator>,
    ) -> Arc<SchemaRegistry> {
        let metrics = &node.metrics.metrics;
        let responses = |status| {
            metrics.counter_with_label(
                "millrace_schema_registry_requests_total",
                "Requests to the schema registry, by the class of their status.",
                ("status", status),
            )
        };
        Arc::new(SchemaRegistry {
            node: Arc::clone(node),
            follower: Follower::new(node, remote),
            url: OnceLock::new(),
            creator: Arc::clone(creator),
            forwarded: PeerQueues::new(&node.connector),
            writing: Arc::default(),
            durations: metrics.histogram(
                "millrace_schema_registry_request_seconds",
                "Time to serve a request to the schema registry, in milliseconds despite the name.",
            ),
            responses: ["2xx", "4xx", "5xx"].map(responses),
            rejected_records: metrics.counter(
                "millrace_schema_validation_rejected_records_total",
                "Produced records that lacked the ID of a registered schema.",
            ),
        })
    }

    /// Follows the topic. The broker's metadata must be current.
    pub async fn run(self: Arc<Self>) {
        let this = Arc::clone(&self);
        task::run_blocking(move || this.follower.seen_ids.load(&this.node)).await;
        tokio::join!(self.follower.run(), self.watch_for_losses());
    }

    /// A loss is recorded before the next change anyway. But by then an operator may have removed its evidence from the metadata.
    async fn watch_for_losses(self: &Arc<Self>) {
        loop {
            task::sleep(LOSS_CHECK_INTERVAL).await;
            let Some(copy) = self.follower.loaded() else {
                continue;
            };
            self.store_ids(&copy.registry).await;
            if writer::has_unrecorded_loss(&self.node, &self.follower, &copy.registry) {
                let _turn = self.writing.lock().await;
                if let Err(error) = writer::record_loss(&self.node, &self.follower).await {
                    debug!(reason = error.message, "cannot record a loss of schemas yet");
                }
            }
        }
    }

    async fn store_ids(self: &Arc<Self>, registry: &Registry) {
        let this = Arc::clone(self);
        let ids = registry.highest_ids.clone();
        task::run_blocking(move || {
            this.follower.seen_ids.add(&ids);
            this.follower.seen_ids.store(&this.node);
        })
        .await;
    }

    /// Serves a request of a client. `operation` names it in the audit log.
    pub async fn serve(
        self: &Arc<Self>,
        operation: &str,
        client: &SchemaClient,
        request: &Request,
    ) -> CallSchemaRegistryResponse {
        let began = self.node.now();
        let response = match self.look_up_quickly(client, request) {
            Some(body) => to_response(Ok(body)),
            None => self
                .serve_current(operation, client, request)
                .await
                .unwrap_or_else(|error| to_response(Err(error))),
        };
        if response.status == 200 {
            let path = request.target.split('?').next().unwrap_or_default();
            self.node
                .audit
                .record_access(client.for_audit(), operation, PATH, path);
        }
        self.durations.record(self.node.now().since(began));
        self.responses[usize::from(response.status >= 400) + usize::from(response.status >= 500)].inc();
        response
    }

    fn look_up_quickly(&self, client: &SchemaClient, request: &Request) -> Option<String> {
        let published = self.node.published.load();
        let acls = ClientAcls {
            node: &self.node,
            image: &published.image,
            client,
        };
        api::look_up_quickly(&self.follower.loaded()?.registry, &acls, request).map(|reply| reply.body)
    }

    async fn serve_current(
        self: &Arc<Self>,
        operation: &str,
        client: &SchemaClient,
        request: &Request,
    ) -> Result<CallSchemaRegistryResponse, ApiError> {
        let deadline = self.node.now().after(REQUEST_TIMEOUT);
        let time_left = || deadline.since(self.node.now());
        let copy = match self.follower.catch_up(FAILOVER_TIMEOUT).await {
            Ok(copy) => copy,
            Err(_) => match self.serve_old(client, request).await {
                Some(result) => return Ok(to_response(result)),
                None => self.follower.catch_up(time_left()).await?,
            },
        };
        let begin_audit =
            |resources| AdminRequest::new(&self.node.audit, client.for_audit(), operation, resources);
        let reply = match checker::decide(&self.node, &copy.registry, client, request).await {
            Ok(reply) if reply.records.is_empty() => return Ok(to_response(Ok(reply.body))),
            Ok(reply) => reply,
            Err(error) => {
                let response = to_response(Err(error));
                if self.node.audit.is_enabled() && changes::is_change(request) {
                    begin_audit(audit_events::of_rejection(request)).finish_with(failure(&response));
                }
                return Ok(response);
            }
        };
        let audited = begin_audit(audit_events::of_change(request, &reply.records));
        let mut was_in_doubt = false;
        loop {
            let response = self
                .submit(client, request)
                .await
                .unwrap_or_else(|error| to_response(Err(error)));
            let is_code = |kind: ErrorKind| response.code == kind as i32;
            // A deletion that has taken effect would fail the second time.
            let is_in_doubt = is_code(ErrorKind::Timeout) || is_code(ErrorKind::Forwarding);
            was_in_doubt |= is_in_doubt;
            let is_retriable = is_code(ErrorKind::NoLeader) || (is_in_doubt && request.method != "DELETE");
            if !is_retriable || deadline <= self.node.now() {
                // A failed retry does not show that an earlier attempt had no effect.
                if failure(&response).is_none() || !was_in_doubt {
                    audited.finish_with(failure(&response));
                }
                return Ok(response);
            }
            task::sleep(RETRY_BACKOFF).await;
        }
    }

    /// While the topic cannot be read, what the old state has is still served. That it lacks something proves nothing.
    async fn serve_old(&self, client: &SchemaClient, request: &Request) -> Option<Result<String, ApiError>> {
        if request.method != "GET" && request.method != "POST" {
            return None;
        }
        let copy = self.follower.loaded()?;
        match checker::decide(&self.node, &copy.registry, client, request).await {
            Ok(reply) => reply.records.is_empty().then_some(Ok(reply.body)),
            Err(error) => matches!(
                error.kind,
                ErrorKind::BadRequest | ErrorKind::UnknownPath | ErrorKind::Forbidden
            )
            .then_some(Err(error)),
        }
    }

    /// Has the leader make a change.
    async fn submit(
        self: &Arc<Self>,
        client: &SchemaClient,
        request: &Request,
    ) -> Result<CallSchemaRegistryResponse, ApiError> {
        let image = Arc::clone(&self.node.published.load().image);
        topic::check_writable(&image)?;
        let Some(topic) = SchemasTopic::find(&image)? else {
            topic::create(&self.node, &self.creator).await?;
            return Err(ErrorKind::NoLeader.because(format!(
                "the controllers have not created the topic {SCHEMAS_TOPIC} yet; run `millrace status`"
            )));
        };
        let leader = topic.require_leader()?;
        if leader == self.node.id {
            return Ok(self.write(client.clone(), request.clone()).await);
        }
        let forwarded = ForwardSchemaWriteRequest {
            method: request.method.clone(),
            target: request.target.clone(),
            body: request.body.clone(),
            principal: client.principal.to_string(),
            host: client.host.to_string(),
        };
        let response =
            peers::call_leader(&self.node, &self.forwarded, leader, forwarded, REQUEST_TIMEOUT).await;
        let response = response.filter(|response| response.status != 0).ok_or_else(|| {
            ErrorKind::Forwarding.because(format!(
                "broker {leader}, the leader of {SCHEMAS_TOPIC}, did not respond, so the change may or may not take effect; run `millrace status`"
            ))
        })?;
        // A leader of an earlier release sends no Kafka error.
        Ok(from_http(response.status, response.code, response.body))
    }

    /// Makes a change as the leader.
    pub async fn write(
        self: &Arc<Self>,
        client: SchemaClient,
        request: Request,
    ) -> CallSchemaRegistryResponse {
        let Ok(turn) = task::timeout(REQUEST_TIMEOUT, Arc::clone(&self.writing).lock_owned()).await else {
            return to_response(Err(
                ErrorKind::NoLeader.because("too many changes are waiting; try again")
            ));
        };
        let this = Arc::clone(self);
        // The task outlives a client that disconnects, so the next write cannot overtake this one's append.
        let writing = task::spawn_isolated(async move {
            let _turn = turn;
            let result = writer::write(&this.node, &this.follower, &client, &request).await;
            // Any ID in the file shows the loss of the whole topic, so only the first must not wait for the next check.
            if result.is_ok()
                && this.follower.seen_ids.is_unwritten()
                && let Ok(copy) = this.follower.catch_up(FAILOVER_TIMEOUT).await
            {
                this.store_ids(&copy.registry).await;
            }
            result
        });
        let result = task::join(writing).await;
        to_response(
            result
                .unwrap_or_else(|| Err(ErrorKind::Store.because("the request failed; see the broker's log"))),
        )
    }
}
