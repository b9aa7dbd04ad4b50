//! What surrounds a request: who asks, in which version, and the image that the whole answer is made from.
//!
//! Must not: know an API.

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

/// What a connection knows of its client.
#[derive(Clone)]
pub struct ConnectionContext {
    /// The listener's name.
    pub listener: Arc<str>,
    /// The peer's address.
    pub host: IpAddr,
    /// Who it is.
    pub session: Arc<ClientSession>,
    /// What it was allowed last.
    pub authorization_cache: Arc<AuthorizationCache>,
    /// Its batches that were refused for the moment.
    pub pipelined_errors: Arc<PipelinedErrors>,
}

/// Around one request.
#[derive(Clone)]
pub struct RequestContext {
    /// The node that answers.
    pub node: Arc<Node>,
    /// The image that the whole answer is made from (R5.53).
    pub image: Arc<Image>,
    /// Who else is in the answer.
    published: Arc<PublishedMetadata>,
    /// Name of the listener that the request came in on; addresses in answers are of the same.
    pub listener: Arc<str>,
    /// What the client calls itself.
    pub client_id: Option<Arc<str>>,
    /// Where it is.
    pub client_host: IpAddr,
    /// Who it is.
    pub peer: Arc<Peer>,
    /// What the client was allowed last.
    pub authorization_cache: Arc<AuthorizationCache>,
    /// Its batches that were refused for the moment.
    pub pipelined_errors: Arc<PipelinedErrors>,
    /// The version asked in.
    pub version: ApiVersion,
    /// What it is charged.
    pub meter: QuotaMeter,
}

impl RequestContext {
    /// A request of a client, to be answered from the newest image.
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

    /// The same call with the newest image.
    pub fn with_latest_image(self) -> RequestContext {
        let published = self.node.published.load_full();
        RequestContext {
            image: Arc::clone(&published.image),
            published,
            ..self
        }
    }

    /// What decisions on this client's rights come from.
    pub fn cache_version(&self) -> CacheVersion {
        CacheVersion {
            acls_offset: self.published.acls_offset,
            peer: Arc::clone(&self.peer),
        }
    }

    /// The cluster's id.
    pub fn cluster_id(&self) -> &str {
        &self.published.cluster_id
    }

    /// Who asks, for the provenance of what a controller decides.
    pub fn caller(&self) -> v1::Caller {
        v1::Caller {
            principal: self.peer.principal.to_string(),
            client_id: self.client_id.as_deref().unwrap_or_default().to_owned(),
            client_host: self.client_host.to_string(),
            request_id: self.node.request_id(),
        }
    }

    /// Whether no broker is alive that the client could reach.
    pub fn has_no_live_brokers<R>(&self, _request: &R) -> bool {
        let reached = |broker: &Arc<Broker>| !broker.fenced && broker.endpoint(&self.listener).is_some();
        !self.image.brokers.values().any(reached)
    }

    /// A broker that is alive, as the node to send admin requests to; −1 when there is none.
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

/// Knows the shape in which an API reports that a whole request failed.
pub trait ErrorResponse: Request {
    /// The response that says `code` wherever the API has a place for it; nothing when no answer is expected.
    fn error_response(&self, ctx: &RequestContext, code: ErrorCode) -> Option<Self::Response>;
}
