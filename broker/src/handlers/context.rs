//! The context of a request: the client, the API version, and the metadata image for the whole response.
//!
//! This module must not know an API.

use std::net::IpAddr;
use std::sync::Arc;

use ids::BrokerId;
use metadata::image::{Broker, Image};
use millrace_proto::v1;
use tls::Peer;
use wire::{ApiVersion, ErrorCode, Request, RequestHeader};

use super::authorization_cache::{AuthorizationCache, CacheVersion};
use super::pipelined_errors::PipelinedErrors;
use super::session::ClientSession;
use crate::node::{Node, PublishedMetadata};
use crate::quotas::QuotaMeter;

/// The per-connection state of a client.
#[derive(Clone)]
pub struct ConnectionContext {
    /// The listener's name.
    pub listener: Arc<str>,
    /// The peer's address.
    pub host: IpAddr,
    /// The client's identity.
    pub session: Arc<ClientSession>,
    pub authorization_cache: Arc<AuthorizationCache>,
    /// The client's batches that recently failed with a transient error.
    pub pipelined_errors: Arc<PipelinedErrors>,
}

/// The context of one request.
#[derive(Clone)]
pub struct RequestContext {
    pub node: Arc<Node>,
    /// The metadata image for the whole response (R5.53).
    pub image: Arc<Image>,
    /// The cluster ID and ACL offset published with `image`.
    published: Arc<PublishedMetadata>,
    /// The listener that received the request. Responses list addresses of the same listener.
    pub listener: Arc<str>,
    pub client_id: Option<Arc<str>>,
    pub client_host: IpAddr,
    /// The client's identity.
    pub peer: Arc<Peer>,
    pub authorization_cache: Arc<AuthorizationCache>,
    /// The client's batches that recently failed with a transient error.
    pub pipelined_errors: Arc<PipelinedErrors>,
    /// The request's API version.
    pub version: ApiVersion,
    /// Charges the request to the client's quotas.
    pub meter: QuotaMeter,
}

impl RequestContext {
    /// Creates a context with the latest metadata image.
    pub fn new(
        node: &Arc<Node>,
        client: &ConnectionContext,
        header: &RequestHeader,
        meter: QuotaMeter,
    ) -> RequestContext {
        let published = node.published.load_full();
        RequestContext {
            node: Arc::clone(node),
            image: Arc::clone(&published.image),
            published,
            listener: Arc::clone(&client.listener),
            client_id: header.client_id.as_deref().map(Arc::from),
            client_host: client.host,
            peer: client.session.peer(),
            authorization_cache: Arc::clone(&client.authorization_cache),
            pipelined_errors: Arc::clone(&client.pipelined_errors),
            version: header.api_version,
            meter,
        }
    }

    /// Returns this context with the latest metadata image.
    pub fn with_latest_image(self) -> RequestContext {
        let published = self.node.published.load_full();
        RequestContext {
            image: Arc::clone(&published.image),
            published,
            ..self
        }
    }

    /// Returns the inputs that this client's cached authorizations depend on.
    pub fn cache_version(&self) -> CacheVersion {
        CacheVersion {
            acls_offset: self.published.acls_offset,
            peer: Arc::clone(&self.peer),
        }
    }

    /// Returns the cluster ID.
    pub fn cluster_id(&self) -> &str {
        &self.published.cluster_id
    }

    /// Returns the caller identity that the controller records with its decision.
    pub fn caller(&self) -> v1::Caller {
        v1::Caller {
            principal: self.peer.principal.to_string(),
            client_id: self.client_id.as_deref().unwrap_or_default().to_owned(),
            client_host: self.client_host.to_string(),
            request_id: self.node.request_id(),
            authorizer: self
                .node
                .settings
                .authorizer
                .as_ref()
                .map(|authorizer| v1::BrokerAuthorizer {
                    is_super_user: authorizer.is_super_user(&self.peer.principal),
                    allow_if_no_acl_found: authorizer.allow_if_no_acl_found,
                }),
        }
    }

    /// Returns true if no unfenced broker has the client's listener.
    pub fn has_no_live_brokers<R>(&self, _request: &R) -> bool {
        let reached = |broker: &Arc<Broker>| !broker.fenced && broker.endpoint(&self.listener).is_some();
        !self.image.brokers.values().any(reached)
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

/// Builds an API's response for a request that failed as a whole.
pub trait ErrorResponse: Request {
    /// Returns a response with `code` in every error field, or `None` if the request expects no response.
    fn error_response(&self, ctx: &RequestContext, code: ErrorCode) -> Option<Self::Response>;
}
