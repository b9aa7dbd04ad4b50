//! Tests for TLS authentication on node listeners, and for the errors that rejected peers get.

use std::io;
use std::time::Duration;

use certificates::TestCa;
use config::{ClientAuth, Secret, Store, TlsSettings, TlsVersion};
use metadata::principal::Principal;
use net::{InboundConnection, Listener, NodeAuthError, NodeAuthenticator, NodeSecurity, Stream};
use rustls::AlertDescription;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const TEST_TIMEOUT: Duration = Duration::from_secs(60);

pub fn tls_settings(ca: &TestCa, name: &str, versions: &[TlsVersion]) -> TlsSettings {
    TlsSettings {
        prefix: String::new(),
        key_store: Some(Store::Inline(Secret::new(ca.keystore(name, &["127.0.0.1"])))),
        key_password: None,
        trust_store: Some(Store::Inline(Secret::new(ca.pem()))),
        client_auth: ClientAuth::Required,
        versions: versions.to_vec(),
        cipher_suites: Vec::new(),
        verify_hostname: true,
        principal_mapping_rules: "DEFAULT".to_owned(),
        allow_dn_changes: false,
        allow_san_changes: false,
    }
}

/// Returns the settings of `CN=name`, which accepts `CN=node` and `CN=other node` as nodes.
fn node_security(ca: &TestCa, name: &str, versions: &[TlsVersion]) -> NodeSecurity {
    let settings = tls_settings(ca, name, versions);
    NodeSecurity::open(
        &settings,
        &[Principal::user("CN=node"), Principal::user("CN=other node")],
    )
    .unwrap()
}

/// Connects `client` to the authenticator, and returns the results of both sides.
pub async fn run_handshake<T>(
    authenticator: NodeAuthenticator,
    client: impl AsyncFnOnce(TcpStream) -> T,
) -> (Result<InboundConnection, NodeAuthError>, T) {
    let mut listener: Listener = net::bind(Some("127.0.0.1"), 0).unwrap().listen().unwrap();
    let stream = TcpStream::connect(listener.addresses()[0]).await.unwrap();
    let admitted = async {
        let (stream, address) = listener.accept().await.unwrap();
        authenticator.authenticate(stream, address).await
    };
    let joined = async { tokio::join!(admitted, client(stream)) };
    tokio::time::timeout(TEST_TIMEOUT, joined)
        .await
        .expect("both come to an end")
}

/// Connects like a node, and waits for the first byte of a response.
async fn connect_and_read(security: &NodeSecurity, stream: TcpStream) -> io::Result<usize> {
    let (mut stream, _) = security.connect_tls(stream, "127.0.0.1").await?;
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await?;
    stream.read(&mut [0; 1]).await
}

/// Returns true if the read failed with this fatal alert.
fn received_alert(received: &io::Result<usize>, alert: AlertDescription) -> bool {
    let message = io::Error::new(io::ErrorKind::InvalidData, rustls::Error::AlertReceived(alert));
    received
        .as_ref()
        .is_err_and(|error| tls::describe_error(error) == tls::describe_error(&message))
}

pub const TLS_VERSIONS: &[&[TlsVersion]] = &[&[TlsVersion::V1_2], &[TlsVersion::V1_3]];

#[tokio::test]
async fn node_is_accepted_with_its_principal() {
    let authority = TestCa::new("authority");
    for versions in TLS_VERSIONS {
        let (node, authenticator) = (
            node_security(&authority, "node", versions),
            node_security(&authority, "other node", versions),
        );
        let client = async |stream| drop(node.connect_tls(stream, "127.0.0.1").await.unwrap());
        let (admitted, ()) = run_handshake(NodeAuthenticator::new(Some(authenticator)), client).await;
        let caller = admitted.unwrap().caller;
        assert_eq!(caller.peer.unwrap().principal, Principal::user("CN=node"));
    }
}

/// Without the alert, the client would see a network failure and retry forever.
#[tokio::test]
async fn client_certificate_from_the_same_ca_gets_access_denied() {
    let authority = TestCa::new("authority");
    for versions in TLS_VERSIONS {
        let (shop, authenticator) = (
            node_security(&authority, "shop", versions),
            node_security(&authority, "node", versions),
        );
        let (admitted, received) =
            run_handshake(NodeAuthenticator::new(Some(authenticator)), async |stream| {
                connect_and_read(&shop, stream).await
            })
            .await;
        let Err(NodeAuthError::UnknownNode { reason, user }) = admitted else {
            panic!("{admitted:?}");
        };
        assert_eq!(user.as_deref(), Some("CN=shop"));
        assert!(
            reason.contains("User:CN=shop") && reason.contains("super.users"),
            "{reason}"
        );
        assert!(
            received_alert(&received, AlertDescription::AccessDenied),
            "{received:?}"
        );
    }
}

#[tokio::test]
async fn certificate_of_another_ca_is_rejected_with_its_name() {
    let authority = TestCa::new("authority");
    let mut settings = tls_settings(&TestCa::new("other"), "stranger", TLS_VERSIONS[1]);
    settings.trust_store = Some(Store::Inline(Secret::new(authority.pem())));
    let stranger = NodeSecurity::open(&settings, &[Principal::user("CN=node")]).unwrap();
    let authenticator = NodeAuthenticator::new(Some(node_security(&authority, "node", TLS_VERSIONS[1])));

    let client = async |stream| connect_and_read(&stranger, stream).await;
    let error = run_handshake(authenticator.admitting_clients(), client)
        .await
        .0
        .unwrap_err();

    assert_eq!(error.certificate_user(), Some("CN=stranger"));
    assert!(
        error.to_string().contains("not issued by a trusted CA"),
        "{error}"
    );
}

/// A client that learns of the end before it has sent its request reports only a closed connection.
#[tokio::test]
async fn rejection_of_a_grpc_client_waits_for_its_first_request() {
    const EMPTY_SETTINGS: [u8; 9] = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    const EMPTY_HEADERS: [u8; 9] = [0, 0, 0, 1, 4, 0, 0, 0, 1];
    let authority = TestCa::new("authority");
    let shop = node_security(&authority, "shop", TLS_VERSIONS[1]);
    let authenticator = NodeAuthenticator::new(Some(node_security(&authority, "node", TLS_VERSIONS[1])));
    let client = async |stream| {
        let (mut stream, _) = shop.connect_tls(stream, "127.0.0.1").await.unwrap();
        stream
            .write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            .await
            .unwrap();
        stream.write_all(&EMPTY_SETTINGS).await.unwrap();
        let early = tokio::time::timeout(Duration::from_millis(100), stream.read_u8()).await;
        assert!(early.is_err(), "{early:?}");
        stream.write_all(&EMPTY_HEADERS).await.unwrap();
        let mut response = Vec::new();
        stream.read_to_end(&mut response).await.unwrap();
        String::from_utf8_lossy(&response).into_owned()
    };

    let (_, response) = run_handshake(authenticator.admitting_clients(), client).await;

    assert!(response.contains(net::NOT_A_NODE), "{response:?}");
}

#[tokio::test]
async fn tls_on_a_plaintext_listener_gets_an_alert() {
    let node = node_security(&TestCa::new("authority"), "node", TLS_VERSIONS[1]);
    let (admitted, received) = run_handshake(NodeAuthenticator::new(None), async |stream| {
        connect_and_read(&node, stream).await
    })
    .await;
    assert!(
        matches!(admitted, Err(NodeAuthError::UnexpectedTls)),
        "{admitted:?}"
    );
    assert!(
        received_alert(&received, AlertDescription::ProtocolVersion),
        "{received:?}"
    );
}

#[tokio::test]
async fn plaintext_on_a_tls_listener_is_distinguished_from_a_probe() {
    let authority = TestCa::new("authority");
    let authenticator = || NodeAuthenticator::new(Some(node_security(&authority, "node", TLS_VERSIONS[1])));
    let speaking = async |mut stream: TcpStream| {
        stream.write_all(b"PRI * HTTP/2.0\r\n\r\n").await.unwrap();
        stream
    };
    let (admitted, _) = run_handshake(authenticator(), speaking).await;
    assert!(
        matches!(admitted, Err(NodeAuthError::UnexpectedPlaintext)),
        "{admitted:?}"
    );

    for authenticator in [authenticator(), NodeAuthenticator::new(None)] {
        let (admitted, ()) = run_handshake(authenticator, async |stream| drop(stream)).await;
        assert!(
            matches!(admitted, Err(NodeAuthError::Disconnected)),
            "{admitted:?}"
        );
    }
}

#[tokio::test]
async fn plaintext_check_does_not_consume_the_first_bytes() {
    let saying = async |mut stream: TcpStream| {
        stream.write_all(b"PRI").await.unwrap();
        stream
    };
    let (admitted, _open) = run_handshake(NodeAuthenticator::new(None), saying).await;
    let mut connection = admitted.unwrap();
    assert!(matches!(connection.stream, Stream::Plain(_)));
    let mut output = [0; 3];
    connection.read_exact(&mut output).await.unwrap();
    assert_eq!(&output, b"PRI");
}
