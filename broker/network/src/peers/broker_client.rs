//! A Kafka-protocol connection to another broker, with one request at a time.
//!
//! This module must not retry, or cache a resolved address.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use connection::{AuthError, Connection, ConnectionError, Transport};
use futures::FutureExt;
use futures::future::BoxFuture;
use host::Clock;
use ids::Moment;
use sasl::SaslClient;
use wire::messages::{ApiVersionsRequest, ApiVersionsResponse};
use wire::{ApiVersion, BrokerSecret, Encoded, Request};

pub use super::address::BrokerAddress;
use super::departures::Departure;
use crate::sockets::reader::{FrameReader, ReadOutcome};
use crate::sockets::response::Response;
use crate::sockets::socket::Socket;
use crate::sockets::writer;

/// The client ID that brokers use with each other. Any client can use it too, so it proves nothing.
pub const CLIENT_ID: &str = "millrace-replica";
/// The first version with tagged fields, which the broker secret and the private APIs need.
const API_VERSIONS_VERSION: ApiVersion = ApiVersion(3);

/// A network that carries requests to other brokers in place of TCP.
pub trait Network: Send + Sync {
    /// Sends a request frame, and returns the response frame without its length prefix.
    fn exchange(&self, to: &BrokerAddress, request: Encoded) -> BoxFuture<'static, io::Result<Bytes>>;
}

/// A socket with the broker's receive buffers, or the network that replaces it.
enum PeerTransport {
    Socket(Socket, Box<FrameReader>),
    Network(Arc<dyn Network>, BrokerAddress),
}

impl Transport for PeerTransport {
    fn round_trip(&mut self, request: Encoded) -> BoxFuture<'_, io::Result<Bytes>> {
        match self {
            PeerTransport::Network(network, address) => network.exchange(address, request),
            PeerTransport::Socket(socket, frame_reader) => Box::pin(async move {
                writer::send(socket, &Response::new(request), None, None).await?;
                loop {
                    if let Some(frame) = frame_reader.take_frame().map_err(invalid)? {
                        return Ok(frame);
                    }
                    if frame_reader.fill(socket).await? == ReadOutcome::Eof {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                }
            }),
        }
    }
}

/// An open connection.
#[doc(alias = "BrokerBlockingSender")]
pub struct BrokerClient {
    connection: Connection<PeerTransport>,
    pub(super) address: BrokerAddress,
    departure: Arc<Departure>,
    /// The time at which to replace the connection, before its SASL session expires.
    reconnect_at: Option<Moment>,
}

impl BrokerClient {
    pub(super) fn over_stream(
        stream: net::Stream,
        address: BrokerAddress,
        departure: &Arc<Departure>,
        client_id: &'static str,
        frame_bytes_max: usize,
    ) -> Self {
        let transport = PeerTransport::Socket(stream.into(), Box::new(FrameReader::new(frame_bytes_max)));
        Self::new(Connection::new(transport, client_id), address, departure)
    }

    pub(super) fn over_network(
        network: &Arc<dyn Network>,
        address: BrokerAddress,
        departure: &Arc<Departure>,
    ) -> Self {
        let transport = PeerTransport::Network(Arc::clone(network), address.clone());
        Self::new(Connection::new(transport, CLIENT_ID), address, departure)
    }

    fn new(
        connection: Connection<PeerTransport>,
        address: BrokerAddress,
        departure: &Arc<Departure>,
    ) -> Self {
        Self {
            connection,
            address,
            departure: Arc::clone(departure),
            reconnect_at: None,
        }
    }

    /// Sends `secret` with all further requests.
    pub(super) fn with_secret(mut self, secret: BrokerSecret) -> Self {
        self.connection.broker_secret = Some(secret);
        self
    }

    /// Authenticates with SASL. `mechanism_key` names the setting in an error.
    pub(super) async fn authenticate(
        &mut self,
        sasl: &SaslClient,
        mechanism_key: &str,
        clock: &dyn Clock,
    ) -> io::Result<()> {
        let authenticated = self.connection.authenticate(sasl, &self.address.host).await;
        let lifetime = authenticated.map_err(|error| match error {
            ConnectionError::Auth(error) => denied(describe_auth_error(error, mechanism_key)),
            error => into_io_error(error),
        })?;
        self.reconnect_at = lifetime.map(|lifetime| clock.now().after(lifetime / 4 * 3));
        Ok(())
    }

    /// Returns true if the connection is to `address` and need not be replaced.
    pub fn is_usable_for(&self, address: &BrokerAddress, now: Moment) -> bool {
        self.address == *address && !self.is_stale(now)
    }

    /// Returns true if the connection must be replaced, because its process is gone or its SASL session expires soon.
    pub fn is_stale(&self, now: Moment) -> bool {
        self.departure.is_gone() || self.reconnect_at.is_some_and(|reconnect_at| reconnect_at <= now)
    }

    /// Returns true if the peer closed the idle connection, as a broker does on shutdown or idle timeout.
    pub fn is_closed(&mut self) -> bool {
        match &mut self.connection.transport {
            PeerTransport::Socket(socket, frame_reader) => {
                // Once the task has used up its budget, every socket would seem to have nothing to read.
                let read = tokio::task::coop::unconstrained(frame_reader.fill(socket));
                read.now_or_never().is_some()
            }
            PeerTransport::Network(..) => false,
        }
    }

    /// Returns the APIs of a broker of this cluster, including the private ones.
    ///
    /// # Errors
    /// As [`Self::call`].
    pub async fn api_versions(&mut self, timeout: Duration) -> io::Result<ApiVersionsResponse> {
        let request = ApiVersionsRequest {
            client_software_name: "millrace".to_owned(),
            client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
            include_private_apis: true,
            ..Default::default()
        };
        self.call(API_VERSIONS_VERSION, &request, timeout).await
    }

    /// Sends a request and waits for its response. After an error the connection is unusable.
    ///
    /// # Errors
    /// Socket errors, `TimedOut`, `ConnectionAborted` if the process is gone, or `InvalidData` on a protocol violation.
    pub async fn call<R: Request>(
        &mut self,
        version: ApiVersion,
        request: &R,
        timeout: Duration,
    ) -> io::Result<R::Response> {
        tokio::select! {
            biased;
            response = task::timeout(timeout, self.connection.call(version, request)) => {
                response.map_err(|_| io::ErrorKind::TimedOut)?.map_err(into_io_error)
            }
            error = self.departure.wait() => Err(error),
        }
    }
}

fn describe_auth_error(error: AuthError, mechanism_key: &str) -> String {
    match error {
        AuthError::Handshake(mechanism, response) => format!(
            "{mechanism_key}={mechanism}: the other broker has only [{}] in sasl.enabled.mechanisms",
            response.mechanisms.join(", ")
        ),
        AuthError::Rejected(reason) => format!("SASL authentication failed: {reason}"),
        AuthError::NoCredentials(error) | AuthError::InvalidChallenge(error) => error.to_string(),
    }
}

fn into_io_error(error: ConnectionError) -> io::Error {
    match error {
        ConnectionError::Io(error) => error,
        error => invalid(error),
    }
}

pub(super) fn denied(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, error)
}

fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
