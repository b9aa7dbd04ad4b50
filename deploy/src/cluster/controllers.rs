//! The way to a controller itself, for what must work while no broker can pass it on.

use std::io::Error;
use std::time::Duration;

use futures::TryFutureExt as _;
use futures::future::join_all;
use hyper_util::rt::TokioIo;
use millrace_proto::v1::metadata_client::MetadataClient;
use millrace_proto::v1::{StatusReply, StatusRequest};
use net::ChannelTimeouts;
use tokio::time::{sleep, timeout};
use tonic::transport::{Channel, Uri};
use tower::service_fn;

use super::access::Access;
use crate::address::Address;

/// How long a controller may take to say how it is.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Who was asked, and what it says or why it says nothing.
pub type Answers = Vec<(Address, Result<StatusReply, String>)>;

/// Asks these controllers how they are, all at once.
pub async fn statuses(named: &Access) -> Answers {
    let ask = async |address: &Address| (address.clone(), status_of(address, named.clone()).await);
    join_all(named.brokers.iter().map(ask)).await
}

/// Also asks those that the answers name: the quorum may have grown since a list of it was written.
pub async fn ask_the_rest(access: &Access, answers: &mut Answers) {
    let replies = || answers.iter().flat_map(|(_, answer)| answer);
    let mut rest: Vec<Address> = Vec::new();
    for other in replies().flat_map(|reply| &reply.others) {
        if let Ok(address) = other.address.parse()
            && !replies().any(|reply| reply.id == other.id)
            && !answers.iter().any(|(asked, _)| *asked == address)
            && !rest.contains(&address)
        {
            rest.push(address);
        }
    }
    let more = statuses(&access.to(rest)).await;
    answers.extend(more.into_iter().filter(|(_, answer)| answer.is_ok()));
}

/// Asks one how it is, again and again over one connection, and waits for it while it is away.
pub async fn keep_asking(
    address: Address,
    access: Access,
    every: Duration,
    mut hear: impl FnMut(StatusReply),
) {
    loop {
        if let Ok(channel) = channel(&address, access.clone(), TIMEOUT).await {
            let mut client = MetadataClient::new(channel);
            while let Ok(Ok(reply)) = timeout(TIMEOUT, client.status(StatusRequest {})).await {
                hear(reply.into_inner());
                sleep(every).await;
            }
        }
        sleep(every).await;
    }
}

async fn status_of(address: &Address, access: Access) -> Result<StatusReply, String> {
    call(address, access, TIMEOUT, async |channel| {
        MetadataClient::new(channel).status(StatusRequest {}).await
    })
    .await
}

/// One call to one controller.
///
/// # Errors
/// Why it has no reply.
pub async fn call<R>(
    address: &Address,
    access: Access,
    patience: Duration,
    ask: impl AsyncFnOnce(Channel) -> Result<tonic::Response<R>, tonic::Status>,
) -> Result<R, String> {
    let turn = async {
        match ask(channel(address, access, patience).await?).await {
            Ok(reply) => Ok(reply.into_inner()),
            Err(status) if status.code() == tonic::Code::Unimplemented => {
                Err("it is of a release that cannot; start it with this one".to_owned())
            }
            Err(status) => Err(status.message().to_owned()),
        }
    };
    timeout(patience, turn)
        .await
        .unwrap_or_else(|_| Err(format!("silent for {} s", patience.as_secs())))
}

/// A connection for gRPC, protected as those to brokers are.
async fn channel(address: &Address, access: Access, dial: Duration) -> Result<Channel, String> {
    let to = address.clone();
    let connector = service_fn(move |_: Uri| {
        let (access, to) = (access.clone(), to.clone());
        async move {
            access
                .dial(&to, dial)
                .map_ok(TokioIo::new)
                .map_err(Error::other)
                .await
        }
    });
    let endpoint = net::endpoint(
        &address.to_string(),
        ChannelTimeouts {
            connect: dial,
            keep_alive: None,
        },
    );
    let connected = endpoint.connect_with_connector(connector).await;
    connected.map_err(|error| root(&error))
}

/// The innermost reason: what stands around it only says that something failed.
fn root(error: &dyn std::error::Error) -> String {
    let mut inner = error;
    while let Some(source) = inner.source() {
        inner = source;
    }
    inner.to_string()
}
