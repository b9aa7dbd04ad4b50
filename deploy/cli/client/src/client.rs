//! A connection to one broker. It sends one request at a time, in the newest version that both sides support.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::RangeInclusive;
use std::time::Duration;

use cli_io::address::Address;
use cli_io::error::{ClientError, wait_hint};
use cli_io::terminal::progress::WaitReporter;
use connection::{AnyRequest, AuthError, Connection, ConnectionError, StreamTransport};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use host::{Clock as _, OsClock};
use ids::Moment;
use task::OwnedTask;
use tokio::io::AsyncReadExt as _;
use tokio::time::sleep;
use wire::messages::metadata::MetadataResponseBroker;
use wire::messages::{ApiVersionsRequest, MetadataRequest};
use wire::{ApiKey, ApiVersion, ErrorCode, Message as _, Reader, Request};

use super::connection_config::ConnectionConfig;
use super::errors::SASL_HINT;
use super::timeout::timeout;

/// The time to wait for one broker before also trying the next. A paused process still accepts connections, so only a
/// response shows that it is alive.
const HEDGE_DELAY: Duration = Duration::from_millis(250);

/// The response timeout. It is longer than any server-side wait that the CLI requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);

/// The time without a response before each check whether the broker is gone.
const DEPARTURE_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The time that such a check waits for the broker itself, before it asks the others.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The fraction of the session lifetime after which the client re-authenticates, as in Kafka's clients.
const REAUTH_FRACTION: f64 = 0.85;

/// Every broker since Kafka 2.4 supports this version.
const API_VERSIONS: ApiVersion = ApiVersion(3);

/// The reason why a connection failed.
enum ConnectError {
    /// The address does not respond, or is not a broker.
    Unreachable(String),
    /// SASL authentication failed.
    AuthFailed(AuthError),
}

impl From<String> for ConnectError {
    fn from(reason: String) -> Self {
        Self::Unreachable(reason)
    }
}

/// A connection to one broker.
#[derive(Debug)]
pub struct Client {
    connection: Connection<StreamTransport>,
    address: Address,
    /// The settings for reconnecting.
    conn_config: ConnectionConfig,
    api_versions: BTreeMap<i16, (i16, i16)>,
    /// The time to re-authenticate, if the session expires.
    reauth_at: Option<(OsClock, Moment)>,
    watch: DepartureWatch,
}

impl Client {
    /// Connects to the first broker that responds. Each broker gets a head start before the next is tried in parallel.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`] with a reason for each broker, or [`ClientError::AuthFailed`] from the first that
    /// rejects the credentials.
    pub fn connect(conn_config: &ConnectionConfig) -> BoxFuture<'_, Result<Self, ClientError>> {
        Box::pin(async move {
            let mut remaining = conn_config.brokers.iter();
            let mut attempts = FuturesUnordered::new();
            let mut reasons = Vec::new();
            let spawn_next = |attempts: &mut FuturesUnordered<_>,
                              remaining: &mut std::slice::Iter<'_, Address>| {
                if let Some(address) = remaining.next().cloned() {
                    let conn_config = conn_config.clone();
                    let attempt = task::spawn(async move {
                        let connected = Self::connect_to(&address, &conn_config).await;
                        connected.map_err(|cause| (address, cause))
                    });
                    attempts.push(OwnedTask(attempt));
                }
            };
            spawn_next(&mut attempts, &mut remaining);
            loop {
                match timeout(HEDGE_DELAY, attempts.next()).await {
                    Ok(Some(Ok(client))) => return Ok(client),
                    Ok(Some(Err((address, ConnectError::Unreachable(reason))))) => {
                        reasons.push(format!("{address}: {reason}"));
                    }
                    // The other brokers would reject the credentials too.
                    Ok(Some(Err((address, ConnectError::AuthFailed(error))))) => {
                        return Err(ClientError::AuthFailed {
                            address,
                            reason: error.to_string(),
                            has_wrong_credentials: matches!(error, AuthError::Rejected(_)),
                        });
                    }
                    Ok(None) => return Err(ClientError::Unreachable(reasons)),
                    Err(_) => {}
                }
                spawn_next(&mut attempts, &mut remaining);
            }
        })
    }

    fn connect_to<'a>(
        address: &'a Address,
        conn_config: &'a ConnectionConfig,
    ) -> BoxFuture<'a, Result<Self, ConnectError>> {
        Box::pin(async move {
            match timeout(conn_config.connect_timeout, Self::handshake(address, conn_config)).await {
                Ok(connected) => connected,
                Err(_) => {
                    Err(format!("no response within {} s", conn_config.connect_timeout.as_secs()).into())
                }
            }
        })
    }

    async fn handshake(address: &Address, conn_config: &ConnectionConfig) -> Result<Self, ConnectError> {
        let stream = conn_config.dial(address, conn_config.connect_timeout).await?;
        let timeout = REQUEST_TIMEOUT;
        let mut client = Self {
            connection: Connection::new(StreamTransport { stream, timeout }, conn_config.client_id),
            address: address.clone(),
            conn_config: conn_config.clone(),
            api_versions: BTreeMap::new(),
            reauth_at: None,
            watch: DepartureWatch::default(),
        };
        let request = ApiVersionsRequest {
            client_software_name: "millrace".to_owned(),
            client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
            include_private_apis: true,
            ..Default::default()
        };
        let response = client.connection.call(API_VERSIONS, &request).await;
        let response = response.map_err(|error| client.describe_error(&error))?;
        if response.error_code.is_error() {
            return Err(format!("the ApiVersions request failed: {}", response.error_code).into());
        }
        let range = |api: &wire::messages::api_versions::ApiVersionRange| {
            (api.api_key, (api.min_version, api.max_version))
        };
        client.api_versions = response.api_keys.iter().map(range).collect();
        if response.broker_id >= 0 {
            client.watch.process = Some((response.broker_id, response.broker_epoch));
            client.watch.brokers.clone_from(&conn_config.brokers);
        }
        // A TLS listener offers a plaintext client only ApiVersions.
        if client.api_versions.len() == 1 && conn_config.tls.is_none() {
            let reason = "the listener serves no requests without TLS: use --command-config with a file that sets \
                          security.protocol=SSL or SASL_SSL";
            return Err(reason.to_owned().into());
        }
        client.authenticate().await?;
        Ok(client)
    }

    /// Authenticates or re-authenticates, if SASL is configured.
    async fn authenticate(&mut self) -> Result<(), ConnectError> {
        let Some(sasl) = &self.conn_config.sasl else {
            return Ok(());
        };
        let lifetime = match self.connection.authenticate(sasl, &self.address.host).await {
            Ok(lifetime) => lifetime,
            // Brokers often require SASL while controllers do not, and one configuration serves both.
            Err(ConnectionError::Auth(AuthError::Handshake(_, response)))
                if response.error_code == ErrorCode::ILLEGAL_SASL_STATE && self.is_controller() =>
            {
                None
            }
            Err(ConnectionError::Auth(error)) => return Err(ConnectError::AuthFailed(error)),
            Err(error) => return Err(self.describe_error(&error).into()),
        };
        let due = |lifetime: Duration| {
            let clock = OsClock::new();
            let due = clock.now().after(lifetime.mul_f64(REAUTH_FRACTION));
            (clock, due)
        };
        self.reauth_at = lifetime.map(due);
        Ok(())
    }

    /// Reconnects if a response is still pending, and re-authenticates if that is due.
    async fn ensure_ready(&mut self) -> Result<(), ConnectError> {
        if self.connection.response_pending {
            let timeout = self.connection.transport.timeout;
            let connected = Self::connect_to(&self.address.clone(), &self.conn_config.clone()).await?;
            let previous = std::mem::replace(self, connected).watch;
            if previous.is_advertised {
                self.set_advertised_by(previous.brokers);
            }
            self.connection.transport.timeout = timeout;
        }
        let is_due = |(clock, due): &(OsClock, Moment)| *due <= clock.now();
        if self.reauth_at.as_ref().is_some_and(is_due) {
            let departure = self.departure();
            tokio::select! {
                biased;
                authenticated = self.authenticate() => authenticated,
                error = departure => Err(error.to_string().into()),
            }
        } else {
            Ok(())
        }
    }

    /// Records that the address comes from the metadata of these brokers.
    pub(crate) fn set_advertised_by(&mut self, brokers: Vec<Address>) {
        self.watch.brokers = brokers;
        self.watch.is_advertised = true;
    }

    /// Completes when the broker's process is known to be gone.
    fn departure(&self) -> BoxFuture<'static, ConnectionError> {
        let wait = self
            .watch
            .clone()
            .wait(self.address.clone(), self.conn_config.clone());
        Box::pin(async move { std::io::Error::other(wait.await).into() })
    }

    /// Waits until an abandoned response starts to arrive, so that the next request cannot overtake the previous one.
    pub async fn await_pending_response(&mut self) {
        if self.connection.response_pending {
            let departure = self.departure();
            let transport = &mut self.connection.transport;
            tokio::select! {
                _ = timeout(transport.timeout, transport.stream.read_u8()) => {}
                _ = departure => {}
            }
        }
    }

    /// Returns the broker's address.
    pub const fn address(&self) -> &Address {
        &self.address
    }

    /// Returns this side's address.
    ///
    /// # Errors
    /// The connection is broken.
    pub fn local_address(&self) -> std::io::Result<std::net::SocketAddr> {
        self.connection.transport.stream.socket().local_addr()
    }

    /// Returns the connection settings.
    pub const fn conn_config(&self) -> &ConnectionConfig {
        &self.conn_config
    }

    /// Sets the timeout for later requests.
    pub const fn set_request_timeout(&mut self, timeout: Duration) {
        self.connection.transport.timeout = timeout;
    }

    /// Returns the name, the key and the versions of each public API that the broker serves.
    pub fn served_apis(&self) -> impl Iterator<Item = (&'static str, i16, RangeInclusive<i16>)> {
        let name = |code| ApiKey::from_code(code).map_or("UNKNOWN", ApiKey::name);
        self.api_versions
            .iter()
            .filter(|(code, _)| !ApiKey::from_code(**code).is_some_and(ApiKey::is_private))
            .map(move |(code, (min, max))| (name(*code), *code, *min..=*max))
    }

    /// Returns the newest version of an API, up to `max_version`, that both sides support.
    pub fn usable_version(&self, api: ApiKey, max_version: i16) -> Option<ApiVersion> {
        let (min, max) = *self.api_versions.get(&api.code())?;
        let ours = api.versions();
        let version = max.min(max_version).min(ours.end().0);
        (min.max(ours.start().0) <= version).then_some(ApiVersion(version))
    }

    /// Sends a request in the newest version up to `max_version`, and returns that version with the response.
    /// Reconnects first if a response is still pending.
    ///
    /// # Errors
    /// The broker does not support the API, or does not respond.
    pub async fn call<R: Request>(
        &mut self,
        max_version: i16,
        request: &R,
    ) -> Result<(ApiVersion, R::Response), ClientError> {
        self.call_with_cause(max_version, request, None).await
    }

    /// Like [`Self::call`]. `cause` replaces the text that explains a long wait.
    pub(crate) async fn call_with_cause<R: Request>(
        &mut self,
        max_version: i16,
        request: &R,
        cause: Option<&(dyn Fn() -> String + Sync)>,
    ) -> Result<(ApiVersion, R::Response), ClientError> {
        let (version, mut body) = self.exchange(max_version, request, cause).await?;
        match R::Response::decode(version, &mut body) {
            Ok(response) => Ok((version, response)),
            Err(error) => Err(self.request_error(R::KEY, &error.into())),
        }
    }

    fn exchange<'a>(
        &'a mut self,
        max_version: i16,
        request: &'a dyn AnyRequest,
        cause: Option<&'a (dyn Fn() -> String + Sync)>,
    ) -> BoxFuture<'a, Result<(ApiVersion, Reader), ClientError>> {
        Box::pin(async move {
            let api = request.api();
            let address = self.address.clone();
            let describe_wait = || match cause {
                Some(cause) => cause(),
                None => format!("{address} has not answered {api} yet{}", wait_hint(api)),
            };
            let task = async {
                let version = self.prepare(api, max_version).await?;
                let departure = self.departure();
                let body = tokio::select! {
                    biased;
                    body = self.connection.exchange(version, request) => body,
                    error = departure => Err(error),
                };
                Ok((version, body.map_err(|error| self.request_error(api, &error))?))
            };
            WaitReporter::start().report_during(describe_wait, task).await
        })
    }

    /// Sends a request that has no response: a Produce with acks=0.
    ///
    /// # Errors
    /// The broker does not support the API, or the connection breaks.
    pub async fn send_oneway<R: Request>(
        &mut self,
        max_version: i16,
        message: &R,
    ) -> Result<(), ClientError> {
        let version = self.prepare(R::KEY, max_version).await?;
        let departure = self.departure();
        let sent = tokio::select! {
            biased;
            sent = self.connection.send(version, message) => sent,
            error = departure => Err(error),
        };
        sent.map_err(|error| self.request_error(R::KEY, &error))
    }

    /// Prepares for a request, and then chooses its version: after a reconnect, the broker may be of another release.
    async fn prepare(&mut self, api: ApiKey, max_version: i16) -> Result<ApiVersion, ClientError> {
        if let Err(error) = self.ensure_ready().await {
            let reason = match error {
                ConnectError::Unreachable(reason) => reason,
                ConnectError::AuthFailed(error) => error.to_string(),
            };
            let address = self.address.clone();
            return Err(ClientError::NoResponse { address, api, reason });
        }
        self.usable_version(api, max_version).ok_or_else(|| {
            let address = self.address.clone();
            if self.is_controller() {
                ClientError::NotABroker(address)
            } else {
                ClientError::UnsupportedApi { address, api }
            }
        })
    }

    fn is_controller(&self) -> bool {
        let serves = |api: ApiKey| self.api_versions.contains_key(&api.code());
        serves(ApiKey::DescribeQuorum) && !serves(ApiKey::Metadata)
    }

    fn request_error(&self, api: ApiKey, error: &ConnectionError) -> ClientError {
        // An encoding error is not retriable.
        if let ConnectionError::Encode(error) = error {
            return ClientError::Encode(error.to_string());
        }
        ClientError::NoResponse {
            address: self.address.clone(),
            api,
            reason: self.describe_error(error),
        }
    }

    /// Describes why no response arrived. Only a server of another protocol, or a full one, closes the connection on the first request.
    fn describe_error(&self, error: &ConnectionError) -> String {
        let ConnectionError::Io(error) = error else {
            return error.to_string();
        };
        let is_closed = matches!(
            error.kind(),
            ErrorKind::ConnectionReset | ErrorKind::ConnectionAborted | ErrorKind::UnexpectedEof
        );
        let reason = self.conn_config.describe_io_error(error);
        match self.connection.request_count {
            1 if is_closed => format!(
                "{reason}; the server closed the connection on the first request: this may be the \
                 address of a controller, not of a broker, or the broker has reached max.connections or \
                 max.connections.per.ip"
            ),
            // A SASL listener allows only ApiVersions before authentication.
            2 if is_closed && self.conn_config.sasl.is_none() => {
                format!("{reason}; the broker may have reached max.connections, or {SASL_HINT}")
            }
            _ => reason,
        }
    }
}

/// Finds out that the process at the other end of a connection is gone. A lost host closes no connection, so a request to it
/// would otherwise wait for its timeout, even after the broker has returned.
#[derive(Clone, Debug, Default)]
struct DepartureWatch {
    /// The broker's ID and epoch. Kafka and earlier releases do not send them.
    process: Option<(i32, i64)>,
    /// The brokers to ask for their metadata.
    brokers: Vec<Address>,
    /// False for a bootstrap server, which may have another address in the metadata.
    is_advertised: bool,
}

impl DepartureWatch {
    /// Completes with the reason when the process that was at `address` is gone.
    async fn wait(mut self, address: Address, conn_config: ConnectionConfig) -> &'static str {
        self.brokers.retain(|other| *other != address);
        loop {
            sleep(DEPARTURE_CHECK_INTERVAL).await;
            let probe = timeout(PROBE_TIMEOUT, Client::connect_to(&address, &conn_config)).await;
            let current = probe.ok().and_then(|connected| connected.ok()?.watch.process);
            match self.process.zip(current) {
                Some((known, current)) if known == current => continue,
                // Behind a load balancer, another ID proves nothing.
                Some(((id, _), (current_id, _))) if id == current_id => return "the broker has restarted",
                _ => {}
            }
            let others = conn_config.with_brokers(self.brokers.clone());
            if let Ok(Some(listed)) = timeout(others.connect_timeout, list_brokers(&others)).await
                && !listed.iter().any(|broker| self.is_same_broker(broker, &address))
            {
                return "the broker does not respond, and the other brokers no longer list it";
            }
        }
    }

    fn is_same_broker(&self, listed: &MetadataResponseBroker, address: &Address) -> bool {
        if self.is_advertised {
            listed.host == address.host && listed.port == i32::from(address.port)
        } else {
            self.process.is_none_or(|(id, _)| id == listed.node_id)
        }
    }
}

/// Returns the unfenced brokers, or `None` if no broker names any.
async fn list_brokers(conn_config: &ConnectionConfig) -> Option<Vec<MetadataResponseBroker>> {
    let mut client = Client::connect(conn_config).await.ok()?;
    let version = client.usable_version(ApiKey::Metadata, 12)?;
    let request = MetadataRequest {
        topics: Some(Vec::new()),
        ..Default::default()
    };
    let brokers = client.connection.call(version, &request).await.ok()?.brokers;
    (!brokers.is_empty()).then_some(brokers)
}
