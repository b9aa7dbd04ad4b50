//! A connection to one broker. It sends one request at a time, in the newest version that both sides support.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind};
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use cli_io::address::Address;
use cli_io::error::{ClientError, wait_hint};
use cli_io::terminal::progress::WaitReporter;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use host::{Clock as _, OsClock};
use ids::Moment;
use net::Stream;
use task::OwnedTask;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;
use wire::messages::ApiVersionsRequest;
use wire::{ApiKey, ApiVersion, CorrelationId, Part, Request, frame};

use super::connection_config::ConnectionConfig;
use super::sasl_client::{self, AuthStep};
use crate::exchange::{Exchange, TypedExchange};

/// The timeout for connecting to a broker and negotiating API versions.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The time to wait for one broker before also trying the next. A paused process still accepts connections, so only a
/// response shows that it is alive.
const HEDGE_DELAY: Duration = Duration::from_millis(250);

/// The response timeout. It is longer than any server-side wait that the CLI requests.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);

/// The maximum response size, enough for the metadata of a few hundred thousand partitions.
const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// The fraction of the session lifetime after which the client re-authenticates, as in Kafka's clients.
const REAUTH_FRACTION: f64 = 0.85;

/// Every broker since Kafka 2.4 supports this version.
const API_VERSIONS: ApiVersion = ApiVersion(3);

/// The reason why a connection failed.
enum ConnectError {
    /// The address does not respond, or is not a broker.
    Unreachable(String),
    /// SASL authentication failed.
    AuthFailed(String),
}

impl From<String> for ConnectError {
    fn from(reason: String) -> Self {
        Self::Unreachable(reason)
    }
}

impl From<ConnectError> for String {
    fn from((ConnectError::Unreachable(reason) | ConnectError::AuthFailed(reason)): ConnectError) -> Self {
        reason
    }
}

/// A connection to one broker.
#[derive(Debug)]
pub struct Client {
    stream: Stream,
    address: Address,
    /// The settings for reconnecting.
    conn_config: ConnectionConfig,
    api_versions: BTreeMap<i16, (i16, i16)>,
    correlation_id: i32,
    request_timeout: Duration,
    /// True if a request timed out or was cancelled before its response was read. The next response on this connection
    /// would belong to that request.
    response_pending: bool,
    /// The time to re-authenticate, if the session expires.
    reauth_at: Option<(OsClock, Moment)>,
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
                    Ok(Some(Err((address, ConnectError::AuthFailed(reason))))) => {
                        return Err(ClientError::AuthFailed { address, reason });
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
            match timeout(CONNECT_TIMEOUT, Self::handshake(address, conn_config)).await {
                Ok(connected) => connected,
                Err(_) => Err(format!("no response within {} s", CONNECT_TIMEOUT.as_secs()).into()),
            }
        })
    }

    async fn handshake(address: &Address, conn_config: &ConnectionConfig) -> Result<Self, ConnectError> {
        let mut client = Self {
            stream: conn_config.dial(address, CONNECT_TIMEOUT).await?,
            address: address.clone(),
            conn_config: conn_config.clone(),
            api_versions: BTreeMap::new(),
            correlation_id: 0,
            request_timeout: REQUEST_TIMEOUT,
            response_pending: false,
            reauth_at: None,
        };
        let request = ApiVersionsRequest {
            client_software_name: "millrace".to_owned(),
            client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
            ..Default::default()
        };
        let response = client.round_trip(API_VERSIONS, &request).await?;
        if response.error_code.is_error() {
            return Err(format!("the ApiVersions request failed: {}", response.error_code).into());
        }
        let range = |api: &wire::messages::api_versions::ApiVersionRange| {
            (api.api_key, (api.min_version, api.max_version))
        };
        client.api_versions = response.api_keys.iter().map(range).collect();
        client.authenticate().await?;
        Ok(client)
    }

    /// Authenticates or re-authenticates, if SASL is configured.
    async fn authenticate(&mut self) -> Result<(), ConnectError> {
        let Some(sasl) = self.conn_config.sasl.clone() else {
            return Ok(());
        };
        let response = self
            .round_trip(
                sasl_client::HANDSHAKE_VERSION,
                &sasl_client::handshake_request(&sasl),
            )
            .await?;
        // Brokers often require SASL while controllers do not, and one configuration serves both.
        if response.error_code == wire::ErrorCode::ILLEGAL_SASL_STATE && self.is_controller() {
            return Ok(());
        }
        let mut auth = sasl_client::start(&sasl, &self.address().host, &response)
            .await
            .map_err(ConnectError::AuthFailed)?;
        let lifetime = loop {
            let response = self
                .round_trip(sasl_client::AUTHENTICATE_VERSION, &auth.next_request)
                .await?;
            match auth.on_response(&response).map_err(ConnectError::AuthFailed)? {
                AuthStep::Continue(next) => auth = next,
                AuthStep::Done(lifetime) => break lifetime,
            }
        };
        let due = |lifetime: Duration| {
            let clock = OsClock::new();
            let due = clock.now().after(lifetime.mul_f64(REAUTH_FRACTION));
            (clock, due)
        };
        self.reauth_at = lifetime.map(due);
        Ok(())
    }

    /// Prepares for a request: reconnects if a response is still pending, and re-authenticates if that is due.
    async fn ensure_ready(&mut self) -> Result<(), ConnectError> {
        if self.response_pending {
            let timeout = self.request_timeout;
            *self = Self::connect_to(&self.address.clone(), &self.conn_config.clone()).await?;
            self.request_timeout = timeout;
        }
        let is_due = |(clock, due): &(OsClock, Moment)| *due <= clock.now();
        if self.reauth_at.as_ref().is_some_and(is_due) {
            self.authenticate().await
        } else {
            Ok(())
        }
    }

    /// Waits until an abandoned response starts to arrive, so that the next request cannot overtake the previous one.
    pub async fn await_pending_response(&mut self) {
        if self.response_pending {
            let _ = timeout(self.request_timeout, self.stream.read_u8()).await;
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
        self.stream.socket().local_addr()
    }

    /// Returns the connection settings.
    pub const fn conn_config(&self) -> &ConnectionConfig {
        &self.conn_config
    }

    /// Sets the timeout for later requests.
    pub const fn set_request_timeout(&mut self, timeout: Duration) {
        self.request_timeout = timeout;
    }

    /// Returns the name, the key and the versions of each API that the broker serves.
    pub fn served_apis(&self) -> impl Iterator<Item = (&'static str, i16, RangeInclusive<i16>)> {
        let name = |code| ApiKey::from_code(code).map_or("UNKNOWN", ApiKey::name);
        self.api_versions
            .iter()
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
        let mut exchange = TypedExchange::new(request);
        let version = self.call_with_cause(max_version, &mut exchange, None).await?;
        Ok((version, exchange.into_response()))
    }

    /// Like [`Self::call`]. `cause` replaces the text that explains a long wait.
    pub(crate) fn call_with_cause<'a>(
        &'a mut self,
        max_version: i16,
        exchange: &'a mut dyn Exchange,
        cause: Option<&'a (dyn Fn() -> String + Sync)>,
    ) -> BoxFuture<'a, Result<ApiVersion, ClientError>> {
        Box::pin(async move {
            let api = exchange.api();
            let version = self.negotiate_version(api, max_version)?;
            let address = self.address.clone();
            let describe_wait = || match cause {
                Some(cause) => cause(),
                None => format!("{address} has not answered {api} yet{}", wait_hint(api)),
            };
            let task = async {
                self.ensure_ready().await?;
                self.exchange(version, exchange).await
            };
            match WaitReporter::start().report_during(describe_wait, task).await {
                Ok(()) => Ok(version),
                Err(reason) => Err(self.no_response_error(version, exchange, reason)),
            }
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
        let version = self.negotiate_version(R::KEY, max_version)?;
        let exchange = TypedExchange::new(message);
        let sent = match self.ensure_ready().await {
            Ok(()) => self.send(version, &exchange).await.map(drop),
            Err(cause) => Err(cause.into()),
        };
        sent.map_err(|reason| self.no_response_error(version, &exchange, reason))
    }

    fn negotiate_version(&self, api: ApiKey, max_version: i16) -> Result<ApiVersion, ClientError> {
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

    fn no_response_error(&self, version: ApiVersion, exchange: &dyn Exchange, reason: String) -> ClientError {
        // An encoding error is not retriable.
        if let Err(error) = exchange.encode_request(version, CorrelationId(0)) {
            return ClientError::Encode(error.to_string());
        }
        ClientError::NoResponse {
            address: self.address.clone(),
            api: exchange.api(),
            reason,
        }
    }

    async fn round_trip<R: Request>(
        &mut self,
        version: ApiVersion,
        request: &R,
    ) -> Result<R::Response, String> {
        let mut exchange = TypedExchange::new(request);
        self.exchange(version, &mut exchange).await?;
        Ok(exchange.into_response())
    }

    async fn exchange(&mut self, version: ApiVersion, exchange: &mut dyn Exchange) -> Result<(), String> {
        self.response_pending = true;
        let max_wait = self.request_timeout;
        let task = async {
            let sent_id = self.send(version, exchange).await?;
            let received = read_frame(&mut self.stream).await;
            Ok::<_, String>((sent_id, received.map_err(|error| self.describe_io_error(&error))?))
        };
        let (sent_id, received) = match timeout(max_wait, task).await {
            Ok(received) => received?,
            Err(_) => return Err(format!("no response within {} s", max_wait.as_secs_f32())),
        };
        let received_id = exchange
            .decode_response(version, received)
            .map_err(|error| error.to_string())?;
        if received_id != sent_id {
            return Err(format!(
                "the response has correlation ID {received_id}, expected {sent_id}"
            ));
        }
        self.response_pending = false;
        Ok(())
    }

    /// Describes why no response arrived. Only a server of another protocol closes the connection on the first request.
    fn describe_io_error(&self, error: &Error) -> String {
        let is_closed = matches!(
            error.kind(),
            ErrorKind::ConnectionReset | ErrorKind::ConnectionAborted | ErrorKind::UnexpectedEof
        );
        let reason = self.conn_config.describe_io_error(error);
        match self.correlation_id {
            1 if is_closed => format!(
                "{reason}; the server closed the connection on the first request: this may be the \
                 address of a controller, not of a broker"
            ),
            // A SASL listener allows only ApiVersions before authentication.
            2 if is_closed && self.conn_config.sasl.is_none() => format!(
                "{reason}; the listener may require SASL authentication: use --command-config with a \
                 file that sets security.protocol=SASL_SSL, sasl.mechanism and sasl.jaas.config"
            ),
            _ => reason,
        }
    }

    async fn send(&mut self, version: ApiVersion, exchange: &dyn Exchange) -> Result<CorrelationId, String> {
        self.correlation_id += 1;
        let sent_id = CorrelationId(self.correlation_id);
        let sent = exchange
            .encode_request(version, sent_id)
            .map_err(|error| error.to_string())?;
        for part in sent.into_parts() {
            if let Part::Bytes(bytes) = part {
                let written = self.stream.write_all(&bytes).await;
                written.map_err(|error| self.conn_config.describe_io_error(&error))?;
            }
        }
        let flushed = self.stream.flush().await;
        flushed.map_err(|error| self.conn_config.describe_io_error(&error))?;
        Ok(sent_id)
    }
}

/// Reads a frame and strips its length prefix. The buffer grows with the data received, not with the claimed length.
async fn read_frame(stream: &mut Stream) -> std::io::Result<Bytes> {
    let mut prefix = [0; frame::PREFIX];
    stream.read_exact(&mut prefix).await?;
    if let Some(other) = detect_other_protocol(prefix) {
        return Err(Error::other(other));
    }
    let size = frame::length(prefix, RESPONSE_BYTES_MAX).map_err(Error::other)?;
    let mut body = Vec::new();
    let read = stream.take(size as u64).read_to_end(&mut body).await?;
    if read < size {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    Ok(body.into())
}

/// Recognizes another protocol by its first bytes, which as a frame length would exceed every limit.
fn detect_other_protocol(prefix: [u8; frame::PREFIX]) -> Option<&'static str> {
    match prefix {
        [b'H', b'T', b'T', b'P'] => {
            Some("the server speaks HTTP, not the Kafka protocol; this may be the metrics port")
        }
        // A TLS alert: the server expected a TLS handshake.
        [0x15, 0x03, ..] => Some(
            "the listener requires TLS: use --command-config with a file that sets \
             security.protocol=SSL or SASL_SSL, or connect to a plaintext listener",
        ),
        _ => None,
    }
}
