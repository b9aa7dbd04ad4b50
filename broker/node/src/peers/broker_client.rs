//! A Kafka-protocol connection to another broker, with one request at a time.
//!
//! This module must not retry, or cache a resolved address.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use host::Clock;
use ids::{BrokerId, Moment};
use metadata::image::Image;
use net::NodeSecurity;
use sasl::SaslClient;
use tls::Tls;
use wire::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use wire::{ApiVersion, CorrelationId, Encoded, Request, frame};

use super::identity::verify_broker;
use crate::sockets::reader::{FrameReader, ReadOutcome};
use crate::sockets::response::Response;
use crate::sockets::socket::Socket;
use crate::sockets::writer;

/// The client ID that brokers use with each other.
pub const CLIENT_ID: &str = "millrace-replica";
/// The client ID of a mirror at its source, for the source's quotas.
const MIRROR_CLIENT_ID: &str = "millrace-mirror";
/// The limit for a response from another cluster. The first bytes of TLS or HTTP would be a larger frame size.
const SOURCE_FRAME_BYTES_MAX: usize = 256 << 20;
/// Inter-broker frames have only the protocol's size limit, because one batch may exceed the requested size.
const FRAME_BYTES_MAX: usize = i32::MAX as usize;
/// The connect timeout for one address.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for the TLS and SASL handshakes together.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The SaslHandshake version that sends tokens as requests, and a SaslAuthenticate version that returns the session
/// lifetime.
const SASL_HANDSHAKE_VERSION: ApiVersion = ApiVersion(1);
const SASL_AUTHENTICATE_VERSION: ApiVersion = ApiVersion(2);

/// The address of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerAddress {
    pub broker: BrokerId,
    /// A hostname or IP address.
    pub host: String,
    pub port: u16,
}

impl BrokerAddress {
    /// Returns a broker's address on a listener, if it has that listener.
    pub fn from_image(image: &Image, broker: BrokerId, listener: &str) -> Option<BrokerAddress> {
        let endpoint = image.brokers.get(&broker)?.endpoint(listener)?;
        Some(BrokerAddress {
            broker,
            host: endpoint.host.clone(),
            port: endpoint.port,
        })
    }
}

/// A network that carries requests to other brokers in place of TCP.
pub trait Network: Send + Sync {
    /// Sends a request frame, and returns the response frame without its length prefix.
    fn exchange(&self, to: &BrokerAddress, request: Encoded) -> BoxFuture<'static, io::Result<Bytes>>;
}

enum Transport {
    Socket(Socket, Box<FrameReader>),
    Network(Arc<dyn Network>),
}

impl Transport {
    fn socket(socket: Socket, frame_bytes_max: usize) -> Transport {
        Transport::Socket(socket, Box::new(FrameReader::new(frame_bytes_max)))
    }

    async fn exchange(&mut self, to: &BrokerAddress, request: Encoded) -> io::Result<Bytes> {
        let (socket, frame_reader) = match self {
            Transport::Socket(socket, frame_reader) => (socket, frame_reader),
            Transport::Network(network) => return network.exchange(to, request).await,
        };
        writer::send(socket, &Response::new(request), None, None).await?;
        loop {
            if let Some(frame) = frame_reader.take_frame().map_err(invalid)? {
                return Ok(frame);
            }
            if frame_reader.fill(socket).await? == ReadOutcome::Eof {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// An open connection.
#[doc(alias = "BrokerBlockingSender")]
pub struct BrokerClient {
    transport: Transport,
    address: BrokerAddress,
    client_id: &'static str,
    next_correlation_id: i32,
    /// The time at which to replace the connection, before its SASL session expires.
    reconnect_at: Option<Moment>,
}

impl BrokerClient {
    /// Connects to a broker. With TLS alone, verifies that the peer is that broker; with SASL, authenticates to it.
    ///
    /// # Errors
    /// Socket errors, `TimedOut`, or `PermissionDenied` if the peer is not that broker or rejects this one.
    pub(super) async fn connect(
        address: BrokerAddress,
        node_security: Option<&NodeSecurity>,
        clock: &dyn Clock,
    ) -> io::Result<BrokerClient> {
        let stream = net::dial(&address.host, address.port, DIAL_TIMEOUT).await?;
        let Some(node_security) = node_security else {
            return Ok(BrokerClient::new(Socket::Plain(stream), address));
        };
        let handshake = async {
            let (stream, peer) = node_security.connect_tls(stream, &address.host).await?;
            let Some(sasl_client) = node_security.sasl_client() else {
                verify_broker(node_security, &peer, address.broker).map_err(denied)?;
                return Ok(BrokerClient::new(stream.into(), address));
            };
            let mut client = BrokerClient::new(stream.into(), address);
            client
                .authenticate(sasl_client, "sasl.mechanism.inter.broker.protocol", clock)
                .await?;
            Ok(client)
        };
        let handshake = task::timeout(HANDSHAKE_TIMEOUT, handshake).await;
        handshake.map_err(|_| io::ErrorKind::TimedOut)?
    }

    /// Connects to a broker of another cluster, as an ordinary client.
    ///
    /// # Errors
    /// Socket errors, `TimedOut`, or `PermissionDenied` if the broker rejects the credentials.
    pub(super) async fn connect_as_client(
        address: BrokerAddress,
        tls: Option<&Tls>,
        sasl_client: Option<&SaslClient>,
        clock: &dyn Clock,
    ) -> io::Result<BrokerClient> {
        let stream = net::dial(&address.host, address.port, DIAL_TIMEOUT).await?;
        let handshake = async {
            let socket = match tls {
                Some(tls) => net::Stream::connect_tls(stream, &address.host, tls)
                    .await?
                    .0
                    .into(),
                None => Socket::Plain(stream),
            };
            let mut client = BrokerClient {
                client_id: MIRROR_CLIENT_ID,
                ..BrokerClient::with_transport(Transport::socket(socket, SOURCE_FRAME_BYTES_MAX), address)
            };
            if let Some(sasl_client) = sasl_client {
                client.authenticate(sasl_client, "sasl.mechanism", clock).await?;
            }
            Ok(client)
        };
        let handshake = task::timeout(HANDSHAKE_TIMEOUT, handshake).await;
        handshake.map_err(|_| io::ErrorKind::TimedOut)?
    }

    pub(super) fn over_network(network: &Arc<dyn Network>, address: BrokerAddress) -> BrokerClient {
        BrokerClient::with_transport(Transport::Network(Arc::clone(network)), address)
    }

    fn new(socket: Socket, address: BrokerAddress) -> BrokerClient {
        BrokerClient::with_transport(Transport::socket(socket, FRAME_BYTES_MAX), address)
    }

    fn with_transport(transport: Transport, address: BrokerAddress) -> BrokerClient {
        BrokerClient {
            transport,
            address,
            client_id: CLIENT_ID,
            next_correlation_id: 0,
            reconnect_at: None,
        }
    }

    /// Authenticates with SASL. `mechanism_key` names the setting in an error.
    async fn authenticate(
        &mut self,
        sasl_client: &SaslClient,
        mechanism_key: &str,
        clock: &dyn Clock,
    ) -> io::Result<()> {
        let request = SaslHandshakeRequest {
            mechanism: sasl_client.mechanism().to_owned(),
        };
        let offered = self.exchange(SASL_HANDSHAKE_VERSION, &request).await?;
        if offered.error_code.is_error() {
            let offered = offered.mechanisms.join(", ");
            return Err(denied(format!(
                "{mechanism_key}={}: the other broker has only [{offered}] in sasl.enabled.mechanisms",
                request.mechanism
            )));
        }
        let (mut exchange, mut token) = sasl_client.start(&self.address.host).await.map_err(denied)?;
        loop {
            let message = SaslAuthenticateRequest {
                auth_bytes: token.into(),
            };
            let response = self.exchange(SASL_AUTHENTICATE_VERSION, &message).await?;
            if response.error_code.is_error() {
                let reason = response.error_message.unwrap_or_default();
                return Err(denied(format!("SASL authentication failed: {reason}")));
            }
            match exchange
                .evaluate_challenge(&response.auth_bytes)
                .map_err(denied)?
            {
                Some(next) => token = next,
                None => {
                    let duration = u64::try_from(response.session_lifetime_ms).unwrap_or(0);
                    self.reconnect_at =
                        (duration != 0).then(|| clock.now().after(Duration::from_millis(duration) / 4 * 3));
                    return Ok(());
                }
            }
        }
    }

    /// Returns true if the connection is to `address` and its SASL session will not expire during a fetch.
    pub fn is_usable_for(&self, address: &BrokerAddress, now: Moment) -> bool {
        self.address == *address && !self.is_expiring(now)
    }

    /// Returns true if the connection must be replaced, because its SASL session expires soon.
    pub fn is_expiring(&self, now: Moment) -> bool {
        self.reconnect_at.is_some_and(|reconnect_at| reconnect_at <= now)
    }

    /// Returns true if the peer closed the idle connection, as a broker does on shutdown or idle timeout.
    pub fn is_closed(&mut self) -> bool {
        match &mut self.transport {
            Transport::Socket(socket, frame_reader) => frame_reader.fill(socket).now_or_never().is_some(),
            Transport::Network(_) => false,
        }
    }

    /// Sends a request and waits for its response. After an error the connection is unusable.
    ///
    /// # Errors
    /// Socket errors, `TimedOut`, or `InvalidData` on a protocol violation.
    pub async fn call<R: Request>(
        &mut self,
        version: ApiVersion,
        request: &R,
        timeout: Duration,
    ) -> io::Result<R::Response> {
        let response = task::timeout(timeout, self.exchange(version, request)).await;
        response.map_err(|_| io::ErrorKind::TimedOut)?
    }

    async fn exchange<R: Request>(&mut self, version: ApiVersion, request: &R) -> io::Result<R::Response> {
        let correlation = CorrelationId(self.next_correlation_id);
        self.next_correlation_id = self.next_correlation_id.wrapping_add(1);
        let encoded = frame::request(version, correlation, Some(self.client_id), request).map_err(invalid)?;
        let frame = self.transport.exchange(&self.address, encoded).await?;
        let (received_id, response) = frame::parse_response::<R>(version, frame).map_err(invalid)?;
        if received_id != correlation {
            return Err(invalid(
                "the correlation ID of the response does not match the request",
            ));
        }
        Ok(response)
    }
}

fn denied(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, error)
}

fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use config::{SaslClientSettings, SaslCredentials, SaslMechanism, SaslServerSettings, Secret};
    use host::{SimClock, WallMs};
    use metadata::security::{ScramCredential, ScramMechanism};
    use sasl::{CredentialProvider, FetchFn, SaslServer, SaslStep};
    use tokio::net::{TcpListener, TcpStream};
    use wire::messages::{SaslAuthenticateResponse, SaslHandshakeResponse};
    use wire::{ErrorCode, Message, Reader, RequestHeader};

    use super::*;

    struct NoCredentials;

    impl CredentialProvider for NoCredentials {
        fn scram(&self, _: &str, _: ScramMechanism) -> Option<ScramCredential> {
            None
        }
    }

    fn fetch() -> FetchFn {
        Arc::new(|_| panic!("passwords need nothing from elsewhere"))
    }

    /// Returns this broker's SASL credentials with the given password.
    fn node_security(password: &str) -> NodeSecurity {
        let sasl_client = SaslClientSettings {
            mechanism: SaslMechanism::Plain,
            credentials: SaslCredentials::Password {
                user: "broker".into(),
                password: Secret::new(password),
            },
        };
        NodeSecurity::new(None, &[]).with_sasl_client(&sasl_client, &fetch())
    }

    async fn next<R: Request>(frame_reader: &mut FrameReader, socket: &mut Socket) -> (RequestHeader, R) {
        loop {
            if let Some(frame) = frame_reader.take_frame().unwrap() {
                let mut reader = Reader::new(frame);
                let header = RequestHeader::decode(&mut reader).unwrap();
                let request = R::decode(header.api_version, &mut reader).unwrap();
                return (header, request);
            }
            assert_eq!(frame_reader.fill(socket).await.unwrap(), ReadOutcome::Data);
        }
    }

    async fn send_response<M: Message>(socket: &mut Socket, header: &RequestHeader, response: &M) {
        let encoded = frame::response(
            header.api_key,
            header.api_version,
            header.correlation_id,
            response,
        );
        writer::send(socket, &Response::new(encoded.unwrap()), None, None)
            .await
            .unwrap();
    }

    /// Runs a fake broker whose SASL sessions have this lifetime.
    async fn fake_broker(stream: TcpStream, session_lifetime_ms: i64) {
        let settings = SaslServerSettings {
            kerberos: None,
            token_secret: None,
            prefix: String::new(),
            mechanisms: vec![SaslMechanism::Plain],
            plain_users: BTreeMap::from([("broker".to_owned(), Secret::new("right"))]),
            oauth: None,
            session_lifetimes: BTreeMap::new(),
            receive_bytes_max: 1000,
            failure_delay: Duration::ZERO,
        };
        let server = SaslServer::open(&settings, Arc::new(NoCredentials), &fetch()).unwrap();
        let mut socket = Socket::Plain(stream);
        let mut frame_reader = FrameReader::new(1000);
        let (header, request) = next::<SaslHandshakeRequest>(&mut frame_reader, &mut socket).await;
        let mut exchange = server.start(&request.mechanism).unwrap();
        send_response(&mut socket, &header, &SaslHandshakeResponse::default()).await;
        let (header, message) = next::<SaslAuthenticateRequest>(&mut frame_reader, &mut socket).await;
        let response = match exchange.evaluate_response(&message.auth_bytes, WallMs(0)) {
            SaslStep::Authenticated(last, _) => SaslAuthenticateResponse {
                error_message: None,
                auth_bytes: last.into(),
                session_lifetime_ms,
                ..Default::default()
            },
            SaslStep::Rejected(refusal) => SaslAuthenticateResponse {
                error_code: ErrorCode::SASL_AUTHENTICATION_FAILED,
                error_message: Some(refusal.client_message),
                ..Default::default()
            },
            SaslStep::Challenge(_) => panic!("PLAIN has one token"),
        };
        send_response(&mut socket, &header, &response).await;
    }

    async fn open(password: &str, session_lifetime_ms: i64, clock: &SimClock) -> io::Result<BrokerClient> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = BrokerAddress {
            broker: BrokerId(2),
            host: "127.0.0.1".to_owned(),
            port: listener.local_addr().unwrap().port(),
        };
        let security = node_security(password);
        let other = async { fake_broker(listener.accept().await.unwrap().0, session_lifetime_ms).await };
        tokio::join!(BrokerClient::connect(address, Some(&security), clock), other).0
    }

    #[tokio::test]
    async fn connection_is_replaced_before_its_sasl_session_expires() {
        let clock = SimClock::new(WallMs(0));
        let client = open("right", 4000, &clock).await.unwrap();
        let address = client.address.clone();
        clock.advance(Duration::from_millis(2999));
        assert!(client.is_usable_for(&address, clock.now()));
        clock.advance(Duration::from_millis(1));
        assert!(!client.is_usable_for(&address, clock.now()));

        let endless = open("right", 0, &clock).await.unwrap();
        clock.advance(Duration::from_secs(1_000_000));
        assert!(endless.is_usable_for(&endless.address.clone(), clock.now()));
    }

    #[tokio::test]
    async fn failed_authentication_returns_the_reason() {
        let rejected = open("wrong", 0, &SimClock::new(WallMs(0))).await.err().unwrap();
        assert_eq!(rejected.kind(), io::ErrorKind::PermissionDenied);
        assert!(
            rejected.to_string().contains("Invalid username or password"),
            "{rejected}"
        );
    }
}
