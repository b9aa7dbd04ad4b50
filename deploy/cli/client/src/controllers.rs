//! Direct connections to controllers, for commands that must work when no broker can forward them.

use std::collections::BTreeSet;
use std::io::Error;
use std::time::Duration;

use cli_io::address::Address;
use futures::TryFutureExt as _;
use futures::future::BoxFuture;
use futures::future::join_all;
use grpc::v1::metadata_client::MetadataClient;
use grpc::v1::{StatusReply, StatusRequest};
use hyper_util::rt::TokioIo;
use net::{ChannelTimeouts, Stream};
use tokio::time::sleep;
use tonic::transport::{Channel, Uri};
use tower::service_fn;

use super::connection_config::ConnectionConfig;
use super::timeout::timeout;

/// The timeout of a status request.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Each controller's address, with its status or the error.
pub type StatusResponses = Vec<(Address, Result<StatusReply, String>)>;

/// Queries the status of these controllers concurrently.
pub async fn query_statuses(controllers: &ConnectionConfig) -> StatusResponses {
    let send = async |address: &Address| (address.clone(), query_status(address, controllers.clone()).await);
    join_all(controllers.brokers.iter().map(send)).await
}

/// Also queries the controllers that the responses list, because the quorum may have grown since it was configured.
pub async fn query_discovered(conn_config: &ConnectionConfig, responses: &mut StatusResponses) {
    let replies = || responses.iter().flat_map(|(_, response)| response);
    let mut rest: Vec<Address> = Vec::new();
    for (lister, other) in replies().flat_map(|reply| reply.others.iter().map(move |other| (reply, other))) {
        if let Ok(address) = other.address.parse()
            && !replies().any(|reply| reply.id == other.id && !is_other_cluster(reply, lister))
            && !responses.iter().any(|(queried, _)| *queried == address)
            && !rest.contains(&address)
        {
            rest.push(address);
        }
    }
    let more = query_statuses(&conn_config.with_brokers(rest)).await;
    responses.extend(more.into_iter().filter(|(_, response)| response.is_ok()));
}

/// Returns true if the two controllers are known to belong to different clusters.
pub fn is_other_cluster(one: &StatusReply, other: &StatusReply) -> bool {
    if !one.cluster_id.is_empty() && !other.cluster_id.is_empty() && one.cluster_id != other.cluster_id {
        return true;
    }
    let founding_id = |reply: &StatusReply| reply.founding.clone().filter(|id| !id.is_empty());
    if let Some((one, other)) = founding_id(one).zip(founding_id(other)) {
        return one != other;
    }
    // Earlier releases report no founding ID, but the voter sets of two clusters have no data directory in common.
    let directories = |reply: &StatusReply| -> BTreeSet<String> {
        let voters = reply.voters.iter().map(|voter| voter.directory.clone());
        voters.filter(|directory| !directory.is_empty()).collect()
    };
    let one = directories(one);
    let other = directories(other);
    !one.is_empty() && !other.is_empty() && one.is_disjoint(&other)
}

/// Returns true if the controller has no metadata log: it is new, or it has lost its data.
pub fn is_uninitialized(reply: &StatusReply) -> bool {
    reply.term == 0 && reply.committed_end == 0 && reply.voters.is_empty()
}

/// Polls one controller's status over one connection, and reconnects if it fails.
pub async fn poll_status(
    address: Address,
    conn_config: ConnectionConfig,
    interval: Duration,
    mut on_status: impl FnMut(StatusReply),
) {
    loop {
        if let Ok(channel) = connect_channel(&address, conn_config.clone(), TIMEOUT).await {
            let mut client = MetadataClient::new(channel);
            while let Ok(Ok(reply)) = timeout(TIMEOUT, client.status(StatusRequest {})).await {
                on_status(reply.into_inner());
                sleep(interval).await;
            }
        }
        sleep(interval).await;
    }
}

fn query_status(
    address: &Address,
    conn_config: ConnectionConfig,
) -> BoxFuture<'_, Result<StatusReply, String>> {
    Box::pin(async move {
        call(address, conn_config, TIMEOUT, async |channel| {
            MetadataClient::new(channel).status(StatusRequest {}).await
        })
        .await
    })
}

/// Sends one request to one controller.
///
/// # Errors
/// The reason why there is no reply.
pub async fn call<R>(
    address: &Address,
    conn_config: ConnectionConfig,
    max_wait: Duration,
    send: impl AsyncFnOnce(Channel) -> Result<tonic::Response<R>, tonic::Status>,
) -> Result<R, String> {
    let task = async {
        match send(connect_channel(address, conn_config, max_wait).await?).await {
            Ok(reply) => Ok(reply.into_inner()),
            Err(status) if status.code() == tonic::Code::Unimplemented => {
                Err("the controller runs a release that does not support this request; restart it with this release".to_owned())
            }
            Err(status) => Err(std::error::Error::source(&status).map_or_else(|| status.message().to_owned(), root_cause)),
        }
    };
    timeout(max_wait, task)
        .await
        .unwrap_or_else(|_| Err(format!("no response within {} s", max_wait.as_secs())))
}

/// Opens a gRPC channel with the same TLS and SASL settings as broker connections.
fn connect_channel(
    address: &Address,
    conn_config: ConnectionConfig,
    dial_timeout: Duration,
) -> BoxFuture<'_, Result<Channel, String>> {
    Box::pin(async move {
        let to = address.clone();
        let connector = service_fn(move |_: Uri| {
            let conn_config = conn_config.clone();
            let to = to.clone();
            async move {
                dial_controller(&to, &conn_config, dial_timeout)
                    .map_ok(TokioIo::new)
                    .map_err(Error::other)
                    .await
            }
        });
        let endpoint = net::endpoint(
            &address.to_string(),
            ChannelTimeouts {
                connect: dial_timeout,
                keep_alive: None,
            },
        );
        let connected = endpoint.connect_with_connector(connector).await;
        connected.map_err(|error| root_cause(&error))
    })
}

/// Connects to a controller, and authenticates if SASL is configured. Brokers often require SASL while controllers do
/// not, so a controller that does not respond to it is dialled again.
async fn dial_controller(
    address: &Address,
    config: &ConnectionConfig,
    max_wait: Duration,
) -> Result<Stream, String> {
    let mut stream = config.dial(address, max_wait).await?;
    let Some(sasl) = &config.sasl else {
        return Ok(stream);
    };
    let authenticated = timeout(
        max_wait,
        net::try_authenticate_client(&mut stream, sasl, &address.host),
    )
    .await;
    match authenticated.map_err(|_| "SASL authentication timed out")? {
        Ok(true) => Ok(stream),
        Ok(false) => config.dial(address, max_wait).await,
        Err(error) => Err(error.to_string()),
    }
}

/// Returns the innermost error message. The outer ones say only that something failed.
fn root_cause(error: &dyn std::error::Error) -> String {
    let mut inner = error;
    while let Some(source) = inner.source() {
        inner = source;
    }
    inner.to_string()
}
