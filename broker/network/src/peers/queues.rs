//! Connections to other brokers for transactions, share groups and the schema registry.
//!
//! A broker handles one request per connection at a time, and these requests wait for replication. So there are several
//! connections to each broker. Only when all are busy do calls queue, and they are then batched into the next request.
//! Verifications wait for markers, so two request types never share a connection.
//!
//! This module must not know what an error code means.

use std::collections::{BTreeMap, VecDeque};
use std::future::ready;
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use ids::BrokerId;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tracing::debug;
use wire::{ApiKey, ApiVersion, Request};

use super::broker_client::{BrokerAddress, BrokerClient};
use super::connector::Connector;

/// The maximum number of connections per broker and request type.
const CONNECTIONS_MAX: usize = 8;
/// The maximum number of calls batched into one request.
const BATCH_MAX: usize = 256;

/// The reason that a call to another broker failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerError {
    /// The broker is unreachable or unresponsive. It may have applied the request.
    Unreachable,
    /// The broker's release has no version of the request in common with this one.
    UnsupportedVersion,
}

/// A call to another broker. Several calls may share one request.
pub trait PeerRequest: Send + Sync + Sized + 'static {
    /// The Kafka request that carries the call.
    type Request: Request<Response: Send> + Send + Sync;
    /// The result of one call.
    type Output: Clone + Send;
    /// The request's API key.
    const API: ApiKey;
    /// The usable versions.
    const VERSIONS: RangeInclusive<i16>;

    /// Returns true if the two calls may share a request.
    fn can_join(&self, _other: &Self) -> bool {
        true
    }

    /// Builds one request for all calls.
    fn build_request(all: &[Self]) -> Self::Request;

    /// Splits the response into one result per call, in order.
    fn parse_response(all: &[Self], response: <Self::Request as Request>::Response) -> Vec<Self::Output>;

    /// Sends the request in another form, to a broker that lacks its API. Returns `None` if that gives no result.
    fn fall_back(
        _client: &mut BrokerClient,
        _request: &Self::Request,
        _timeout: Duration,
    ) -> impl Future<Output = io::Result<Option<<Self::Request as Request>::Response>>> + Send {
        ready(Ok(None))
    }
}

/// The per-broker queues for one request type.
pub struct PeerQueues<Q: PeerRequest> {
    connector: Arc<Connector>,
    by_broker: Mutex<BTreeMap<BrokerId, Arc<Mutex<PeerQueue<Q>>>>>,
}

type ReplySender<Q> = oneshot::Sender<Result<<Q as PeerRequest>::Output, PeerError>>;

struct PeerQueue<Q: PeerRequest> {
    address: BrokerAddress,
    waiting: VecDeque<(Q, ReplySender<Q>)>,
    idle: Vec<PeerConnection>,
    busy: usize,
}

/// A connection and the negotiated API version.
struct PeerConnection(BrokerClient, Option<ApiVersion>);

impl<Q: PeerRequest> PeerQueues<Q> {
    /// Creates empty queues. Connections are opened on first use.
    pub fn new(connector: &Arc<Connector>) -> PeerQueues<Q> {
        PeerQueues {
            connector: Arc::clone(connector),
            by_broker: Mutex::default(),
        }
    }

    /// Sends a call to a broker and waits for its result.
    pub async fn call(
        &self,
        address: BrokerAddress,
        request: Q,
        timeout: Duration,
    ) -> Result<Q::Output, PeerError> {
        let (reply_tx, reply_rx) = oneshot::channel();
        let queue = Arc::clone(self.by_broker.lock().entry(address.broker).or_insert_with(|| {
            Arc::new(Mutex::new(PeerQueue {
                address: address.clone(),
                waiting: VecDeque::new(),
                idle: Vec::new(),
                busy: 0,
            }))
        }));
        {
            let mut state = queue.lock();
            state.address = address;
            state.waiting.push_back((request, reply_tx));
            if state.busy < CONNECTIONS_MAX {
                state.busy += 1;
                task::detach(drain_queue(
                    Arc::clone(&queue),
                    Arc::clone(&self.connector),
                    timeout,
                ));
            }
        }
        match task::timeout(timeout, reply_rx).await {
            Ok(Ok(response)) => response,
            Ok(Err(_)) | Err(_) => Err(PeerError::Unreachable),
        }
    }
}

impl<Q: PeerRequest> PeerQueue<Q> {
    /// Removes the oldest call, and the calls that may share its request.
    fn take_batch(&mut self) -> (Vec<Q>, Vec<ReplySender<Q>>) {
        let mut batch: (Vec<Q>, _) = (Vec::new(), Vec::new());
        for (request, reply_tx) in std::mem::take(&mut self.waiting) {
            if batch.0.len() < BATCH_MAX && batch.0.first().is_none_or(|first| first.can_join(&request)) {
                batch.extend([(request, reply_tx)]);
            } else {
                self.waiting.push_back((request, reply_tx));
            }
        }
        batch
    }
}

/// Sends queued calls over one connection until the queue is empty.
async fn drain_queue<Q: PeerRequest>(
    queue: Arc<Mutex<PeerQueue<Q>>>,
    connector: Arc<Connector>,
    timeout: Duration,
) {
    loop {
        let (address, connection, requests, reply_txs) = {
            let mut queue = queue.lock();
            // Drop timed-out calls, which must not arrive after their retries.
            queue.waiting.retain(|(_, reply_tx)| !reply_tx.is_closed());
            let (requests, reply_txs) = queue.take_batch();
            if requests.is_empty() {
                queue.busy -= 1;
                return;
            }
            (queue.address.clone(), queue.idle.pop(), requests, reply_txs)
        };
        let connection =
            connection.filter(|connection| connection.0.is_usable_for(&address, connector.clock.now()));
        let responses = match exchange(&connector, &address, connection, &requests, timeout).await {
            Ok((connection, responses)) => {
                queue.lock().idle.push(connection);
                responses
            }
            Err(error) => {
                debug!(broker = %address.broker, api = %Q::API, %error, "request to another broker failed");
                vec![Err(PeerError::Unreachable); requests.len()]
            }
        };
        for (reply_tx, response) in reply_txs.into_iter().zip(responses) {
            // The caller may be gone.
            let _ = reply_tx.send(response);
        }
    }
}

async fn exchange<Q: PeerRequest>(
    connector: &Connector,
    address: &BrokerAddress,
    idle: Option<PeerConnection>,
    requests: &[Q],
    timeout: Duration,
) -> io::Result<(PeerConnection, Vec<Result<Q::Output, PeerError>>)> {
    let mut connection =
        match idle.and_then(|mut connection| (!connection.0.is_closed()).then_some(connection)) {
            Some(connection) => connection,
            None => connect(connector, address, Q::API, Q::VERSIONS, timeout).await?,
        };
    let request = Q::build_request(requests);
    let response = match connection.1 {
        Some(version) => Some(connection.0.call(version, &request, timeout).await?),
        None => Q::fall_back(&mut connection.0, &request, timeout).await?,
    };
    let responses = match response {
        Some(response) => Q::parse_response(requests, response)
            .into_iter()
            .map(Ok)
            .collect(),
        None => vec![Err(PeerError::UnsupportedVersion); requests.len()],
    };
    Ok((connection, responses))
}

/// Connects and negotiates the API version, because the peer may support fewer versions during an upgrade (BC-135).
async fn connect(
    connector: &Connector,
    address: &BrokerAddress,
    api: ApiKey,
    versions: RangeInclusive<i16>,
    timeout: Duration,
) -> io::Result<PeerConnection> {
    let mut client = connector.connect(address.clone()).await?;
    let api_versions = client.api_versions(timeout).await?;
    // A broker that cannot serve at the moment lists only ApiVersions.
    if api_versions.api_keys.len() <= 1 {
        return Err(io::Error::other("the broker is not serving requests"));
    }
    let range = api_versions
        .api_keys
        .iter()
        .find(|range| range.api_key == api.code());
    let version = range.and_then(|range| {
        let newest = range.max_version.min(*versions.end());
        (range.min_version.max(*versions.start()) <= newest).then_some(ApiVersion(newest))
    });
    Ok(PeerConnection(client, version))
}
