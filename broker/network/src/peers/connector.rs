//! Opens connections to the brokers of this cluster and of a mirror's source.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use connection::RESPONSE_BYTES_MAX;
use futures::future::BoxFuture;
use host::Clock;
use net::{NodeSecurity, Stream};
use sasl::SaslClient;
use tls::Tls;
use wire::BrokerSecret;

use super::broker_client::{BrokerAddress, BrokerClient, CLIENT_ID, Network, denied};
use super::departures::{Departure, Departures};
use super::identity::verify_broker;

/// The client ID of a mirror at its source, for the source's quotas.
const MIRROR_CLIENT_ID: &str = "millrace-mirror";
/// Inter-broker frames have only the protocol's size limit, because one batch may exceed the requested size.
const FRAME_BYTES_MAX: usize = i32::MAX as usize;
/// The connect timeout for one address.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The timeout for the TLS and SASL handshakes together.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// The settings for connections to other brokers.
pub struct Connector {
    pub secret: BrokerSecret,
    pub node_security: Option<NodeSecurity>,
    pub clock: Arc<dyn Clock>,
    /// Replaces TCP in the simulator.
    pub network: Option<Arc<dyn Network>>,
    /// The brokers of this cluster.
    pub departures: Departures,
}

impl Connector {
    /// Connects to a broker of this cluster. With TLS alone, verifies that the peer is that broker; with SASL,
    /// authenticates to it.
    ///
    /// # Errors
    /// Socket errors, `TimedOut`, or `PermissionDenied` if the peer is not that broker or rejects this one.
    pub fn connect(&self, address: BrokerAddress) -> BoxFuture<'_, io::Result<BrokerClient>> {
        let departure = self.departures.watch(&address);
        Box::pin(async move {
            tokio::select! {
                biased;
                client = self.open(address, &departure) => Ok(client?.with_secret(self.secret)),
                error = departure.wait() => Err(error),
            }
        })
    }

    async fn open(&self, address: BrokerAddress, departure: &Arc<Departure>) -> io::Result<BrokerClient> {
        if let Some(network) = &self.network {
            return Ok(BrokerClient::over_network(network, address, departure));
        }
        let stream = net::dial(&address.host, address.port, DIAL_TIMEOUT).await?;
        let open = |stream| {
            BrokerClient::over_stream(stream, address.clone(), departure, CLIENT_ID, FRAME_BYTES_MAX)
        };
        let Some(node_security) = &self.node_security else {
            return Ok(open(Stream::Plain(stream)));
        };
        let handshake = async {
            let (stream, peer) = node_security.connect_tls(stream, &address.host).await?;
            let mut client = open(stream);
            let mechanism_key = "sasl.mechanism.inter.broker.protocol";
            match node_security.sasl_client() {
                Some(sasl) => client.authenticate(sasl, mechanism_key, &*self.clock).await?,
                None => verify_broker(node_security, &peer, address.broker).map_err(denied)?,
            }
            Ok(client)
        };
        let handshake = task::timeout(HANDSHAKE_TIMEOUT, handshake).await;
        handshake.map_err(|_| io::ErrorKind::TimedOut)?
    }

    /// Connects to a broker of another cluster, as an ordinary client. `departures` belongs to that cluster.
    ///
    /// # Errors
    /// Socket errors, `TimedOut`, or `PermissionDenied` if the broker rejects the credentials.
    pub async fn connect_as_client(
        &self,
        address: BrokerAddress,
        departures: &Departures,
        tls: Option<&Tls>,
        sasl_client: Option<&SaslClient>,
    ) -> io::Result<BrokerClient> {
        let departure = &departures.watch(&address);
        if let Some(network) = &self.network {
            return Ok(BrokerClient::over_network(network, address, departure));
        }
        let stream = net::dial(&address.host, address.port, DIAL_TIMEOUT).await?;
        let handshake = async {
            let stream = match tls {
                Some(tls) => Stream::connect_tls(stream, &address.host, tls).await?.0,
                None => Stream::Plain(stream),
            };
            let mut client =
                BrokerClient::over_stream(stream, address, departure, MIRROR_CLIENT_ID, RESPONSE_BYTES_MAX);
            if let Some(sasl) = sasl_client {
                client.authenticate(sasl, "sasl.mechanism", &*self.clock).await?;
            }
            Ok(client)
        };
        let handshake = task::timeout(HANDSHAKE_TIMEOUT, handshake).await;
        handshake.map_err(|_| io::ErrorKind::TimedOut)?
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use config::{SaslClientSettings, SaslCredentials, SaslMechanism, SaslServerSettings, Secret};
    use host::{SimClock, WallMs};
    use ids::{BrokerEpoch, BrokerId};
    use metadata::security::{ScramCredential, ScramMechanism};
    use sasl::{CredentialProvider, FetchFn, SaslServer, SaslStep};
    use tokio::net::{TcpListener, TcpStream};
    use wire::messages::{
        SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
    };
    use wire::{ErrorCode, Message, Reader, Request, RequestHeader, frame};

    use super::*;
    use crate::sockets::reader::{FrameReader, ReadOutcome};
    use crate::sockets::response::Response;
    use crate::sockets::socket::Socket;
    use crate::sockets::writer;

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
        NodeSecurity::new(None, &net::SuperUsers::of(&[])).with_sasl_client(&sasl_client, &fetch())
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

    async fn open(
        password: &str,
        session_lifetime_ms: i64,
        clock: &Arc<SimClock>,
    ) -> io::Result<BrokerClient> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = BrokerAddress {
            broker: BrokerId(2),
            host: "127.0.0.1".to_owned(),
            port: listener.local_addr().unwrap().port(),
            epoch: Some(BrokerEpoch(7)),
        };
        let connector = Connector {
            secret: BrokerSecret([0; 16]),
            node_security: Some(node_security(password)),
            clock: clock.clone(),
            network: None,
            departures: Departures::default(),
        };
        let other = async { fake_broker(listener.accept().await.unwrap().0, session_lifetime_ms).await };
        tokio::join!(connector.connect(address), other).0
    }

    #[tokio::test]
    async fn connection_is_replaced_before_its_sasl_session_expires() {
        let clock = Arc::new(SimClock::new(WallMs(0)));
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
    async fn connection_is_replaced_after_the_broker_has_registered_again() {
        let clock = Arc::new(SimClock::new(WallMs(0)));
        let client = open("right", 0, &clock).await.unwrap();

        let successor = BrokerAddress {
            epoch: Some(BrokerEpoch(8)),
            ..client.address.clone()
        };

        assert!(!client.is_usable_for(&successor, clock.now()));
    }

    #[tokio::test]
    async fn connections_to_a_process_that_is_gone_are_left() {
        // It accepts connections, and never responds.
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = BrokerAddress {
            broker: BrokerId(2),
            host: "127.0.0.1".to_owned(),
            port: listener.local_addr().unwrap().port(),
            epoch: Some(BrokerEpoch(7)),
        };
        let connector = Connector {
            secret: BrokerSecret([0; 16]),
            node_security: None,
            clock: Arc::new(SimClock::new(WallMs(0))),
            network: None,
            departures: Departures::default(),
        };
        let now = connector.clock.now();
        let idle = connector.connect(address.clone()).await.unwrap();
        let mut busy = connector.connect(address.clone()).await.unwrap();
        connector
            .departures
            .disconnect(|other| other.broker == BrokerId(3));
        assert!(idle.is_usable_for(&address, now));

        let (response, ()) = tokio::join!(biased; busy.api_versions(Duration::from_secs(60)), async {
            connector.departures.disconnect(|_| true);
        });

        assert_eq!(response.unwrap_err().kind(), io::ErrorKind::ConnectionAborted);
        assert!(!idle.is_usable_for(&address, now));
        let later = connector.connect(address.clone()).await.unwrap();
        assert!(later.is_usable_for(&address, now));
    }

    #[tokio::test]
    async fn failed_authentication_returns_the_reason() {
        let rejected = open("wrong", 0, &Arc::new(SimClock::new(WallMs(0))))
            .await
            .err()
            .unwrap();
        assert_eq!(rejected.kind(), io::ErrorKind::PermissionDenied);
        assert!(
            rejected.to_string().contains("Invalid username or password"),
            "{rejected}"
        );
    }
}
