//! Who logs in where only nodes may, and what the others hear.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use metadata::access::{ScramCredential, ScramMechanism};
use metadata::config::{SaslClientSettings, SaslCredentials, SaslMechanism, SaslServerSettings, Secret};
use metadata::principal::Principal;
use net::{Called, Gate, Listener, Nodes, Stream, TurnedAway};
use proptest::prelude::*;
use sasl::{CredentialProvider, FetchFn, SaslServer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const PATIENCE: Duration = Duration::from_secs(60);
const SCRAM: SaslMechanism = SaslMechanism::Scram(ScramMechanism::Sha256);

/// Everybody's password is `secret`.
struct Everybody;

impl CredentialProvider for Everybody {
    fn scram(&self, _: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        Some(sasl::derive_credential("secret", b"salt", 4096, mechanism))
    }
}

fn fetch() -> FetchFn {
    Arc::new(|_| Box::pin(async { Err("nothing is fetched".to_owned()) }))
}

/// Where `node` and whoever logs in as `own` are nodes.
fn gate() -> Gate {
    gate_for(BTreeMap::new())
}

/// The same where logins last so long.
fn gate_for(sessions: BTreeMap<SaslMechanism, Duration>) -> Gate {
    let password = || Secret::new("secret");
    let users = ["node", "own", "shop"].map(|name| (name.to_owned(), password()));
    let settings = SaslServerSettings {
        prefix: String::new(),
        mechanisms: vec![SaslMechanism::Plain, SCRAM],
        plain_users: BTreeMap::from(users),
        oauth: None,
        session_lifetimes: sessions,
        receive_bytes_max: 1024,
        failure_delay: Duration::ZERO,
    };
    let server = SaslServer::open(&settings, Arc::new(Everybody), &fetch()).unwrap();
    let own = caller("own", "secret", SCRAM);
    Gate::new(Some(own.with_server(server)))
}

fn caller(user: &str, password: &str, mechanism: SaslMechanism) -> Nodes {
    let login = SaslClientSettings {
        mechanism,
        credentials: SaslCredentials::Password {
            user: user.to_owned(),
            password: Secret::new(password),
        },
    };
    Nodes::new(None, &[Principal::user("node")]).with_login(&login, &fetch())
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

async fn enter(gate: Gate, as_whom: &Nodes) -> (Result<Called, TurnedAway>, io::Result<Stream>) {
    meet(gate, async |stream| as_whom.enter(stream, "127.0.0.1").await).await
}

#[tokio::test]
async fn a_node_logs_in_and_is_known_and_then_speaks() {
    for (user, mechanism) in [("node", SaslMechanism::Plain), ("node", SCRAM), ("own", SCRAM)] {
        let (admitted, entered) = enter(gate(), &caller(user, "secret", mechanism)).await;
        let (mut called, mut entered) = (admitted.unwrap(), entered.unwrap());
        assert_eq!(
            called.caller.peer.as_ref().unwrap().principal,
            Principal::user(user)
        );
        entered.write_all(b"PRI").await.unwrap();
        let mut said = [0; 3];
        called.read_exact(&mut said).await.unwrap();
        assert_eq!(&said, b"PRI");
    }
}

#[tokio::test]
async fn a_connection_ends_with_its_login() {
    let short = BTreeMap::from([(SCRAM, Duration::ZERO)]);
    let (admitted, entered) = enter(gate_for(short), &caller("node", "secret", SCRAM)).await;
    let (mut called, _open) = (admitted.unwrap(), entered.unwrap());
    let mut said = Vec::new();
    let ended = tokio::time::timeout(PATIENCE, called.read_to_end(&mut said)).await;
    ended.expect("nobody hung up, and yet it ends").unwrap();
}

#[tokio::test]
async fn a_wrong_password_is_told_at_both_ends() {
    for mechanism in [SaslMechanism::Plain, SCRAM] {
        let (admitted, entered) = enter(gate(), &caller("node", "hunter2", mechanism)).await;
        let turned_away = admitted.unwrap_err();
        assert_eq!(turned_away.kind(), "login");
        let (told, heard) = (turned_away.to_string(), entered.unwrap_err().to_string());
        assert!(told.starts_with("the login of node failed: "), "{told}");
        assert!(
            heard.starts_with("the other end refuses the login: Authentication failed"),
            "{heard}"
        );
        assert!(!format!("{told}{heard}").contains("hunter2"));
    }
}

#[tokio::test]
async fn a_user_of_clients_is_no_node() {
    let (admitted, entered) = enter(gate(), &caller("shop", "secret", SCRAM)).await;
    let turned_away = admitted.unwrap_err();
    assert_eq!(turned_away.kind(), "no_node");
    for told in [turned_away.to_string(), entered.unwrap_err().to_string()] {
        assert!(
            told.contains("User:shop is no node of this cluster") && told.contains("super.users"),
            "{told}"
        );
    }
}

#[tokio::test]
async fn a_mechanism_that_is_not_enabled_is_told_with_those_that_are() {
    let other = SaslMechanism::Scram(ScramMechanism::Sha512);
    let (admitted, entered) = enter(gate(), &caller("node", "secret", other)).await;
    for told in [
        admitted.unwrap_err().to_string(),
        entered.unwrap_err().to_string(),
    ] {
        assert!(
            told.contains("SCRAM-SHA-512") && told.contains("PLAIN, SCRAM-SHA-256"),
            "{told}"
        );
    }
}

#[tokio::test]
async fn who_does_not_log_in_and_who_need_not_are_told_so() {
    let speaking = async |mut stream: TcpStream| {
        stream
            .write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            .await
            .unwrap();
        stream.read(&mut [0; 1]).await
    };
    let (admitted, _) = meet(gate(), speaking).await;
    let told = admitted.unwrap_err().to_string();
    assert!(told.contains("it does not log in"), "{told}");

    // What a server of gRPC begins with, and then it leaves.
    let node = caller("node", "secret", SaslMechanism::Plain);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let answering = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(&[0, 0, 18, 4, 0, 0, 0, 0, 0]).await.unwrap();
        stream.shutdown().await.unwrap();
        stream
    };
    let (entered, _stream) = tokio::join!(node.enter(stream, "127.0.0.1"), answering);
    let heard = entered.unwrap_err().to_string();
    assert!(heard.contains("does its listener speak SASL"), "{heard}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// Whatever it is, it ends, and nobody comes in by it.
    #[test]
    fn nobody_comes_in_by_nonsense(
        name in prop::sample::select(vec![&b"PLAIN"[..], b"SCRAM-SHA-256", b"x"]),
        tokens in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..40), 0..4),
        rest in prop::collection::vec(any::<u8>(), 0..9),
    ) {
        let frame = |content: &[u8]| [&u32::try_from(content.len()).unwrap().to_be_bytes()[..], content].concat();
        let mut said = frame(name);
        said.extend(tokens.iter().flat_map(|token| frame(token)));
        said.extend(&rest);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (admitted, ()) = runtime.block_on(meet(gate(), async |mut stream: TcpStream| {
            // He may be refused before he has said everything.
            let _ = stream.write_all(&said).await;
        }));
        prop_assert!(admitted.is_err());
    }
}
