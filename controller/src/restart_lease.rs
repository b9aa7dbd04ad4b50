//! This controller's own restart lease: it is taken before a graceful shutdown, and released once the next process has
//! caught up.

use std::sync::Arc;
use std::time::Duration;

use grpc::v1::restart_client::RestartClient;
use grpc::v1::{LeaseRequest, RestartReply};
use metadata::feature::RequiredLevel;
use metadata::restart::ClusterNode;
use net::ChannelTimeouts;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::apis::{LeaseAction, ServiceContext, decide_lease};

const RETRY_INTERVAL: Duration = Duration::from_millis(100);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// A quorum that has no active controller for this long has lost its majority, so there is nothing left to protect.
const ELECTION_WAIT: Duration = Duration::from_secs(1);

/// Takes and releases this controller's lease.
pub struct RestartLeaseClient {
    context: Arc<ServiceContext>,
    release: JoinHandle<()>,
}

impl RestartLeaseClient {
    /// Starts to wait for the moment at which the previous process's lease can be released.
    pub fn start(context: Arc<ServiceContext>) -> Self {
        Self {
            release: task::spawn(release_when_caught_up(Arc::clone(&context))),
            context,
        }
    }

    /// Returns once this controller may stop, or after `wait_max`.
    pub async fn acquire(&self, wait_max: Duration) {
        self.release.abort();
        let image = self.context.published.image();
        let quorum = &self.context.quorum;
        let voters = quorum.voter_health().voters;
        let is_needed = voters.len() > 1
            && voters.contains(&quorum.peers().controller_id())
            && image.brokers.values().any(|broker| !broker.fenced);
        if is_needed
            && !wait_max.is_zero()
            && RequiredLevel::FOR_RESTARTS.is_met(&image)
            && timeout(wait_max, self.wait_for_grant()).await.is_err()
        {
            tracing::warn!(
                "shutting down without the restart lease, because restart.lease.wait.ms has passed"
            );
        }
    }

    async fn wait_for_grant(&self) {
        let clock = &self.context.clock;
        let mut responded_at = clock.now();
        let mut reported = String::new();
        loop {
            match send(&self.context, LeaseAction::Acquire).await {
                Some(RestartReply {
                    denial: Some(reason), ..
                }) => {
                    if reason != reported {
                        tracing::warn!(
                            reason,
                            "waiting for the restart lease; a second SIGTERM stops this controller at once"
                        );
                    }
                    responded_at = clock.now();
                    reported = reason;
                }
                // The other waiters need the quorum for one more request, to learn that they may stop too.
                Some(reply) if reply.is_cluster_stopping => return sleep(RETRY_INTERVAL * 3 / 2).await,
                Some(_) => return,
                None if clock.now().since(responded_at) > ELECTION_WAIT => return,
                None => {}
            }
            sleep(RETRY_INTERVAL).await;
        }
    }
}

impl Drop for RestartLeaseClient {
    fn drop(&mut self) {
        self.release.abort();
    }
}

async fn release_when_caught_up(context: Arc<ServiceContext>) {
    let is_caught_up = || {
        context.quorum.not_ready_reason().is_none()
            && RequiredLevel::FOR_RESTARTS.is_met(&context.published.image())
    };
    while !is_caught_up() || send(&context, LeaseAction::Release).await.is_none() {
        sleep(RETRY_INTERVAL).await;
    }
}

/// Sends a request to the active controller. Returns `None` if no controller decided it.
async fn send(context: &ServiceContext, action: LeaseAction) -> Option<RestartReply> {
    let peers = context.quorum.peers();
    let node = ClusterNode::Controller(peers.controller_id());
    let request = LeaseRequest {
        node: Some(node.into()),
        ..LeaseRequest::default()
    };
    let (leader, address) = context.quorum.status().leader?;
    let call = async {
        if leader == peers.controller_id() {
            return Some(decide_lease(context, action, request, node.to_string()).await);
        }
        let timeouts = ChannelTimeouts {
            connect: REQUEST_TIMEOUT,
            keep_alive: None,
        };
        let mut client = RestartClient::new(peers.dialer()(&address, timeouts));
        let request = peers.identity().request(request);
        let response = match action {
            LeaseAction::Acquire => client.acquire_lease(request).await,
            LeaseAction::Release => client.release_lease(request).await,
        };
        Some(response.ok()?.into_inner())
    };
    timeout(REQUEST_TIMEOUT, call)
        .await
        .ok()?
        .filter(|reply| reply.refusal.is_none())
}
