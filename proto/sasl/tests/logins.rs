//! Both ends against each other, with passwords.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use host::WallMs;
use metadata::access::{ScramCredential, ScramCredentials, ScramMechanism};
use metadata::config::{SaslClientSettings, SaslCredentials, SaslMechanism, SaslServerSettings, Secret};
use sasl::{Answer, Credentials, Exchange, Fetch, Login, Refusal, Server};

const NOW: WallMs = WallMs(1_800_000_000_000);
const PLAIN: SaslMechanism = SaslMechanism::Plain;
const SCRAM_256: SaslMechanism = SaslMechanism::Scram(ScramMechanism::Sha256);
const SCRAM_512: SaslMechanism = SaslMechanism::Scram(ScramMechanism::Sha512);

struct Held(ScramCredentials);

impl Credentials for Held {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        self.0.get(user, mechanism).cloned()
    }
}

fn no_fetch() -> Fetch {
    Arc::new(|wanted| async move { Err(format!("{} is not there", wanted.url)) }.boxed())
}

/// Knows alice for PLAIN and SCRAM-SHA-256.
fn server() -> Arc<Server> {
    let settings = SaslServerSettings {
        prefix: String::new(),
        mechanisms: vec![PLAIN, SCRAM_256, SCRAM_512],
        plain_users: BTreeMap::from([("alice".to_owned(), Secret::new("wonder"))]),
        oauth: None,
        session_lifetimes: BTreeMap::new(),
        receive_bytes_max: 524_288,
        failure_delay: Duration::from_millis(100),
    };
    let mut held = ScramCredentials::default();
    let credential = sasl::credential("wonder", b"salt", 4096, ScramMechanism::Sha256);
    held.set("alice", ScramMechanism::Sha256, Some(credential));
    Server::open(&settings, Arc::new(Held(held)), &no_fetch()).unwrap()
}

fn login(mechanism: SaslMechanism, user: &str, password: &str) -> Arc<Login> {
    let with = SaslCredentials::Password {
        user: user.to_owned(),
        password: Secret::new(password),
    };
    Login::open(
        &SaslClientSettings {
            mechanism,
            credentials: with,
        },
        &no_fetch(),
    )
}

/// Has somebody log in; gives how it ended and after how many tokens.
fn played(mechanism: SaslMechanism, user: &str, password: &str) -> (Answer, usize) {
    let login = login(mechanism, user, password);
    let mut server = server().begin(login.mechanism()).unwrap();
    let (mut client, mut token) = login.begin().now_or_never().unwrap().unwrap();
    let mut count = 1;
    loop {
        match server.answer(&token, NOW) {
            Answer::GoOn(challenge) => token = client.answer(&challenge).unwrap().unwrap(),
            Answer::LoggedIn(last, him) => {
                assert_eq!(client.answer(&last), Ok(None));
                return (Answer::LoggedIn(Vec::new(), him), count);
            }
            refused @ Answer::Refused(_) => return (refused, count),
        }
        count += 1;
    }
}

fn refusal(answer: Answer) -> Refusal {
    match answer {
        Answer::Refused(refusal) => refusal,
        other => panic!("{other:?} is no refusal"),
    }
}

fn shown(begun: Option<Exchange>, token: &[u8]) -> Answer {
    begun.unwrap().answer(token, NOW)
}

#[test]
fn a_password_lets_in_by_each_mechanism() {
    for (mechanism, tokens) in [(PLAIN, 1), (SCRAM_256, 2)] {
        let (answer, count) = played(mechanism, "alice", "wonder");
        let Answer::LoggedIn(_, him) = answer else {
            panic!("{mechanism:?}: {answer:?}");
        };
        assert_eq!(
            (him.principal.to_string().as_str(), him.ends),
            ("User:alice", None)
        );
        assert_eq!(count, tokens);
    }
}

#[test]
fn nobody_is_told_whether_a_user_exists() {
    for (mechanism, told, tokens) in [
        (PLAIN, "Authentication failed: Invalid username or password", 1),
        (
            SCRAM_256,
            "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256",
            2,
        ),
    ] {
        let (wrong, wrong_count) = played(mechanism, "alice", "wander");
        let (unknown, unknown_count) = played(mechanism, "bob", "wonder");
        assert_eq!((wrong_count, unknown_count), (tokens, tokens));
        let (wrong, unknown) = (refusal(wrong), refusal(unknown));
        assert_eq!((wrong.told.as_str(), unknown.told.as_str()), (told, told));
        // The operator is told.
        assert_eq!(wrong.why, "wrong password");
        assert!(
            unknown.why.starts_with("there is no such user"),
            "{}",
            unknown.why
        );
        assert_eq!(unknown.user.as_deref(), Some("bob"));
    }
}

#[test]
fn an_unknown_user_is_asked_the_same_each_time() {
    let server = server();
    let asked = |user: &str| {
        let answer = shown(
            server.begin("SCRAM-SHA-256"),
            format!("n,,n={user},r=abc").as_bytes(),
        );
        let Answer::GoOn(text) = answer else {
            panic!("{answer:?}")
        };
        let text = String::from_utf8(text).unwrap();
        text.split_once(",s=").unwrap().1.to_owned()
    };
    assert_eq!(asked("bob"), asked("bob"));
    assert_ne!(asked("bob"), asked("carol"));
}

#[test]
fn a_credential_is_good_for_its_own_mechanism() {
    let refused = refusal(played(SCRAM_512, "alice", "wonder").0);
    assert_eq!(refused.why, "there is no such user for SCRAM-SHA-512");
}

#[test]
fn nobody_acts_as_somebody_else() {
    let told = "Authentication failed: Client requested an authorization id that is different from username";
    let server = server();
    let plain = shown(server.begin("PLAIN"), b"bob\0alice\0wonder");
    let scram = shown(server.begin("SCRAM-SHA-256"), b"n,a=bob,n=alice,r=abc");
    assert_eq!(
        (refusal(plain).told, refusal(scram).told),
        (told.to_owned(), told.to_owned())
    );

    let himself = shown(server.begin("PLAIN"), b"alice\0alice\0wonder");
    assert!(matches!(himself, Answer::LoggedIn(..)), "{himself:?}");
}

#[test]
fn delegation_tokens_are_refused_with_the_reason() {
    let refused = refusal(shown(
        server().begin("SCRAM-SHA-256"),
        b"n,,n=id,r=abc,tokenauth=true",
    ));
    assert_eq!(refused.why, "delegation tokens are not served");
}

#[test]
fn what_is_no_login_is_refused() {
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
        let refused = refusal(shown(server.begin_again("PLAIN"), token));
        let told = "Authentication failed during re-authentication due to invalid credentials with SASL mechanism PLAIN";
        assert_eq!(refused.told, told, "{token:?}");
    }
    assert!(server.begin("OAUTHBEARER").is_none(), "it is not enabled");
    assert!(server.begin("plain").is_none());

    let mut over = server.begin("PLAIN").unwrap();
    over.answer(b"\0alice\0wonder", NOW);
    assert_eq!(
        refusal(over.answer(b"\0alice\0wonder", NOW)).why,
        "the login was over"
    );
}

#[test]
fn secrets_are_not_shown() {
    let server = server();
    let login = login(SCRAM_256, "alice", "wonder");
    let (exchange, _) = login.begin().now_or_never().unwrap().unwrap();
    let shown = format!("{server:?} {login:?} {exchange:?} {:?}", server.begin("PLAIN"));
    assert!(!shown.contains("wonder"), "{shown}");
}
