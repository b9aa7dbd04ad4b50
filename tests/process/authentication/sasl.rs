//! SASL authentication of clients: BC-143, BC-144, BC-145.
#![cfg(feature = "ci")]

use std::time::{Duration, Instant};

use config::{SaslClientSettings, SaslCredentials, SaslMechanism, Secret};
use harness::single_broker::{Broker, Connection, application_request, cli_request, if_served};
use metadata::record::Record;
use metadata::security::ScramMechanism;
use wire::ErrorCode;
use wire::messages::metadata::MetadataRequestTopic;
use wire::messages::{
    ApiVersionsRequest, FetchRequest, MetadataRequest, SaslAuthenticateRequest, SaslAuthenticateResponse,
    SaslHandshakeRequest,
};

use crate::protocol::frames::{create_topic, frame, header, long_poll_fetch, produce_request};

const PLAINTEXT_LISTENER: usize = 0;
const SASL_LISTENER: usize = 1;
const SCRAM: SaslMechanism = SaslMechanism::Scram(ScramMechanism::Sha256);

/// Starts a broker with a plaintext listener, and a SASL listener for alice, bob and SCRAM users.
fn broker(more: &[&str]) -> Broker {
    let mut overrides = vec![
        "listeners=PLAINTEXT://127.0.0.1:0,LOGIN://127.0.0.1:0",
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
        "listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
         required user_alice=\"wonder\" user_bob=\"builder\";",
    ];
    overrides.extend(more);
    Broker::start(&overrides)
}

fn handshake(mechanism: &str) -> SaslHandshakeRequest {
    SaslHandshakeRequest {
        mechanism: mechanism.into(),
    }
}

fn plain_request(user: &str, password: &str) -> SaslAuthenticateRequest {
    SaslAuthenticateRequest {
        auth_bytes: format!("\0{user}\0{password}").into_bytes().into(),
    }
}

fn authenticate(peer: &mut Connection, user: &str, secret: &str) -> SaslAuthenticateResponse {
    assert_eq!(peer.call(1, &handshake("PLAIN")).error_code, ErrorCode::NONE);
    peer.call(2, &plain_request(user, secret))
}

/// Returns a connection authenticated as alice.
fn alice(broker: &Broker) -> Connection {
    let mut peer = broker.connect_to(SASL_LISTENER);
    let response = authenticate(&mut peer, "alice", "wonder");
    assert_eq!(response.error_code, ErrorCode::NONE, "{response:?}");
    peer
}

fn metadata_request(topic: &str) -> MetadataRequest {
    MetadataRequest {
        topics: Some(vec![MetadataRequestTopic {
            name: Some(topic.into()),
            ..Default::default()
        }]),
        ..Default::default()
    }
}

fn is_served(peer: &mut Connection) -> bool {
    let response = peer.try_call(12, &MetadataRequest::default());
    response.is_some_and(|response| response.cluster_id.is_some())
}

/// BC-145
#[test]
fn unauthenticated_client_is_served_only_api_versions() {
    let broker = broker(&[
        "connection.failed.authentication.delay.ms=0",
        "sasl.server.max.receive.size=300",
    ]);
    let connect = || broker.connect_to(SASL_LISTENER);

    let mut peer = connect();
    let refused = peer.call(12, &metadata_request("orders"));
    assert_eq!(refused.topics[0].error_code, ErrorCode::ILLEGAL_SASL_STATE);
    assert!(refused.brokers.is_empty() && refused.cluster_id.is_none());
    assert!(peer.is_closed(), "Metadata first");

    let mut peer = connect();
    let refused = peer.call(2, &plain_request("alice", "wonder"));
    assert_eq!(refused.error_code, ErrorCode::ILLEGAL_SASL_STATE);
    assert!(peer.is_closed(), "SaslAuthenticate first");

    let mut peer = connect();
    let versions = peer.call(
        3,
        &ApiVersionsRequest {
            client_software_name: "test".into(),
            client_software_version: "1".into(),
            ..Default::default()
        },
    );
    assert!(versions.api_keys.iter().any(|api| api.api_key == 36));
    assert_eq!(peer.call(1, &handshake("PLAIN")).error_code, ErrorCode::NONE);
    let refused = peer.call(0, &ApiVersionsRequest::default());
    assert_eq!(refused.error_code, ErrorCode::ILLEGAL_SASL_STATE);
    assert!(peer.is_closed(), "ApiVersions after the handshake");

    let mut peer = connect();
    peer.call(0, &ApiVersionsRequest::default());
    peer.send_request(0, &ApiVersionsRequest::default());
    assert!(peer.is_closed(), "ApiVersions twice");

    let mut peer = connect();
    let refused = peer.call(1, &handshake("GSSAPI"));
    assert_eq!(refused.error_code, ErrorCode::UNSUPPORTED_SASL_MECHANISM);
    assert_eq!(refused.mechanisms, ["PLAIN", "SCRAM-SHA-256"]);
    assert!(peer.is_closed(), "an unknown mechanism");

    for (what, bytes) in [
        ("Produce first", frame(&header(0, 9, &[0; 64]))),
        (
            "an unknown version of SaslHandshake",
            frame(&header(17, 9, &[0; 64])),
        ),
        ("a web browser", b"GET / HTTP/1.1\r\nHost: a\r\n\r\n".to_vec()),
        ("a token that is too long", 301_i32.to_be_bytes().to_vec()),
    ] {
        let mut peer = connect();
        peer.send(&bytes);
        assert!(peer.is_closed(), "{what}");
    }
    assert!(is_served(&mut alice(&broker)));
}

#[test]
fn failed_authentication_is_delayed_and_does_not_reveal_the_user() {
    let delay = Duration::from_millis(200);
    let broker = broker(&["connection.failed.authentication.delay.ms=200"]);
    let mut messages = Vec::new();
    for (user, secret) in [("alice", "wrong"), ("nobody", "wonder")] {
        let mut peer = broker.connect_to(SASL_LISTENER);
        let started = Instant::now();
        let response = authenticate(&mut peer, user, secret);
        assert!(delay <= started.elapsed());
        assert_eq!(response.error_code, ErrorCode::SASL_AUTHENTICATION_FAILED);
        assert!(peer.is_closed());
        messages.push(response.error_message.unwrap());
    }
    assert_eq!(messages[0], messages[1]);
}

/// aiokafka mistakes the error for a rejected token for success and keeps sending requests.
#[test]
fn rejected_token_is_logged_even_if_the_client_ignores_the_error() {
    let mut broker = broker(&[
        "listener.name.login.sasl.enabled.mechanisms=OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url=file:///dev/null",
        "sasl.oauthbearer.expected.audience=kafka",
        "sasl.oauthbearer.expected.issuer=https://issuer.example",
    ]);
    let mut peer = broker.connect_to(SASL_LISTENER);
    assert_eq!(
        peer.call(1, &handshake("OAUTHBEARER")).error_code,
        ErrorCode::NONE
    );
    let request = SaslAuthenticateRequest {
        auth_bytes: (&b"n,,\x01auth=Bearer a.b.c\x01\x01"[..]).into(),
    };
    let response = peer.call(2, &request);
    assert_eq!(
        (response.error_code, &response.auth_bytes[..]),
        (ErrorCode::NONE, &br#"{"status":"invalid_token"}"#[..])
    );
    let refused = peer.call(12, &metadata_request("orders"));
    assert_eq!(refused.topics[0].error_code, ErrorCode::ILLEGAL_SASL_STATE);
    assert!(peer.is_closed());

    broker.send_sigterm();
    let (_, output_text) = broker.wait_for_exit();
    assert!(
        output_text.contains("the JWKS") && output_text.contains("(OAUTHBEARER)"),
        "{output_text}"
    );
}

#[test]
fn broker_is_not_ready_until_it_has_keys_for_tokens() {
    let dir = tempfile::tempdir().unwrap();
    let keys = dir.path().join("keys.json");
    let broker = broker(&[
        "metrics.listener=127.0.0.1:0",
        "listener.name.login.sasl.enabled.mechanisms=OAUTHBEARER",
        &format!("sasl.oauthbearer.jwks.endpoint.url=file://{}", keys.display()),
        "sasl.oauthbearer.expected.audience=kafka",
        "sasl.oauthbearer.expected.issuer=https://issuer.example",
    ]);
    let readiness = || broker.http_get("/readyz");

    let (status, reason) = readiness();
    assert!(status == 503 && reason.contains("keys.json"), "{status} {reason}");

    let key = r#"{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}"#;
    std::fs::write(&keys, format!(r#"{{"keys":[{key}]}}"#)).unwrap();
    let started = Instant::now();
    while readiness().0 != 200 {
        assert!(started.elapsed() < Duration::from_secs(60), "{:?}", readiness());
    }
}

#[test]
fn non_sasl_listener_rejects_sasl_requests_and_stays_open() {
    let broker = broker(&[]);
    let mut peer = broker.connect_to(PLAINTEXT_LISTENER);
    assert_eq!(
        peer.call(1, &handshake("PLAIN")).error_code,
        ErrorCode::ILLEGAL_SASL_STATE
    );
    assert_eq!(
        peer.call(2, &plain_request("alice", "wonder")).error_code,
        ErrorCode::ILLEGAL_SASL_STATE
    );
    assert!(is_served(&mut peer));
}

#[test]
fn unauthenticated_connections_do_not_lock_clients_out() {
    let broker = broker(&["max.connections=1"]);
    let _silent: Vec<Connection> = (0..20).map(|_| broker.connect_to(SASL_LISTENER)).collect();
    assert!(is_served(&mut alice(&broker)));
}

/// The CLI asks for the private APIs before it authenticates.
#[test]
fn cli_connects_to_a_full_sasl_listener_without_being_a_super_user() {
    let broker = Broker::start(&[
        "listeners=SASL_PLAINTEXT://127.0.0.1:0",
        "inter.broker.listener.name=SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=PLAIN",
        "sasl.mechanism.inter.broker.protocol=PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule \
         required username=\"node\" password=\"x\" user_node=\"x\" user_alice=\"wonder\";",
        "max.connections=1",
    ]);
    let connect = |first: ApiVersionsRequest| {
        let mut peer = if_served(broker.connect_as("millrace"), &first).unwrap();
        authenticate(&mut peer, "alice", "wonder");
        peer
    };
    let mut held = connect(application_request());
    assert!(is_served(&mut held));

    assert!(!is_served(&mut connect(application_request())));
    assert!(is_served(&mut connect(cli_request())));
}

/// BC-143
#[test]
fn reauthentication_preserves_response_order() {
    let broker = broker(&["connections.max.reauth.ms=3600000"]);
    let mut peer = broker.connect_to(SASL_LISTENER);
    let first = authenticate(&mut peer, "alice", "wonder");
    assert_eq!(first.session_lifetime_ms, 3_600_000);
    create_topic(&mut peer, "orders");
    let waiting = long_poll_fetch("orders");

    peer.send_request(11, &waiting);
    peer.send_request(9, &produce_request("orders", b"one"));
    peer.send_request(1, &handshake("PLAIN"));
    peer.send_request(2, &plain_request("alice", "wonder"));
    peer.send_request(9, &produce_request("orders", b"two"));

    assert_eq!(peer.receive::<FetchRequest>(11).1.error_code, ErrorCode::NONE);
    let offset = |peer: &mut Connection| {
        let (_, response) = peer.receive::<wire::messages::ProduceRequest>(9);
        response.responses[0].partition_responses[0].base_offset
    };
    assert_eq!(offset(&mut peer), 0);
    assert_eq!(
        peer.receive::<SaslHandshakeRequest>(1).1.error_code,
        ErrorCode::NONE
    );
    let reauthenticated = peer.receive::<SaslAuthenticateRequest>(2).1;
    assert_eq!(
        (reauthenticated.error_code, reauthenticated.session_lifetime_ms),
        (ErrorCode::NONE, 3_600_000)
    );
    assert_eq!(offset(&mut peer), 1);

    assert!(is_served(&mut peer));
}

/// BC-143
#[test]
fn reauthentication_cannot_change_user_or_mechanism() {
    let broker = broker(&[
        "connections.max.reauth.ms=3600000",
        "connection.failed.authentication.delay.ms=0",
    ]);
    for (mechanism, user, secret) in [("PLAIN", "bob", "builder"), ("SCRAM-SHA-256", "alice", "wonder")] {
        let mut peer = alice(&broker);
        assert_eq!(peer.call(1, &handshake(mechanism)).error_code, ErrorCode::NONE);
        let refused = peer.call(2, &plain_request(user, secret));
        assert_eq!(
            refused.error_code,
            ErrorCode::SASL_AUTHENTICATION_FAILED,
            "{user}"
        );
        assert!(peer.is_closed());
    }
}

/// BC-144
#[test]
fn first_request_after_session_expiry_closes_the_connection() {
    let broker = broker(&["connections.max.reauth.ms=300", "metrics.listener=127.0.0.1:0"]);
    let mut idle = alice(&broker);
    let mut new = alice(&broker);
    // Old clients use handshake version 0 and send raw tokens.
    let mut old = broker.connect_to(SASL_LISTENER);
    assert_eq!(old.call(0, &handshake("PLAIN")).error_code, ErrorCode::NONE);
    old.send(&frame(b"\0alice\0wonder"));
    assert!(old.receive_frame().is_empty());

    for peer in [&mut new, &mut old] {
        while is_served(peer) {}
        assert!(peer.is_closed());
    }

    // The idle session has expired too, but its connection is still open and can re-authenticate.
    assert_eq!(
        authenticate(&mut idle, "alice", "wonder").error_code,
        ErrorCode::NONE
    );
    let (_, text) = broker.http_get("/metrics");
    let value = |name: &str| {
        let series = format!("kafka_server_socket_server_metrics_{name}_total{{listener=\"LOGIN\"}} ");
        text.lines().find_map(|line| line.strip_prefix(&series)).unwrap()
    };
    assert_eq!(value("expired_connections_killed"), "2");
    assert_eq!(value("successful_authentication"), "3");
    assert_eq!(value("successful_reauthentication"), "1");
    assert_eq!(value("failed_authentication"), "0");
}

/// Authenticates with SCRAM as a node does.
fn authenticate_scram(peer: &mut Connection, user: &str, secret: &str) -> ErrorCode {
    let fetch: sasl::FetchFn = std::sync::Arc::new(|_| panic!("a password needs nothing from elsewhere"));
    let sasl_client = sasl::SaslClient::open(
        &SaslClientSettings {
            mechanism: SCRAM,
            credentials: SaslCredentials::Password {
                user: user.into(),
                password: Secret::new(secret),
            },
        },
        &fetch,
    );
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let (mut exchange, mut token) = runtime.block_on(sasl_client.start("localhost")).unwrap();
    peer.call(1, &handshake(sasl_client.mechanism()));
    loop {
        let response = peer.call(
            2,
            &SaslAuthenticateRequest {
                auth_bytes: token.into(),
            },
        );
        if response.error_code.is_error() {
            return response.error_code;
        }
        match exchange.evaluate_challenge(&response.auth_bytes).unwrap() {
            Some(next) => token = next,
            None => return ErrorCode::NONE,
        }
    }
}

/// BC-144
#[test]
fn deleted_scram_user_cannot_authenticate() {
    let broker = broker(&["connection.failed.authentication.delay.ms=0"]);
    let set = |credential| {
        broker.controller().append(vec![Record::ScramCredentialSet {
            user: "carol".into(),
            mechanism: ScramMechanism::Sha256,
            credential,
        }]);
    };
    let credential = sasl::derive_credential("pw", b"salt", 4096, ScramMechanism::Sha256);
    let mut result = authenticate_scram(&mut broker.connect_to(SASL_LISTENER), "carol", "pw");
    assert_eq!(result, ErrorCode::SASL_AUTHENTICATION_FAILED);
    for (credential, expected) in [
        (Some(credential), ErrorCode::NONE),
        (None, ErrorCode::SASL_AUTHENTICATION_FAILED),
    ] {
        set(credential);
        // The broker applies the record shortly after it is committed.
        while result != expected {
            result = authenticate_scram(&mut broker.connect_to(SASL_LISTENER), "carol", "pw");
        }
    }
}
