//! The context of a request: the client, the API version, and the metadata image for the whole response.
//!
//! This module must not know an API.

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use broker_controller_client::{forwarding, status};
use broker_metrics::client_failures::{Attempt, Cause};
use broker_remote_log::Storage;
use broker_state::{Node, PublishedMetadata};
use grpc::v1;
use ids::{BrokerId, MetadataOffset, TopicId, Uuid};
use metadata::image::{Broker, Image};
use metadata::schema_registry::SchemaRulesIndex;
use metadata::security::ResourceType;
use server::forwarding::{ControllerRequest, ForwardError};
use server::{AdminContext, LocalNode, NodeRole};
use tls::Peer;
use tokio::sync::watch;
use wire::{ApiKey, ApiVersion, ErrorCode, RequestHeader};

use super::authorization_cache::{AuthorizationCache, CacheVersion};
use super::pipelined_errors::PipelinedErrors;
use super::sender::{Origin, Sender};
use super::session::ClientSession;
use crate::connected_clients::{Registration, truncated};
use crate::produce_window::ProduceWindow;
use crate::quotas::QuotaMeter;

/// The per-connection state of a client.
#[derive(Clone)]
pub struct ConnectionContext {
    /// The listener's name.
    pub listener: Arc<str>,
    /// The peer's address.
    pub host: IpAddr,
    /// The peer's port, or 0 while it authenticates.
    pub port: u16,
    /// The client's identity.
    pub session: Arc<ClientSession>,
    pub authorization_cache: Arc<AuthorizationCache>,
    /// The client's batches that recently failed with a transient error.
    pub pipelined_errors: Arc<PipelinedErrors>,
    pub produce_window: Arc<ProduceWindow>,
    /// Dropped when the connection closes.
    pub lifetime: watch::Sender<()>,
}

impl ConnectionContext {
    /// Creates the state of a client that has not authenticated.
    pub fn anonymous(listener: &Arc<str>, host: IpAddr) -> ConnectionContext {
        ConnectionContext {
            listener: Arc::clone(listener),
            host,
            port: 0,
            session: Arc::new(ClientSession::new(Peer::anonymous())),
            authorization_cache: Arc::default(),
            pipelined_errors: Arc::default(),
            produce_window: Arc::default(),
            lifetime: tokio::sync::watch::Sender::new(()),
        }
    }

    /// Identifies the sender of a request on this connection.
    pub fn sender(&self, node: &Node, image: &Image, header: &RequestHeader) -> Sender {
        let origin = Origin {
            listener: &self.listener,
            host: self.host,
            session: &self.session,
        };
        Sender::of(node, image, &origin, header)
    }

    /// Adds a request to the connection's entry in the list of clients.
    pub fn record_request(&self, registration: &mut Registration, header: &RequestHeader) {
        registration.record(header.api_key, header.api_version, |client| {
            truncated(header.client_id.as_deref().unwrap_or_default()).clone_into(&mut client.client_id);
            client.produce_window = Arc::clone(&self.produce_window);
            client.principal = self.session.peer().principal.to_string();
            client.software = self.session.software().cloned().unwrap_or_default();
        });
    }
}

/// The context of one request. It is one pointer, because every request clones it and moves it into futures.
#[derive(Clone)]
pub struct RequestContext(Arc<RequestState>);

impl Deref for RequestContext {
    type Target = RequestState;

    fn deref(&self) -> &RequestState {
        &self.0
    }
}

/// The contents of a [`RequestContext`].
#[derive(Clone)]
pub struct RequestState {
    pub node: Arc<Node>,
    pub storage: Arc<Storage>,
    /// The metadata image for the whole response (R5.53).
    pub image: Arc<Image>,
    /// The cluster ID and ACL offset published with `image`.
    published: Arc<PublishedMetadata>,
    /// The listener that received the request. Responses list addresses of the same listener.
    pub listener: Arc<str>,
    pub client_id: Option<Arc<str>>,
    pub client_host: IpAddr,
    pub client_port: u16,
    /// The client's identity.
    pub peer: Arc<Peer>,
    pub sender: Sender,
    pub session: Arc<ClientSession>,
    pub authorization_cache: Arc<AuthorizationCache>,
    /// The client's batches that recently failed with a transient error.
    pub pipelined_errors: Arc<PipelinedErrors>,
    pub produce_window: Arc<ProduceWindow>,
    /// Reports an error once the connection has closed.
    pub connection: watch::Receiver<()>,
    /// The request's API version.
    pub version: ApiVersion,
    /// Charges the request to the client's quotas.
    pub meter: QuotaMeter,
}

impl RequestContext {
    /// Records why this request fails, where its error code does not say that.
    pub fn record_failure(&self, api: ApiKey, cause: Cause, detail: String) {
        let failures = self.node.metrics.client_failures.listener(&self.listener);
        failures.record_failure(Attempt::Api(api), cause, self.client_host, detail);
    }

    /// Notes the topic for which the response has an error, so that `millrace status` can name it. A request has its name or
    /// its ID.
    pub fn note_topic_error(&self, code: ErrorCode, name: &str, id: Uuid) {
        let name = self
            .image
            .topics
            .get(&TopicId(id))
            .map_or(name, |topic| &topic.name);
        if !name.is_empty() {
            self.session.failed_requests.note(code, ResourceType::Topic, name);
        }
    }

    /// Creates a context with the latest metadata image.
    pub fn new(
        storage: &Arc<Storage>,
        client: &ConnectionContext,
        header: &RequestHeader,
        meter: QuotaMeter,
    ) -> RequestContext {
        let published = storage.node.published.load_full();
        RequestContext(Arc::new(RequestState {
            node: Arc::clone(&storage.node),
            sender: client.sender(&storage.node, &published.image, header),
            storage: Arc::clone(storage),
            image: Arc::clone(&published.image),
            published,
            listener: Arc::clone(&client.listener),
            client_id: header.client_id.as_deref().map(Arc::from),
            client_host: client.host,
            client_port: client.port,
            peer: client.session.peer(),
            session: Arc::clone(&client.session),
            authorization_cache: Arc::clone(&client.authorization_cache),
            pipelined_errors: Arc::clone(&client.pipelined_errors),
            produce_window: Arc::clone(&client.produce_window),
            connection: client.lifetime.subscribe(),
            version: header.api_version,
            meter,
        }))
    }

    /// Returns this context with the latest metadata image.
    pub fn with_latest_image(self) -> RequestContext {
        let published = self.node.published.load_full();
        RequestContext(Arc::new(RequestState {
            image: Arc::clone(&published.image),
            published,
            ..Arc::unwrap_or_clone(self.0)
        }))
    }

    /// Returns the inputs that this client's cached authorizations depend on.
    pub fn cache_version(&self) -> CacheVersion {
        CacheVersion {
            acls_offset: self.published.acls_offset,
            peer: Arc::clone(&self.peer),
            audit_interval: self.node.audit.access_interval(),
        }
    }

    /// Returns the topics that the schema registry protects or validates.
    pub fn schema_rules(&self) -> &SchemaRulesIndex {
        &self.published.schema_rules
    }

    /// Returns true if no unfenced broker has the client's listener.
    pub fn has_no_live_brokers<R>(&self, _request: &R) -> bool {
        let reached = |broker: &Arc<Broker>| !broker.fenced && broker.endpoint(&self.listener).is_some();
        !self.image.brokers.values().any(reached)
    }

    /// Returns a random ID for a new member or client instance.
    pub fn random_id(&self) -> Uuid {
        Uuid::generate(|| {
            let mut bits = [0; 16];
            self.node.entropy.fill(&mut bits);
            u128::from_be_bytes(bits)
        })
    }

    /// Returns a random unfenced broker for clients to send admin requests to, or −1 if there is none.
    pub fn any_live_broker(&self) -> i32 {
        let alive = |(_, broker): &(&BrokerId, &Arc<Broker>)| !broker.fenced;
        let count = self.image.brokers.iter().filter(alive).count();
        let chosen = self.node.entropy.below(count as u64);
        let mut alive = self.image.brokers.iter().filter(alive);
        alive
            .nth(usize::try_from(chosen).unwrap_or(0))
            .map_or(-1, |(id, _)| id.0)
    }
}

impl AdminContext for RequestContext {
    fn node(&self) -> LocalNode<'_> {
        let node = &self.node;
        LocalNode {
            id: node.id,
            role: NodeRole::Broker {
                log_dirs: &node.settings.log_dirs,
            },
            config: node.super_users.config(),
            controller_listener: &node.settings.controller_listener,
            clock: node.clock.as_ref(),
            entropy: node.entropy.as_ref(),
        }
    }

    fn version(&self) -> ApiVersion {
        self.version
    }

    fn client_id(&self) -> &str {
        self.client_id.as_deref().unwrap_or_default()
    }

    fn set_client_software(&self, name: &str, version: &str) {
        self.session.set_software(name, version);
    }

    fn topic_defaults(&self) -> v1::TopicDefaults {
        self.node.topic_defaults()
    }

    fn is_token_authenticated(&self) -> bool {
        self.session.token_id().is_some()
    }

    fn cluster_id(&self) -> &str {
        &self.published.cluster_id
    }

    fn latest_image(&self) -> Arc<Image> {
        Arc::clone(&self.node.published.load().image)
    }

    fn applied_offset(&self) -> watch::Receiver<MetadataOffset> {
        self.node.applied_offset()
    }

    async fn active_controller_status(&self) -> Result<v1::StatusReply, ForwardError> {
        Ok(status::query_active(&self.node.controllers).await?)
    }

    async fn send_command<C: ControllerRequest>(
        &self,
        command: C,
        timeout: Duration,
    ) -> Result<C::Reply, ForwardError> {
        forwarding::forward(&self.node.controllers, command, timeout).await
    }
}
