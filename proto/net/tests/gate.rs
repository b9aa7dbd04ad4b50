//! Who comes in where only nodes may, and what the others hear.

use std::io;
use std::time::Duration;

use metadata::config::{ClientAuth, Secret, Store, TlsSettings, TlsVersion};
use metadata::principal::Principal;
use net::{Called, Gate, Listener, Nodes, Stream, TurnedAway};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::AlertDescription;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const PATIENCE: Duration = Duration::from_secs(60);

struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    fn new() -> Authority {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "authority");
        Authority(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    /// Somebody called `CN=name`, who takes `CN=node` and `CN=other node` for nodes.
    fn nodes(&self, name: &str, versions: &[TlsVersion]) -> Nodes {
        let mut params = CertificateParams::new(vec!["127.0.0.1".into()]).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.0).unwrap();
        let settings = TlsSettings {
            prefix: String::new(),
            key_store: Some(Store::Inline(Secret::new(
                key.serialize_pem() + &certificate.pem(),
            ))),
            key_password: None,
            trust_store: Some(Store::Inline(Secret::new(self.0.pem()))),
            client_auth: ClientAuth::Required,
            versions: versions.to_vec(),
            cipher_suites: Vec::new(),
            verify_hostname: true,
            principal_mapping_rules: "DEFAULT".to_owned(),
            allow_dn_changes: false,
            allow_san_changes: false,
        };
        Nodes::open(
            &settings,
            &[Principal::user("CN=node"), Principal::user("CN=other node")],
        )
        .unwrap()
    }
}

/// What the gate says to the one who connects, beside what `client` makes of it.
async fn meet<T>(gate: Gate, client: impl AsyncFnOnce(TcpStream) -> T) -> (Result<Called, TurnedAway>, T) {
    let mut listener: Listener = net::bind(Some("127.0.0.1"), 0).unwrap().listen().unwrap();
    let stream = TcpStream::connect(listener.addresses()[0]).await.unwrap();
    let admitted = async {
        let (stream, address) = listener.accept().await.unwrap();
        gate.admit(stream, address).await
    };
    let met = async { tokio::join!(admitted, client(stream)) };
    tokio::time::timeout(PATIENCE, met)
        .await
        .expect("both come to an end")
}

/// Speaks as a node, and waits for a word.
async fn speak(nodes: &Nodes, stream: TcpStream) -> io::Result<usize> {
    let (mut stream, _) = nodes.protect(stream, "127.0.0.1").await?;
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await?;
    stream.read(&mut [0; 1]).await
}

/// Whether somebody was sent this fatal alert.
fn is_told(heard: &io::Result<usize>, alert: AlertDescription) -> bool {
    let told = io::Error::new(io::ErrorKind::InvalidData, rustls::Error::AlertReceived(alert));
    heard
        .as_ref()
        .is_err_and(|error| tls::describe_error(error) == tls::describe_error(&told))
}

const BOTH: &[&[TlsVersion]] = &[&[TlsVersion::V1_2], &[TlsVersion::V1_3]];

#[tokio::test]
async fn a_node_comes_in_and_is_known() {
    let authority = Authority::new();
    for versions in BOTH {
        let (node, gate) = (
            authority.nodes("node", versions),
            authority.nodes("other node", versions),
        );
        let client = async |stream| drop(node.protect(stream, "127.0.0.1").await.unwrap());
        let (admitted, ()) = meet(Gate::new(Some(gate)), client).await;
        let caller = admitted.unwrap().caller;
        assert_eq!(caller.peer.unwrap().principal, Principal::user("CN=node"));
    }
}

/// It looked to him as if the network failed, and he tried again for ever.
#[tokio::test]
async fn a_client_of_the_same_authority_hears_that_he_may_not_come_in() {
    let authority = Authority::new();
    for versions in BOTH {
        let (shop, gate) = (
            authority.nodes("shop", versions),
            authority.nodes("node", versions),
        );
        let (admitted, heard) = meet(Gate::new(Some(gate)), async |stream| speak(&shop, stream).await).await;
        let Err(TurnedAway::Stranger(why)) = admitted else {
            panic!("{admitted:?}");
        };
        assert!(
            why.contains("User:CN=shop") && why.contains("super.users"),
            "{why}"
        );
        assert!(is_told(&heard, AlertDescription::AccessDenied), "{heard:?}");
    }
}

#[tokio::test]
async fn tls_where_plain_text_is_spoken_is_answered_with_an_alert() {
    let node = Authority::new().nodes("node", BOTH[1]);
    let (admitted, heard) = meet(Gate::new(None), async |stream| speak(&node, stream).await).await;
    assert!(matches!(admitted, Err(TurnedAway::Tls)), "{admitted:?}");
    assert!(is_told(&heard, AlertDescription::ProtocolVersion), "{heard:?}");
}

#[tokio::test]
async fn plain_text_where_tls_is_spoken_is_told_apart_from_a_probe() {
    let authority = Authority::new();
    let gate = || Gate::new(Some(authority.nodes("node", BOTH[1])));
    let speaking = async |mut stream: TcpStream| {
        stream.write_all(b"PRI * HTTP/2.0\r\n\r\n").await.unwrap();
        stream
    };
    let (admitted, _) = meet(gate(), speaking).await;
    assert!(matches!(admitted, Err(TurnedAway::PlainText)), "{admitted:?}");

    for gate in [gate(), Gate::new(None)] {
        let (admitted, ()) = meet(gate, async |stream| drop(stream)).await;
        assert!(matches!(admitted, Err(TurnedAway::Left)), "{admitted:?}");
    }
}

#[tokio::test]
async fn in_plain_text_what_was_said_first_is_still_there() {
    let saying = async |mut stream: TcpStream| {
        stream.write_all(b"PRI").await.unwrap();
        stream
    };
    let (admitted, _open) = meet(Gate::new(None), saying).await;
    let mut called = admitted.unwrap();
    assert!(matches!(called.stream, Stream::Plain(_)));
    let mut said = [0; 3];
    called.read_exact(&mut said).await.unwrap();
    assert_eq!(&said, b"PRI");
}
