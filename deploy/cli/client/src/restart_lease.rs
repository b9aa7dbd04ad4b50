//! Takes and releases restart leases, and sets maintenance mode, at the active controller.

use std::time::Duration;

use cli_io::error::CliError;
use cli_io::terminal::times::format_time;
use grpc::v1::restart_client::RestartClient;
use grpc::v1::{LeaseRequest, MaintenanceRequest, RefusalKind, RestartReply};
use host::{Clock as _, OsClock};
use metadata::restart::ClusterNode;
use tonic::transport::Channel;

use super::connection_config::ConnectionConfig;
use super::controllers;
use super::retry::{RETRY_BACKOFF, Retry};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The time to look for an active controller.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(20);

/// The result of a request for a lease.
#[derive(Debug, PartialEq, Eq)]
pub enum LeaseOutcome {
    Granted,
    Denied(String),
    /// The cluster's feature level or release has no leases.
    Unsupported,
}

/// The leases of one run of a command.
pub struct RestartLeases {
    pub controllers: ConnectionConfig,
    /// The name under which the leases are held; `None` to release any holder's lease.
    pub tool: Option<String>,
    pub isr_margin: u32,
}

/// Returns a name for this run of `command`, which tells other operators who is restarting nodes.
pub fn tool_name(command: &str) -> String {
    let user = host::env_var("USER")
        .map(|user| format!(" by {user}"))
        .unwrap_or_default();
    format!(
        "`millrace {command}`{user} (process {}, started {})",
        std::process::id(),
        format_time(OsClock::new().wall().0)
    )
}

impl RestartLeases {
    /// Asks once for a node's lease.
    ///
    /// # Errors
    /// No controller is active, or it rejects the request.
    pub async fn try_acquire(&self, node: ClusterNode) -> Result<LeaseOutcome, CliError> {
        let reply = call(&self.controllers, async |mut client| {
            client.acquire_lease(self.request(node)).await
        })
        .await?;
        Ok(reply.map_or(LeaseOutcome::Unsupported, |reply| {
            reply.denial.map_or(LeaseOutcome::Granted, LeaseOutcome::Denied)
        }))
    }

    /// Waits for a node's lease, and reports why meanwhile. Returns at once in a cluster without leases.
    ///
    /// # Errors
    /// As [`Self::try_acquire`], or the lease is still denied after `timeout`.
    pub async fn acquire(&self, node: ClusterNode, timeout: Duration) -> Result<(), CliError> {
        let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(timeout).with_progress();
        while let LeaseOutcome::Denied(reason) = self.try_acquire(node).await? {
            let reason = format!("{node} gets no restart lease: {reason}");
            if retry.is_exhausted() {
                return Err(CliError::Failed(reason));
            }
            retry.backoff_with_reason(async || reason).await;
        }
        Ok(())
    }

    /// Releases the leases of these nodes, where this run holds them.
    ///
    /// # Errors
    /// As [`Self::try_acquire`].
    pub async fn release(&self, nodes: impl IntoIterator<Item = ClusterNode>) -> Result<(), CliError> {
        for node in nodes {
            call(&self.controllers, async |mut client| {
                client.release_lease(self.request(node)).await
            })
            .await?;
        }
        Ok(())
    }

    fn request(&self, node: ClusterNode) -> LeaseRequest {
        LeaseRequest {
            node: Some(node.into()),
            tool: self.tool.clone(),
            isr_margin: self.isr_margin,
        }
    }
}

/// Turns a broker's maintenance mode on or off.
///
/// # Errors
/// No controller is active, or it rejects the request.
pub async fn set_maintenance(
    controllers: &ConnectionConfig,
    request: MaintenanceRequest,
) -> Result<(), CliError> {
    let reply = call(controllers, async |mut client| {
        client.set_maintenance(request).await
    })
    .await?;
    reply.map(drop).ok_or_else(|| {
        CliError::Failed(
            "maintenance mode needs millrace.version 4; run `millrace features upgrade`".to_owned(),
        )
    })
}

/// Tries the controllers in turn until the active one replies. Returns `None` if the cluster does not support the request.
async fn call(
    controllers: &ConnectionConfig,
    send: impl AsyncFn(RestartClient<Channel>) -> Result<tonic::Response<RestartReply>, tonic::Status>,
) -> Result<Option<RestartReply>, CliError> {
    let mut retry = Retry::every(RETRY_BACKOFF).with_timeout(FAILOVER_TIMEOUT);
    let mut failure = String::new();
    while !retry.is_exhausted() {
        for address in &controllers.brokers {
            let send = async |channel| match send(RestartClient::new(channel)).await {
                Err(status) if status.code() == tonic::Code::Unimplemented => Ok(tonic::Response::new(None)),
                response => response.map(|response| response.map(Some)),
            };
            failure = match controllers::call(address, controllers.clone(), REQUEST_TIMEOUT, send).await {
                Ok(Some(RestartReply {
                    refusal: Some(refusal),
                    ..
                })) => match refusal.kind() {
                    RefusalKind::UnsupportedVersion => return Ok(None),
                    RefusalKind::NotActive => format!("{address}: {}", refusal.message),
                    _ => return Err(CliError::Failed(refusal.message)),
                },
                Ok(reply) => return Ok(reply),
                Err(reason) => format!("{address}: {reason}"),
            };
        }
        retry.backoff().await;
    }
    Err(CliError::Failed(format!(
        "no active controller responds ({failure}); run `millrace status`"
    )))
}
