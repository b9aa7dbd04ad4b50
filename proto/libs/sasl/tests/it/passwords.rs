//! Tests of the client against the server, with PLAIN and SCRAM.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use config::{SaslClientSettings, SaslCredentials, SaslMechanism, SaslServerSettings, Secret};
use futures::FutureExt as _;
use host::WallMs;
use metadata::security::{ScramCredential, ScramCredentials, ScramMechanism};
use sasl::{CredentialProvider, FetchFn, Refusal, SaslClient, SaslServer, SaslStep, ServerExchange};

const NOW: WallMs = WallMs(1_800_000_000_000);
const PLAIN: SaslMechanism = SaslMechanism::Plain;
const SCRAM_256: SaslMechanism = SaslMechanism::Scram(ScramMechanism::Sha256);
const SCRAM_512: SaslMechanism = SaslMechanism::Scram(ScramMechanism::Sha512);

struct FakeCredentials(ScramCredentials);

impl CredentialProvider for FakeCredentials {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        self.0.get(user, mechanism).cloned()
    }
}

fn no_fetch() -> FetchFn {
    Arc::new(|target| async move { Err(format!("{} is not there", target.url)) }.boxed())
}

/// Returns a server with the user alice for PLAIN and SCRAM-SHA-256.
fn server() -> Arc<SaslServer> {
    let settings = SaslServerSettings {
        kerberos: None,
        token_secret: None,
        prefix: String::new(),
        mechanisms: vec![PLAIN, SCRAM_256, SCRAM_512],
        plain_users: BTreeMap::from([("alice".to_owned(), Secret::new("wonder"))]),
        oauth: None,
        session_lifetimes: BTreeMap::new(),
        receive_bytes_max: 524_288,
        failure_delay: Duration::from_millis(100),
    };
    let mut stored = ScramCredentials::default();
    let credential = sasl::derive_credential("wonder", b"salt", 4096, ScramMechanism::Sha256);
    stored.set("alice", ScramMechanism::Sha256, Some(credential));
    SaslServer::open(&settings, Arc::new(FakeCredentials(stored)), &no_fetch()).unwrap()
}

fn new_client(mechanism: SaslMechanism, user: &str, password: &str) -> Arc<SaslClient> {
    let credentials = SaslCredentials::Password {
        user: user.to_owned(),
        password: Secret::new(password),
    };
    SaslClient::open(
        &SaslClientSettings {
            mechanism,
            credentials,
        },
        &no_fetch(),
    )
}

/// Runs an exchange, and returns the outcome and the number of client tokens.
fn run_exchange(mechanism: SaslMechanism, user: &str, password: &str) -> (SaslStep, usize) {
    let sasl_client = new_client(mechanism, user, password);
    let mut server = server().start(sasl_client.mechanism()).unwrap();
    let (mut client, mut token) = sasl_client.start("localhost").now_or_never().unwrap().unwrap();
    let mut count = 1;
    loop {
        match server.evaluate_response(&token, NOW) {
            SaslStep::Challenge(challenge) => token = client.evaluate_challenge(&challenge).unwrap().unwrap(),
            SaslStep::Authenticated(last, authenticated) => {
                assert_eq!(client.evaluate_challenge(&last), Ok(None));
                return (SaslStep::Authenticated(Vec::new(), authenticated), count);
            }
            rejected @ SaslStep::Rejected(_) => return (rejected, count),
        }
        count += 1;
    }
}

fn expect_refusal(response: SaslStep) -> Refusal {
    match response {
        SaslStep::Rejected(refusal) => refusal,
        other => panic!("{other:?} is no refusal"),
    }
}

fn send_token(exchange: Option<ServerExchange>, token: &[u8]) -> SaslStep {
    exchange.unwrap().evaluate_response(token, NOW)
}

#[test]
fn correct_password_authenticates_with_each_mechanism() {
    for (mechanism, tokens) in [(PLAIN, 1), (SCRAM_256, 2)] {
        let (response, count) = run_exchange(mechanism, "alice", "wonder");
        let SaslStep::Authenticated(_, authenticated) = response else {
            panic!("{mechanism:?}: {response:?}");
        };
        assert_eq!(
            (
                authenticated.principal.to_string().as_str(),
                authenticated.expires_at
            ),
            ("User:alice", None)
        );
        assert_eq!(count, tokens);
    }
}

#[test]
fn client_cannot_tell_whether_a_user_exists() {
    for (mechanism, client_message, tokens) in [
        (PLAIN, "Authentication failed: Invalid username or password", 1),
        (
            SCRAM_256,
            "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256",
            2,
        ),
    ] {
        let (wrong, wrong_count) = run_exchange(mechanism, "alice", "wander");
        let (unknown, unknown_count) = run_exchange(mechanism, "bob", "wonder");
        assert_eq!((wrong_count, unknown_count), (tokens, tokens));
        let (wrong, unknown) = (expect_refusal(wrong), expect_refusal(unknown));
        assert_eq!(
            (wrong.client_message.as_str(), unknown.client_message.as_str()),
            (client_message, client_message)
        );
        // The server's log does distinguish the two cases.
        assert_eq!(wrong.reason, "wrong password");
        assert!(
            unknown.reason.starts_with("there is no such user"),
            "{}",
            unknown.reason
        );
        assert_eq!(unknown.user.as_deref(), Some("bob"));
    }
}

#[test]
fn unknown_user_gets_the_same_salt_each_time() {
    let server = server();
    let challenge_for = |user: &str| {
        let response = send_token(
            server.start("SCRAM-SHA-256"),
            format!("n,,n={user},r=abc").as_bytes(),
        );
        let SaslStep::Challenge(text) = response else {
            panic!("{response:?}")
        };
        let text = String::from_utf8(text).unwrap();
        text.split_once(",s=").unwrap().1.to_owned()
    };
    assert_eq!(challenge_for("bob"), challenge_for("bob"));
    assert_ne!(challenge_for("bob"), challenge_for("carol"));
}

#[test]
fn credential_is_valid_only_for_its_own_mechanism() {
    let rejected = expect_refusal(run_exchange(SCRAM_512, "alice", "wonder").0);
    assert_eq!(rejected.reason, "there is no such user for SCRAM-SHA-512");
}

#[test]
fn authorization_id_must_match_the_user() {
    let client_message =
        "Authentication failed: Client requested an authorization id that is different from username";
    let server = server();
    let plain = send_token(server.start("PLAIN"), b"bob\0alice\0wonder");
    let scram = send_token(server.start("SCRAM-SHA-256"), b"n,a=bob,n=alice,r=abc");
    assert_eq!(
        (
            expect_refusal(plain).client_message,
            expect_refusal(scram).client_message
        ),
        (client_message.to_owned(), client_message.to_owned())
    );

    let own_name = send_token(server.start("PLAIN"), b"alice\0alice\0wonder");
    assert!(matches!(own_name, SaslStep::Authenticated(..)), "{own_name:?}");
}

#[test]
fn delegation_tokens_are_rejected_without_a_secret_key() {
    let mut exchange = server().start("SCRAM-SHA-256").unwrap();
    exchange.evaluate_response(b"n,,n=id,r=abc,tokenauth=true", NOW);
    let rejected = expect_refusal(exchange.evaluate_response(b"c=biws,r=abc,p=", NOW));
    assert_eq!(
        rejected.reason,
        "delegation tokens are disabled, because delegation.token.secret.key is not set"
    );
}

#[test]
fn malformed_messages_are_rejected() {
    let server = server();
    for token in [
        &b""[..],
        b"alice",
        b"\0alice",
        b"\0alice\0",
        b"\0\0wonder",
        b"\0alice\0wonder\0",
        b"\0\xff\0wonder",
    ] {
        let rejected = expect_refusal(send_token(server.start_reauthentication("PLAIN"), token));
        let client_message = "Authentication failed during re-authentication due to invalid credentials with SASL mechanism PLAIN";
        assert_eq!(rejected.client_message, client_message, "{token:?}");
    }
    assert!(server.start("OAUTHBEARER").is_none(), "it is not enabled");
    assert!(server.start("plain").is_none());

    let mut over = server.start("PLAIN").unwrap();
    over.evaluate_response(b"\0alice\0wonder", NOW);
    assert_eq!(
        expect_refusal(over.evaluate_response(b"\0alice\0wonder", NOW)).reason,
        "the SASL exchange has already ended"
    );
}

#[test]
fn secrets_are_not_shown() {
    let server = server();
    let sasl_client = new_client(SCRAM_256, "alice", "wonder");
    let (exchange, _) = sasl_client.start("localhost").now_or_never().unwrap().unwrap();
    let message = format!(
        "{server:?} {sasl_client:?} {exchange:?} {:?}",
        server.start("PLAIN")
    );
    assert!(!message.contains("wonder"), "{message}");
}
