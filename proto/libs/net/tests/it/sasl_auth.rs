//! Tests for SASL authentication on node listeners, and for the errors that rejected peers get.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use config::{SaslClientSettings, SaslCredentials, SaslMechanism, SaslServerSettings, Secret};
use metadata::principal::Principal;
use metadata::security::{ScramCredential, ScramMechanism};
use net::{InboundConnection, NodeAuthError, NodeAuthenticator, NodeSecurity, Stream};
use proptest::prelude::*;
use sasl::{CredentialProvider, FetchFn, SaslServer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::node_auth::run_handshake;

const TEST_TIMEOUT: Duration = Duration::from_secs(60);
const SCRAM: SaslMechanism = SaslMechanism::Scram(ScramMechanism::Sha256);

/// A provider in which every user has the password `secret`.
struct AnyUserCredentials;

impl CredentialProvider for AnyUserCredentials {
    fn scram(&self, _: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        Some(sasl::derive_credential("secret", b"salt", 4096, mechanism))
    }
}

fn fetch() -> FetchFn {
    Arc::new(|_| Box::pin(async { Err("nothing is fetched".to_owned()) }))
}

/// Returns an authenticator that accepts the users `node` and `own` as nodes.
fn authenticator() -> NodeAuthenticator {
    authenticator_with_sessions(BTreeMap::new())
}

/// Like `authenticator`, with these session lifetimes.
fn authenticator_with_sessions(sessions: BTreeMap<SaslMechanism, Duration>) -> NodeAuthenticator {
    let password = || Secret::new("secret");
    let users = ["node", "own", "shop"].map(|name| (name.to_owned(), password()));
    let settings = SaslServerSettings {
        kerberos: None,
        token_secret: None,
        prefix: String::new(),
        mechanisms: vec![SaslMechanism::Plain, SCRAM],
        plain_users: BTreeMap::from(users),
        oauth: None,
        session_lifetimes: sessions,
        receive_bytes_max: 1024,
        failure_delay: Duration::ZERO,
    };
    let server = SaslServer::open(&settings, Arc::new(AnyUserCredentials), &fetch()).unwrap();
    let own = caller("own", "secret", SCRAM);
    NodeAuthenticator::new(Some(own.with_sasl_server(server)))
}

fn caller(user: &str, password: &str, mechanism: SaslMechanism) -> NodeSecurity {
    let sasl_client = SaslClientSettings {
        mechanism,
        credentials: SaslCredentials::Password {
            user: user.to_owned(),
            password: Secret::new(password),
        },
    };
    NodeSecurity::new(None, &net::SuperUsers::of(&[Principal::user("node")]))
        .with_sasl_client(&sasl_client, &fetch())
}

async fn authenticate(
    authenticator: NodeAuthenticator,
    caller: &NodeSecurity,
) -> (Result<InboundConnection, NodeAuthError>, io::Result<Stream>) {
    run_handshake(authenticator, async |stream| {
        caller.handshake(stream, "127.0.0.1").await
    })
    .await
}

#[tokio::test]
async fn node_authenticates_and_the_connection_is_usable() {
    for (user, mechanism) in [("node", SaslMechanism::Plain), ("node", SCRAM), ("own", SCRAM)] {
        let (admitted, authenticated) =
            authenticate(authenticator(), &caller(user, "secret", mechanism)).await;
        let (mut connection, mut authenticated) = (admitted.unwrap(), authenticated.unwrap());
        assert_eq!(
            connection.caller.peer.as_ref().unwrap().principal,
            Principal::user(user)
        );
        authenticated.write_all(b"PRI").await.unwrap();
        let mut output = [0; 3];
        connection.read_exact(&mut output).await.unwrap();
        assert_eq!(&output, b"PRI");
    }
}

#[tokio::test]
async fn connection_closes_when_its_session_expires() {
    let short = BTreeMap::from([(SCRAM, Duration::ZERO)]);
    let (admitted, authenticated) = authenticate(
        authenticator_with_sessions(short),
        &caller("node", "secret", SCRAM),
    )
    .await;
    let (mut connection, _open) = (admitted.unwrap(), authenticated.unwrap());
    let mut output = Vec::new();
    let ended = tokio::time::timeout(TEST_TIMEOUT, connection.read_to_end(&mut output)).await;
    ended.expect("nobody hung up, and yet it ends").unwrap();
}

#[tokio::test]
async fn wrong_password_is_reported_on_both_sides() {
    for mechanism in [SaslMechanism::Plain, SCRAM] {
        let (admitted, authenticated) =
            authenticate(authenticator(), &caller("node", "hunter2", mechanism)).await;
        let rejection = admitted.unwrap_err();
        assert_eq!(rejection.kind(), "login");
        let (message, received) = (rejection.to_string(), authenticated.unwrap_err().to_string());
        assert!(
            message.starts_with("authentication of user node failed: "),
            "{message}"
        );
        assert!(
            received.starts_with("the peer rejected SASL authentication: Authentication failed"),
            "{received}"
        );
        assert!(!format!("{message}{received}").contains("hunter2"));
    }
}

#[tokio::test]
async fn ordinary_user_is_not_accepted_as_a_node() {
    let (admitted, authenticated) = authenticate(authenticator(), &caller("shop", "secret", SCRAM)).await;
    let rejection = admitted.unwrap_err();
    assert_eq!(rejection.kind(), "no_node");
    for message in [rejection.to_string(), authenticated.unwrap_err().to_string()] {
        assert!(
            message.contains("User:shop is not authorized as a node of this cluster")
                && message.contains("super.users"),
            "{message}"
        );
    }
}

#[tokio::test]
async fn disabled_mechanism_error_lists_the_enabled_ones() {
    let other = SaslMechanism::Scram(ScramMechanism::Sha512);
    let (admitted, authenticated) = authenticate(authenticator(), &caller("node", "secret", other)).await;
    for message in [
        admitted.unwrap_err().to_string(),
        authenticated.unwrap_err().to_string(),
    ] {
        assert!(
            message.contains("SCRAM-SHA-512") && message.contains("PLAIN, SCRAM-SHA-256"),
            "{message}"
        );
    }
}

#[tokio::test]
async fn sasl_mismatch_is_reported_in_both_directions() {
    let speaking = async |mut stream: TcpStream| {
        stream
            .write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            .await
            .unwrap();
        stream.read(&mut [0; 1]).await
    };
    let (admitted, _) = run_handshake(authenticator(), speaking).await;
    let message = admitted.unwrap_err().to_string();
    assert!(message.contains("the peer did not authenticate"), "{message}");

    // Send the first bytes of a gRPC server, then close.
    let node = caller("node", "secret", SaslMechanism::Plain);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let answering = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(&[0, 0, 18, 4, 0, 0, 0, 0, 0]).await.unwrap();
        stream.shutdown().await.unwrap();
        stream
    };
    let (authenticated, _stream) = tokio::join!(node.handshake(stream, "127.0.0.1"), answering);
    let received = authenticated.unwrap_err().to_string();
    assert!(
        received.contains("check that its listener uses SASL"),
        "{received}"
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// Any input ends the exchange, and none authenticates.
    #[test]
    fn random_bytes_never_authenticate(
        name in prop::sample::select(vec![&b"PLAIN"[..], b"SCRAM-SHA-256", b"x"]),
        tokens in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 0..4),
        rest in prop::collection::vec(any::<u8>(), 0..9),
    ) {
        let frame = |body: &[u8]| [&u32::try_from(body.len()).unwrap().to_be_bytes()[..], body].concat();
        let mut output = frame(name);
        output.extend(tokens.iter().flat_map(|token| frame(token)));
        output.extend(&rest);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (admitted, ()) = runtime.block_on(run_handshake(authenticator(), async |mut stream: TcpStream| {
            // The server may reject the client before it has sent everything.
            let _ = stream.write_all(&output).await;
        }));
        prop_assert!(admitted.is_err());
    }
}
