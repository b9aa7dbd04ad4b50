//! The interface between the handlers and the node that runs them.
//!
//! This module must not know an API.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use config::NodeConfig;
use grpc::v1;
use host::{Clock, Entropy};
use ids::{BrokerId, MetadataOffset};
use metadata::image::Image;
use tokio::sync::watch;
use tracing::debug;
use wire::{ApiVersion, ErrorCode, Request};

use crate::authorize::Authorize;
use crate::forwarding::{ControllerRequest, ForwardError};

/// The forwarding timeout for requests that have none (R5.42).
const FORWARD_TIMEOUT: Duration = Duration::from_secs(60);

/// The node that received a request.
pub struct LocalNode<'a> {
    /// `node.id`. Kafka's config APIs treat a controller as a broker resource too.
    pub id: BrokerId,
    pub role: NodeRole<'a>,
    pub config: &'a NodeConfig,
    /// The name of the listener at which nodes reach the controllers.
    pub controller_listener: &'a str,
    pub clock: &'a dyn Clock,
    pub entropy: &'a dyn Entropy,
}

/// The kind of node that received a request.
#[derive(Clone, Copy)]
pub enum NodeRole<'a> {
    Broker { log_dirs: &'a [PathBuf] },
    Controller,
}

/// The context of one admin request.
pub trait AdminContext: Authorize + Send + Sync + 'static {
    /// Returns the node that received the request.
    fn node(&self) -> LocalNode<'_>;

    /// Returns the request's API version.
    fn version(&self) -> ApiVersion;

    /// Returns the request's client ID, which may be empty.
    fn client_id(&self) -> &str;

    /// Records the name and the version of the client's library, from its ApiVersions request.
    fn set_client_software(&self, _name: &str, _version: &str) {}

    /// Returns true if the client authenticated with a delegation token.
    fn is_token_authenticated(&self) -> bool {
        false
    }

    /// Returns the cluster ID.
    fn cluster_id(&self) -> &str;

    /// Returns the node's latest metadata image, which may be newer than the request's.
    fn latest_image(&self) -> Arc<Image>;

    /// Subscribes to the end of the metadata that the node has applied.
    fn applied_offset(&self) -> watch::Receiver<MetadataOffset>;

    /// Returns the status that the active controller reports.
    fn active_controller_status(&self) -> impl Future<Output = Result<v1::StatusReply, ForwardError>> + Send;

    /// Passes a command to the active controller.
    fn send_command<C: ControllerRequest>(
        &self,
        command: C,
        timeout: Duration,
    ) -> impl Future<Output = Result<C::Reply, ForwardError>> + Send;

    /// Passes a command to the active controller within the client's timeout.
    fn forward<C: ControllerRequest>(
        &self,
        command: C,
        timeout_ms: i32,
    ) -> impl Future<Output = Result<C::Reply, ForwardError>> + Send {
        self.send_command(command, client_timeout(timeout_ms))
    }

    /// Like [`Self::forward`], for requests without a timeout.
    fn forward_with_default_timeout<C: ControllerRequest>(
        &self,
        command: C,
    ) -> impl Future<Output = Result<C::Reply, ForwardError>> + Send {
        self.send_command(command, FORWARD_TIMEOUT)
    }

    /// Waits until the node has applied the metadata up to `visible_at`, or the timeout expires. The request succeeds
    /// either way.
    fn wait_until_visible(&self, visible_at: i64, timeout_ms: i32) -> impl Future<Output = ()> + Send {
        wait_until_applied(self.applied_offset(), visible_at, client_timeout(timeout_ms))
    }

    /// Returns the static defaults of the brokers for topic configs.
    fn topic_defaults(&self) -> v1::TopicDefaults;

    /// Returns the caller identity that the controller records with its decision, with a new request ID.
    fn caller(&self) -> v1::Caller {
        let LocalNode { id, entropy, .. } = self.node();
        let client = self.client();
        let has_policies = !self.image().security.policies.is_empty();
        v1::Caller {
            topic_defaults: has_policies.then(|| self.topic_defaults()),
            principal: client.principal.to_string(),
            client_id: self.client_id().to_owned(),
            client_host: client.host.to_string(),
            request_id: format!("{id}-{:016x}{:016x}", entropy.next_u64(), entropy.next_u64()),
            authorizer: self.authorizer().map(|authorizer| v1::BrokerAuthorizer {
                is_super_user: authorizer.is_super_user(client.principal),
                allow_if_no_acl_found: authorizer.allow_if_no_acl_found,
            }),
        }
    }
}

/// Builds an API's response for a request that failed as a whole. `C` is the node's request context.
///
/// `Local` satisfies Rust's orphan rule: a crate that defines neither the request nor `C` passes a type of its own.
pub trait ErrorResponse<C, Local = C>: Request {
    /// Returns a response with `code` in every error field, or `None` if the request expects no response.
    fn error_response(&self, ctx: &C, code: ErrorCode) -> Option<Self::Response>;
}

/// Waits until `applied` reaches `visible_at`, or the timeout expires.
pub async fn wait_until_applied(
    mut applied: watch::Receiver<MetadataOffset>,
    visible_at: i64,
    timeout: Duration,
) {
    let shown = applied.wait_for(|offset| visible_at <= offset.0);
    if task::timeout(timeout, shown).await.is_err() {
        debug!(
            visible_at,
            "timed out waiting for this node's metadata to show a change; continuing"
        );
    }
}

fn client_timeout(timeout_ms: i32) -> Duration {
    // The controller rejects an expired timeout (R0.4), so the command must still reach it.
    let min = Duration::from_secs(1);
    u64::try_from(timeout_ms)
        .map_or(min, Duration::from_millis)
        .max(min)
}
