//! Tests of the client against the server, with OAUTHBEARER.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use config::{
    JwtSettings, SaslClientSettings, SaslCredentials, SaslMechanism, SaslServerSettings, TokenEndpoint,
};
use futures::FutureExt as _;
use host::WallMs;
use metadata::security::{ScramCredential, ScramMechanism};
use rcgen::{KeyPair, PKCS_ED25519, SigningKey as _};
use ring::hmac;
use sasl::{CredentialProvider, FetchFn, FetchTarget, Refusal, SaslClient, SaslServer, SaslStep};
use serde_json::{Value, json};

/// In seconds.
const NOW: i64 = 1_800_000_000;
const INVALID_TOKEN: &str = r#"{"status":"invalid_token"}"#;

struct NoCredentials;

impl CredentialProvider for NoCredentials {
    fn scram(&self, _: &str, _: ScramMechanism) -> Option<ScramCredential> {
        None
    }
}

/// A fake issuer that serves signed tokens at `/token` and its keys at `/keys`.
struct Issuer(KeyPair);

impl Issuer {
    fn new() -> Arc<Issuer> {
        Arc::new(Issuer(KeyPair::generate_for(&PKCS_ED25519).unwrap()))
    }

    fn sign(&self, claims: &Value) -> String {
        self.sign_with_key_id("one", claims)
    }

    fn sign_with_key_id(&self, key_id: &str, claims: &Value) -> String {
        let message = signing_input(&json!({ "alg": "EdDSA", "kid": key_id }), claims);
        let signature = BASE64_URL_SAFE_NO_PAD.encode(self.0.sign(message.as_bytes()).unwrap());
        format!("{message}.{signature}")
    }

    fn fetch(self: &Arc<Self>, claims: Value) -> FetchFn {
        let issuer = Arc::clone(self);
        Arc::new(move |target: FetchTarget| {
            let x = BASE64_URL_SAFE_NO_PAD.encode(issuer.0.public_key_raw());
            let response = match target.url.as_str() {
                "https://issuer/token" => json!({ "access_token": issuer.sign(&claims) }),
                _ => json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "one", "x": x}]}),
            };
            async move { Ok(response.to_string().into()) }.boxed()
        })
    }
}

/// Returns the part of a token that is signed.
fn signing_input(header: &Value, claims: &Value) -> String {
    [header, claims]
        .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()))
        .join(".")
}

fn settings() -> JwtSettings {
    JwtSettings {
        jwks_url: "https://issuer/keys".to_owned(),
        tls: None,
        audiences: vec!["kafka".to_owned(), "streams".to_owned()],
        issuer: Some("https://issuer".to_owned()),
        scope_claim: "scp".to_owned(),
        scopes: vec!["read".to_owned()],
        subject_claim: "client".to_owned(),
        clock_skew: Duration::from_secs(30),
        refresh: Duration::from_secs(3_600),
        retry_backoff: (Duration::from_millis(100), Duration::from_secs(10)),
    }
}

/// Returns the claims of a valid token.
fn valid_claims() -> Value {
    json!({
        "iss": "https://issuer", "aud": ["other", "kafka"], "scp": "write read", "client": "orders", "sub": "4711",
        "iat": NOW - 10, "exp": NOW + 300,
    })
}

async fn server(tokens: JwtSettings, fetch: &FetchFn) -> Arc<SaslServer> {
    let settings = SaslServerSettings {
        kerberos: None,
        token_secret: None,
        prefix: String::new(),
        mechanisms: vec![SaslMechanism::OauthBearer],
        plain_users: BTreeMap::new(),
        oauth: Some(tokens),
        session_lifetimes: BTreeMap::new(),
        receive_bytes_max: 524_288,
        failure_delay: Duration::ZERO,
    };
    let server = SaslServer::open(&settings, Arc::new(NoCredentials), fetch).unwrap();
    // The runtime has one thread, so yielding lets the JWKS fetch complete.
    tokio::task::yield_now().await;
    server
}

fn message(token: &str) -> Vec<u8> {
    format!("n,,\x01auth=Bearer {token}\x01\x01").into_bytes()
}

/// Presents a token, and acknowledges the error challenge if it is rejected.
fn authenticate(server: &Arc<SaslServer>, token: &str) -> Result<sasl::AuthenticatedUser, Refusal> {
    let now = WallMs(NOW * 1_000);
    let mut exchange = server.start("OAUTHBEARER").unwrap();
    match exchange.evaluate_response(&message(token), now) {
        SaslStep::Authenticated(last, authenticated) => {
            assert!(last.is_empty());
            Ok(authenticated)
        }
        SaslStep::Challenge(reason) => {
            assert_eq!(reason, INVALID_TOKEN.as_bytes());
            let pending = exchange.pending_refusal().cloned();
            match exchange.evaluate_response(b"\x01", now) {
                SaslStep::Rejected(refusal) => {
                    assert_eq!(
                        (pending.as_ref(), exchange.pending_refusal()),
                        (Some(&refusal), None)
                    );
                    Err(refusal)
                }
                other => panic!("{other:?}"),
            }
        }
        SaslStep::Rejected(refusal) => panic!("rejected immediately: {refusal:?}"),
    }
}

/// Returns the settings of a client that gets its tokens from the issuer.
fn oauth_client_settings() -> SaslClientSettings {
    SaslClientSettings {
        mechanism: SaslMechanism::OauthBearer,
        credentials: SaslCredentials::Token(TokenEndpoint {
            encodes_credentials: false,
            url: "https://issuer/token".to_owned(),
            tls: None,
            client_credentials: None,
            scope: None,
            extensions: Vec::new(),
        }),
    }
}

#[tokio::test]
async fn valid_token_authenticates_until_it_expires() {
    let issuer = Issuer::new();
    let fetch = issuer.fetch(valid_claims());
    let server = server(settings(), &fetch).await;
    let (mut client, first) = SaslClient::open(&oauth_client_settings(), &fetch)
        .start("localhost")
        .await
        .unwrap();
    let response = server
        .start("OAUTHBEARER")
        .unwrap()
        .evaluate_response(&first, WallMs(NOW * 1_000));
    let SaslStep::Authenticated(last, authenticated) = response else {
        panic!("{response:?}")
    };
    assert_eq!(client.evaluate_challenge(&last), Ok(None));
    assert_eq!(authenticated.principal.to_string(), "User:orders");
    assert_eq!(authenticated.expires_at, Some(WallMs((NOW + 300) * 1_000)));
}

#[tokio::test]
async fn each_claim_is_validated() {
    let issuer = Issuer::new();
    let server = server(settings(), &issuer.fetch(valid_claims())).await;
    let with_claim = |name: &str, value: Value| {
        let mut claims = valid_claims();
        claims[name] = value;
        authenticate(&server, &issuer.sign(&claims)).map_err(|refusal| refusal.reason)
    };
    // The clocks may differ by 30 seconds.
    assert!(with_claim("exp", json!(NOW - 29)).is_ok());
    assert!(with_claim("nbf", json!(NOW + 30)).is_ok());
    assert!(with_claim("aud", json!("streams")).is_ok());
    assert!(with_claim("scp", json!(["read"])).is_ok());
    assert!(with_claim("exp", json!(f64::MAX)).is_ok());

    for (name, value, reason) in [
        ("exp", json!(NOW - 30), "the token expired 30 seconds ago"),
        ("exp", Value::Null, "the token has no expiry time (exp)"),
        ("exp", json!("soon"), "the token has no expiry time (exp)"),
        ("exp", json!(i64::MIN), "the token expired"),
        ("iat", Value::Null, "the token has no issue time (iat)"),
        ("nbf", json!(NOW + 31), "the token is not valid yet (nbf)"),
        (
            "iss",
            json!("https://other"),
            "the token's issuer is https://other, expected https://issuer",
        ),
        (
            "aud",
            json!("other"),
            "the token's audience matches none of kafka, streams",
        ),
        (
            "aud",
            Value::Null,
            "the token's audience matches none of kafka, streams",
        ),
        (
            "scp",
            json!("reader write"),
            "the token does not have the scope read",
        ),
        (
            "client",
            Value::Null,
            "the token's client claim is missing, empty or not a string",
        ),
        (
            "client",
            json!(""),
            "the token's client claim is missing, empty or not a string",
        ),
    ] {
        let rejected = with_claim(name, value.clone()).unwrap_err();
        assert!(rejected.starts_with(reason), "{name} {value}: {rejected}");
    }
}

#[tokio::test]
async fn claims_that_are_not_configured_are_not_checked() {
    let any = JwtSettings {
        audiences: Vec::new(),
        issuer: None,
        scopes: Vec::new(),
        subject_claim: "sub".to_owned(),
        ..settings()
    };
    let issuer = Issuer::new();
    let server = server(any, &issuer.fetch(valid_claims())).await;
    let bare = json!({"sub": "me", "iat": NOW, "exp": NOW + 1});
    assert_eq!(
        authenticate(&server, &issuer.sign(&bare)).unwrap().principal.name,
        "me"
    );
}

#[tokio::test]
async fn only_the_issuers_signature_is_accepted() {
    let issuer = Issuer::new();
    let server = server(settings(), &issuer.fetch(valid_claims())).await;
    let part = |json: Value| BASE64_URL_SAFE_NO_PAD.encode(json.to_string());
    let unsigned = format!("{}.{}.", part(json!({"alg": "none"})), part(valid_claims()));
    let secret = hmac::Key::new(hmac::HMAC_SHA256, b"public key of the issuer");
    let message = signing_input(&json!({ "alg": "HS256" }), &valid_claims());
    let shared = format!(
        "{message}.{}",
        BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&secret, message.as_bytes()))
    );
    let unknown = issuer.sign_with_key_id("two", &valid_claims());
    for (token, reason) in [
        (
            unsigned.as_str(),
            "the token is not a JWT signed with a supported algorithm",
        ),
        ("opaque", "the token is not a JWT"),
        ("..", "the token is not a JWT"),
        (
            shared.as_str(),
            "the token is signed with a shared secret (HS256)",
        ),
        (unknown.as_str(), "the JWKS has no key two for EdDSA"),
        (
            Issuer::new().sign(&valid_claims()).as_str(),
            "the token's signature is invalid",
        ),
    ] {
        let rejected = authenticate(&server, token).unwrap_err();
        assert!(
            rejected.reason.starts_with(reason),
            "{token}: {}",
            rejected.reason
        );
        assert_eq!(
            (rejected.client_message.as_str(), rejected.user),
            (INVALID_TOKEN, None)
        );
    }
}

#[tokio::test]
async fn client_gets_the_error_challenge_before_the_rejection() {
    let issuer = Issuer::new();
    let mut late = valid_claims();
    late["exp"] = json!(NOW - 60);
    let fetch = issuer.fetch(late);
    let server = server(settings(), &fetch).await;
    let (mut client, first) = SaslClient::open(&oauth_client_settings(), &fetch)
        .start("localhost")
        .await
        .unwrap();
    let mut exchange = server.start("OAUTHBEARER").unwrap();
    let SaslStep::Challenge(reason) = exchange.evaluate_response(&first, WallMs(NOW * 1_000)) else {
        panic!("it was taken")
    };
    let acknowledged = client.evaluate_challenge(&reason).unwrap().unwrap();
    let SaslStep::Rejected(refusal) = exchange.evaluate_response(&acknowledged, WallMs(NOW * 1_000)) else {
        panic!("it was taken")
    };
    assert_eq!(refusal.reason, "the token expired 60 seconds ago");
    assert_eq!(refusal.user.as_deref(), Some("orders"));
}

#[tokio::test]
async fn authorization_id_must_match_the_tokens_principal() {
    let issuer = Issuer::new();
    let server = server(settings(), &issuer.fetch(valid_claims())).await;
    let message = format!(
        "n,a=admin,\x01auth=Bearer {}\x01\x01",
        issuer.sign(&valid_claims())
    );
    let response = server
        .start("OAUTHBEARER")
        .unwrap()
        .evaluate_response(message.as_bytes(), WallMs(NOW * 1_000));
    let SaslStep::Rejected(refusal) = response else {
        panic!("{response:?}")
    };
    let client_message = "Authentication failed: Client requested an authorization id (admin) that is different from the \
                token's principal name (orders)";
    assert_eq!(refusal.client_message, client_message);
}

#[tokio::test]
async fn rejection_reason_explains_a_missing_jwks() {
    let fetch: FetchFn = Arc::new(|_| async { Err("nobody is there".to_owned()) }.boxed());
    let server = server(settings(), &fetch).await;
    let rejected = authenticate(&server, &Issuer::new().sign(&valid_claims())).unwrap_err();
    assert_eq!(
        rejected.reason,
        "cannot fetch the JWKS for token validation: nobody is there"
    );
}
