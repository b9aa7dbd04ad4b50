//! Connects to the active controller in Kafka's protocol, for admin requests while no broker runs.

use cli_io::address::Address;
use cli_io::error::{CliError, ClientError};
use wire::messages::DescribeClusterRequest;

use super::client::Client;
use super::connection_config::ConnectionConfig;
use super::errors::check_error;

/// Kafka's endpoint type for controllers.
const CONTROLLERS: i8 = 2;

/// Asks one of `controllers` for the active controller, and connects to it.
///
/// # Errors
/// No controller responds, or none is active.
pub async fn connect(controllers: &ConnectionConfig) -> Result<Client, CliError> {
    let request = DescribeClusterRequest {
        endpoint_type: CONTROLLERS,
        ..Default::default()
    };
    let (_, cluster) = connect_to(controllers).await?.call(1, &request).await?;
    check_error(
        cluster.error_code,
        cluster.error_message.as_deref(),
        "cannot list the controllers",
    )?;
    let active = cluster
        .brokers
        .into_iter()
        .find(|node| node.broker_id == cluster.controller_id);
    let address = active.and_then(|node| {
        Some(Address {
            host: node.host,
            port: node.port.try_into().ok()?,
        })
    });
    let address = address.ok_or_else(|| {
        CliError::Failed("no controller is active; run `millrace status` for the cause".to_owned())
    })?;
    connect_to(&controllers.with_brokers(vec![address])).await
}

async fn connect_to(controllers: &ConnectionConfig) -> Result<Client, CliError> {
    Client::connect(controllers).await.map_err(|error| match error {
        ClientError::Unreachable(reasons) => CliError::Failed(format!(
            "no controller responds: {}; if they run an older release, name a broker with --bootstrap",
            reasons.join("; ")
        )),
        other => other.into(),
    })
}
