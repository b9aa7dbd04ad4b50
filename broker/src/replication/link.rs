//! A connection to another broker: one request at a time, by the Kafka protocol.
//!
//! Must not: retry, or remember an address that was resolved.

use std::io;
use std::time::Duration;

use broker_core::fetcher::FetchSessionHandler;
use futures::FutureExt;
use host::Clock;
use ids::{BrokerId, Moment};
use metadata::image::Image;
use net::NodeSecurity;
use sasl::SaslClient;
use wire::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use wire::{ApiVersion, CorrelationId, Request, frame};

use crate::net::inbox::{Inbox, Read};
use crate::net::outbox;
use crate::net::response::Response;
use crate::net::socket::Socket;
use crate::node::identity::expect_broker;

/// What this broker calls itself.
pub const CLIENT_ID: &str = "millrace-replica";
/// Frames between brokers have no limit but the protocol's: one batch may be larger than what was asked for.
const FRAME_BYTES_MAX: usize = i32::MAX as usize;
/// How long a dial of one address may take.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// How long both ends may take to show who they are.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The version of SaslHandshake after which tokens come as requests, and that of those: it tells how long the login lasts.
const SASL_HANDSHAKE_VERSION: ApiVersion = ApiVersion(1);
const SASL_AUTHENTICATE_VERSION: ApiVersion = ApiVersion(2);

/// Where a broker is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Address {
    /// Which.
    pub broker: BrokerId,
    /// A name or an address.
    pub host: String,
    /// Its port.
    pub port: u16,
}

impl Address {
    /// Where a broker is under a listener, if it has that.
    pub fn of(image: &Image, broker: BrokerId, listener: &str) -> Option<Address> {
        let endpoint = image.brokers.get(&broker)?.endpoint(listener)?;
        Some(Address {
            broker,
            host: endpoint.host.clone(),
            port: endpoint.port,
        })
    }
}

/// An open connection.
#[derive(Debug)]
pub struct Link {
    socket: Socket,
    inbox: Box<Inbox>,
    address: Address,
    next: i32,
    /// When another one is to take its place, because the login over it ends soon.
    renewed_at: Option<Moment>,
    /// What its peer was told to fetch over it.
    pub told: FetchSessionHandler,
}

impl Link {
    /// Dials. Where brokers speak TLS, the other end must show that it is this one; where they log in, this one does.
    ///
    /// # Errors
    /// The socket's; `TimedOut` when nobody answers; why the other end is no broker, or does not let this one in.
    pub async fn open(address: Address, nodes: Option<&NodeSecurity>, clock: &dyn Clock) -> io::Result<Link> {
        let stream = net::dial(&address.host, address.port, DIAL_TIMEOUT).await?;
        let Some(nodes) = nodes else {
            return Ok(Link::over(Socket::Plain(stream), address));
        };
        let shown = async {
            let (stream, peer) = nodes.connect_tls(stream, &address.host).await?;
            let Some(login) = nodes.sasl_client() else {
                expect_broker(nodes, &peer, address.broker).map_err(denied)?;
                return Ok(Link::over(stream.into(), address));
            };
            let mut link = Link::over(stream.into(), address);
            let lasts = link.log_in(login).await?;
            link.renewed_at = lasts.map(|lasts| clock.now().after(lasts / 4 * 3));
            Ok(link)
        };
        let shown = tokio::time::timeout(HANDSHAKE_TIMEOUT, shown).await;
        shown.map_err(|_| io::ErrorKind::TimedOut)?
    }

    fn over(socket: Socket, address: Address) -> Link {
        Link {
            socket,
            inbox: Box::new(Inbox::new(FRAME_BYTES_MAX)),
            address,
            next: 0,
            renewed_at: None,
            told: FetchSessionHandler::default(),
        }
    }

    /// Logs in as this broker does everywhere; gives how long that lasts.
    async fn log_in(&mut self, login: &SaslClient) -> io::Result<Option<Duration>> {
        let asked = SaslHandshakeRequest {
            mechanism: login.mechanism().to_owned(),
        };
        let offered = self.exchange(SASL_HANDSHAKE_VERSION, &asked).await?;
        if offered.error_code.is_error() {
            let (broker, offered) = (self.address.broker, offered.mechanisms.join(", "));
            return Err(denied(format!(
                "sasl.mechanism.inter.broker.protocol={}: broker {broker} has {offered} in sasl.enabled.mechanisms",
                asked.mechanism
            )));
        }
        let (mut exchange, mut token) = login.start().await.map_err(denied)?;
        loop {
            let said = SaslAuthenticateRequest {
                auth_bytes: token.into(),
            };
            let answered = self.exchange(SASL_AUTHENTICATE_VERSION, &said).await?;
            if answered.error_code.is_error() {
                let why = answered.error_message.unwrap_or_default();
                return Err(denied(format!("the login is refused: {why}")));
            }
            match exchange
                .evaluate_challenge(&answered.auth_bytes)
                .map_err(denied)?
            {
                Some(next) => token = next,
                None => {
                    let lasts = u64::try_from(answered.session_lifetime_ms).unwrap_or(0);
                    return Ok((lasts != 0).then(|| Duration::from_millis(lasts)));
                }
            }
        }
    }

    /// Whether it still leads to this address, and the login over it does not end soon: no fetch may meet its end.
    pub fn is_good_for(&self, address: &Address, now: Moment) -> bool {
        self.address == *address && self.renewed_at.is_none_or(|renewed_at| now < renewed_at)
    }

    /// Whether the other end has closed it while nothing was asked, as a broker does that stops or finds it idle.
    pub fn has_ended(&mut self) -> bool {
        self.inbox.fill(&mut self.socket).now_or_never().is_some()
    }

    /// Sends a request and waits for its response. After an error the connection is good for nothing.
    ///
    /// # Errors
    /// The socket's; `TimedOut`; `InvalidData` when the peer does not speak the protocol.
    pub async fn call<R: Request>(
        &mut self,
        version: ApiVersion,
        request: &R,
        patience: Duration,
    ) -> io::Result<R::Response> {
        let answered = tokio::time::timeout(patience, self.exchange(version, request)).await;
        answered.map_err(|_| io::ErrorKind::TimedOut)?
    }

    async fn exchange<R: Request>(&mut self, version: ApiVersion, request: &R) -> io::Result<R::Response> {
        let correlation = CorrelationId(self.next);
        self.next = self.next.wrapping_add(1);
        let encoded = frame::request(version, correlation, Some(CLIENT_ID), request).map_err(invalid)?;
        outbox::send(&mut self.socket, &Response::plain(encoded), None, None).await?;
        loop {
            if let Some(frame) = self.inbox.take_frame().map_err(invalid)? {
                let (answered, response) = frame::parse_response::<R>(version, frame).map_err(invalid)?;
                if answered != correlation {
                    return Err(invalid("an answer to another request"));
                }
                return Ok(response);
            }
            if self.inbox.fill(&mut self.socket).await? == Read::End {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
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
    use std::sync::Arc;

    use host::{SimClock, WallMs};
    use metadata::access::{ScramCredential, ScramMechanism};
    use metadata::config::{SaslClientSettings, SaslCredentials, SaslMechanism, SaslServerSettings, Secret};
    use sasl::{CredentialProvider, FetchFn, SaslServer, SaslStep};
    use tokio::net::{TcpListener, TcpStream};
    use wire::messages::{SaslAuthenticateResponse, SaslHandshakeResponse};
    use wire::{ErrorCode, Message, Reader, RequestHeader};

    use super::*;

    struct Nobody;

    impl CredentialProvider for Nobody {
        fn scram(&self, _: &str, _: ScramMechanism) -> Option<ScramCredential> {
            None
        }
    }

    fn fetch() -> FetchFn {
        Arc::new(|_| panic!("passwords need nothing from elsewhere"))
    }

    /// This broker, which logs in as itself.
    fn nodes(password: &str) -> NodeSecurity {
        let login = SaslClientSettings {
            mechanism: SaslMechanism::Plain,
            credentials: SaslCredentials::Password {
                user: "broker".into(),
                password: Secret::new(password),
            },
        };
        NodeSecurity::new(None, &[]).with_sasl_client(&login, &fetch())
    }

    async fn next<R: Request>(inbox: &mut Inbox, socket: &mut Socket) -> (RequestHeader, R) {
        loop {
            if let Some(frame) = inbox.take_frame().unwrap() {
                let mut reader = Reader::new(frame);
                let header = RequestHeader::decode(&mut reader).unwrap();
                let request = R::decode(header.api_version, &mut reader).unwrap();
                return (header, request);
            }
            assert_eq!(inbox.fill(socket).await.unwrap(), Read::Some);
        }
    }

    async fn say<M: Message>(socket: &mut Socket, header: &RequestHeader, response: &M) {
        let said = frame::response(
            header.api_key,
            header.api_version,
            header.correlation_id,
            response,
        );
        outbox::send(socket, &Response::plain(said.unwrap()), None, None)
            .await
            .unwrap();
    }

    /// Another broker, at which a login lasts for so long.
    async fn another(stream: TcpStream, session_lifetime_ms: i64) {
        let settings = SaslServerSettings {
            prefix: String::new(),
            mechanisms: vec![SaslMechanism::Plain],
            plain_users: BTreeMap::from([("broker".to_owned(), Secret::new("right"))]),
            oauth: None,
            session_lifetimes: BTreeMap::new(),
            receive_bytes_max: 1000,
            failure_delay: Duration::ZERO,
        };
        let server = SaslServer::open(&settings, Arc::new(Nobody), &fetch()).unwrap();
        let (mut socket, mut inbox) = (Socket::Plain(stream), Inbox::new(1000));
        let (header, asked) = next::<SaslHandshakeRequest>(&mut inbox, &mut socket).await;
        let mut exchange = server.start(&asked.mechanism).unwrap();
        say(&mut socket, &header, &SaslHandshakeResponse::default()).await;
        let (header, said) = next::<SaslAuthenticateRequest>(&mut inbox, &mut socket).await;
        let answer = match exchange.evaluate_response(&said.auth_bytes, WallMs(0)) {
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
        say(&mut socket, &header, &answer).await;
    }

    async fn open(password: &str, session_lifetime_ms: i64, clock: &SimClock) -> io::Result<Link> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = Address {
            broker: BrokerId(2),
            host: "127.0.0.1".to_owned(),
            port: listener.local_addr().unwrap().port(),
        };
        let nodes = nodes(password);
        let other = async { another(listener.accept().await.unwrap().0, session_lifetime_ms).await };
        tokio::join!(Link::open(address, Some(&nodes), clock), other).0
    }

    #[tokio::test]
    async fn a_link_is_replaced_before_the_login_over_it_ends() {
        let clock = SimClock::new(WallMs(0));
        let link = open("right", 4000, &clock).await.unwrap();
        let address = link.address.clone();
        clock.advance(Duration::from_millis(2999));
        assert!(link.is_good_for(&address, clock.now()));
        clock.advance(Duration::from_millis(1));
        assert!(!link.is_good_for(&address, clock.now()));

        let endless = open("right", 0, &clock).await.unwrap();
        clock.advance(Duration::from_secs(1_000_000));
        assert!(endless.is_good_for(&endless.address.clone(), clock.now()));
    }

    #[tokio::test]
    async fn a_broker_that_is_not_let_in_hears_why() {
        let refused = open("wrong", 0, &SimClock::new(WallMs(0))).await.unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::PermissionDenied);
        assert!(
            refused.to_string().contains("Invalid username or password"),
            "{refused}"
        );
    }
}
