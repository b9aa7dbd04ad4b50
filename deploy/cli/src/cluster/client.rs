//! One connection to a broker, one question at a time, in the newest version that both ends speak.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind};
use std::time::Duration;

use bytes::Bytes;
use host::{Clock as _, OsClock};
use ids::Moment;
use net::Stream;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinSet;
use tokio::time::timeout;
use wire::messages::ApiVersionsRequest;
use wire::{ApiKey, ApiVersion, CorrelationId, Part, Request, frame};

use super::connection_config::ConnectionConfig;
use super::sasl_client::{self, AuthStep};
use crate::address::Address;
use crate::error::{ClientError, wait_hint};
use crate::terminal::progress::WaitReporter;

/// How long a broker may take to accept a connection and to say what it serves.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the first broker of a list is waited for alone. A stopped process still accepts connections, so that
/// only an answer tells that it lives; the next one is asked beside it.
const HEDGE_DELAY: Duration = Duration::from_millis(250);

/// How long a broker may take to answer. Longer than any wait that a request of ours asks for.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(40);

/// The largest answer that is read: the metadata of some hundred thousand partitions.
const RESPONSE_BYTES_MAX: usize = 256 << 20;

/// After which share of the time that a login lasts the next one comes, as Kafka's clients do it.
const REAUTH_FRACTION: f64 = 0.85;

/// Every broker since Kafka 2.4 answers this version.
const API_VERSIONS: ApiVersion = ApiVersion(3);

/// Why a connection is of no use.
enum ConnectError {
    /// Nobody answers, or not as a broker does.
    Unreachable(String),
    /// Whoever this command logs in as is not let in.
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
    /// How it was reached, so that it can be again.
    conn_config: ConnectionConfig,
    api_versions: BTreeMap<i16, (i16, i16)>,
    correlation_id: i32,
    request_timeout: Duration,
    /// A question went out whose answer was not read, since it came too late or nobody waited for it any more. What
    /// comes next on this connection answers something else.
    response_pending: bool,
    /// When to log in again, where a login does not last for ever.
    reauth_at: Option<(OsClock, Moment)>,
}

impl Client {
    /// Connects to the first of these that answers. Each gets a head start before the next is asked beside it.
    ///
    /// # Errors
    /// [`ClientError::Unreachable`] with a reason for each; [`ClientError::AuthFailed`] by the first that refuses the login.
    pub async fn connect(conn_config: &ConnectionConfig) -> Result<Self, ClientError> {
        let mut remaining = conn_config.brokers.iter();
        let mut sent_id = JoinSet::new();
        let mut reasons = Vec::new();
        let spawn_next = |sent_id: &mut JoinSet<_>, remaining: &mut std::slice::Iter<'_, Address>| {
            if let Some(address) = remaining.next().cloned() {
                let conn_config = conn_config.clone();
                sent_id.spawn(async move {
                    let connected = Self::connect_to(&address, &conn_config).await;
                    connected.map_err(|cause| (address, cause))
                });
            }
        };
        spawn_next(&mut sent_id, &mut remaining);
        loop {
            match timeout(HEDGE_DELAY, sent_id.join_next()).await {
                Ok(Some(Ok(Ok(client)))) => return Ok(client),
                Ok(Some(Ok(Err((address, ConnectError::Unreachable(reason)))))) => {
                    reasons.push(format!("{address}: {reason}"));
                }
                // The others would refuse it as well.
                Ok(Some(Ok(Err((address, ConnectError::AuthFailed(reason)))))) => {
                    return Err(ClientError::AuthFailed { address, reason });
                }
                Ok(Some(Err(join_error))) => reasons.push(join_error.to_string()),
                Ok(None) => return Err(ClientError::Unreachable(reasons)),
                Err(_) => {}
            }
            spawn_next(&mut sent_id, &mut remaining);
        }
    }

    async fn connect_to(address: &Address, conn_config: &ConnectionConfig) -> Result<Self, ConnectError> {
        match timeout(CONNECT_TIMEOUT, Self::handshake(address, conn_config)).await {
            Ok(connected) => connected,
            Err(_) => Err(format!("no response within {} s", CONNECT_TIMEOUT.as_secs()).into()),
        }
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

    /// Logs in, where that is wanted; also once more on an open connection.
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
        let mut auth = sasl_client::start(&sasl, &response)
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

    /// Makes the connection fit for a question: no answer is owed on it, and the login goes on to hold.
    async fn ensure_ready(&mut self) -> Result<(), ConnectError> {
        if self.response_pending {
            let timeout = self.request_timeout;
            *self = Self::connect_to(&self.address.clone(), &self.conn_config.clone()).await?;
            self.request_timeout = timeout;
        }
        let is_due = |(clock, due): &(OsClock, Moment)| *due <= clock.now();
        match self.reauth_at.as_ref().is_some_and(is_due) {
            true => self.authenticate().await,
            false => Ok(()),
        }
    }

    /// Waits until an answer begins that nobody waited for any more, so that the next question cannot overtake that one.
    pub async fn await_pending_response(&mut self) {
        if self.response_pending {
            let _ = timeout(self.request_timeout, self.stream.read_u8()).await;
        }
    }

    /// Who is at the other end.
    pub const fn address(&self) -> &Address {
        &self.address
    }

    /// How it was reached.
    pub const fn conn_config(&self) -> &ConnectionConfig {
        &self.conn_config
    }

    /// Lets every answer from now on take this long, and no longer.
    pub const fn set_request_timeout(&mut self, timeout: Duration) {
        self.request_timeout = timeout;
    }

    /// The newest version of an API that both ends speak, no newer than `newest`.
    pub fn usable_version(&self, api: ApiKey, max_version: i16) -> Option<ApiVersion> {
        let (min, max) = *self.api_versions.get(&api.code())?;
        let ours = api.versions();
        let version = max.min(max_version).min(ours.end().0);
        (min.max(ours.start().0) <= version).then_some(ApiVersion(version))
    }

    /// Asks, in the newest version up to `newest`; the answer comes with the version that was spoken. A connection on
    /// which an answer is still owed is made anew first.
    ///
    /// # Errors
    /// When the broker does not serve the API, or does not answer.
    pub async fn call<R: Request>(
        &mut self,
        max_version: i16,
        request: &R,
    ) -> Result<(ApiVersion, R::Response), ClientError> {
        let version = self.negotiate_version::<R>(max_version)?;
        let address = self.address.clone();
        let cause = || format!("{address} has not answered {} yet{}", R::KEY, wait_hint(R::KEY));
        let task = async {
            self.ensure_ready().await?;
            self.round_trip(version, request).await
        };
        let response = WaitReporter::start().report_during(cause, task).await;
        response
            .map(|response| (version, response))
            .map_err(|reason| self.no_response_error(version, request, reason))
    }

    /// Sends what is never answered: a Produce with acks=0.
    ///
    /// # Errors
    /// When the broker does not serve the API, or the connection breaks.
    pub async fn send_oneway<R: Request>(
        &mut self,
        max_version: i16,
        message: &R,
    ) -> Result<(), ClientError> {
        let version = self.negotiate_version::<R>(max_version)?;
        let sent = match self.ensure_ready().await {
            Ok(()) => self.send(version, message).await.map(drop),
            Err(cause) => Err(cause.into()),
        };
        sent.map_err(|reason| self.no_response_error(version, message, reason))
    }

    fn negotiate_version<R: Request>(&self, max_version: i16) -> Result<ApiVersion, ClientError> {
        self.usable_version(R::KEY, max_version)
            .ok_or_else(|| ClientError::UnsupportedApi {
                address: self.address.clone(),
                api: R::KEY,
            })
    }

    fn no_response_error<R: Request>(&self, version: ApiVersion, request: &R, reason: String) -> ClientError {
        // Asking again would not help.
        if let Err(error) = frame::request(version, CorrelationId(0), None, request) {
            return ClientError::Encode(error.to_string());
        }
        ClientError::NoResponse {
            address: self.address.clone(),
            api: R::KEY,
            reason,
        }
    }

    async fn round_trip<R: Request>(
        &mut self,
        version: ApiVersion,
        request: &R,
    ) -> Result<R::Response, String> {
        self.response_pending = true;
        let max_wait = self.request_timeout;
        let task = async {
            let sent_id = self.send(version, request).await?;
            let received = read_frame(&mut self.stream).await;
            Ok::<_, String>((sent_id, received.map_err(|error| self.describe_io_error(&error))?))
        };
        let (sent_id, received) = match timeout(max_wait, task).await {
            Ok(received) => received?,
            Err(_) => return Err(format!("no response within {} s", max_wait.as_secs_f32())),
        };
        let (received_id, body) =
            frame::parse_response::<R>(version, received).map_err(|error| error.to_string())?;
        if received_id != sent_id {
            return Err(format!(
                "the response has correlation ID {received_id}, expected {sent_id}"
            ));
        }
        self.response_pending = false;
        Ok(body)
    }

    /// Why no answer came. Only what speaks another protocol takes the first question for a mistake.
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
            // Until somebody has logged in he is told what is served, and nothing else.
            2 if is_closed && self.conn_config.sasl.is_none() => format!(
                "{reason}; the listener may require SASL authentication: use --command-config with a \
                 file that sets security.protocol=SASL_SSL, sasl.mechanism and sasl.jaas.config"
            ),
            _ => reason,
        }
    }

    async fn send<R: Request>(&mut self, version: ApiVersion, body: &R) -> Result<CorrelationId, String> {
        self.correlation_id += 1;
        let sent_id = CorrelationId(self.correlation_id);
        let sent =
            frame::request(version, sent_id, Some("millrace"), body).map_err(|error| error.to_string())?;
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

/// A frame without its prefix. The buffer grows with what comes, not with what the prefix claims.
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

/// What speaks there instead of Kafka's protocol, by its first bytes. As lengths they would be beyond every limit.
fn detect_other_protocol(prefix: [u8; frame::PREFIX]) -> Option<&'static str> {
    match prefix {
        [b'H', b'T', b'T', b'P'] => {
            Some("the server speaks HTTP, not the Kafka protocol; this may be the metrics port")
        }
        // An alert: TLS is expected, and this was none.
        [0x15, 0x03, ..] => Some(
            "the listener requires TLS: use --command-config with a file that sets \
             security.protocol=SSL or SASL_SSL, or connect to a plaintext listener",
        ),
        _ => None,
    }
}
