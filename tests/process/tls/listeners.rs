//! TLS listeners alongside a plaintext one.
#![cfg(feature = "ci")]

use std::sync::Arc;

use harness::single_broker::{
    Broker, Connection, application_request, cli_request, if_served, waiting_fetch,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use tempfile::TempDir;
use wire::messages::describe_configs::DescribeConfigsResource;
use wire::messages::fetch::{FetchPartition, FetchTopic, ReplicaState};
use wire::messages::{ApiVersionsRequest, DescribeConfigsRequest, FetchRequest, MetadataRequest};
use wire::{ErrorCode, Records};

use crate::protocol::frames::{create_topic, frame, header, produce_request};
use crate::restarts::broker_process;

const PLAINTEXT_LISTENER: usize = 0;
/// Index of the TLS listener.
pub const TLS_LISTENER: usize = 1;
const SECRET: &str = "opens-the-store";

/// A test CA, with its certificate and the broker's key in files.
pub struct TestCa {
    dir: TempDir,
    issuer: certificates::TestCa,
}

impl TestCa {
    pub fn new() -> TestCa {
        let test_ca = TestCa {
            dir: tempfile::tempdir().unwrap(),
            issuer: certificates::TestCa::new("ca"),
        };
        std::fs::write(test_ca.path("ca"), test_ca.issuer.pem()).unwrap();
        std::fs::write(test_ca.path("broker"), test_ca.issue("broker")).unwrap();
        test_ca
    }

    fn path(&self, name: &str) -> std::path::PathBuf {
        self.dir.path().join(name)
    }

    /// A key and its certificate.
    fn issue(&self, name: &str) -> String {
        self.issuer.keystore(name, &["localhost"])
    }

    /// Returns a client configuration, with a client certificate if `name` is given.
    pub fn client(&self, name: Option<&str>) -> Arc<ClientConfig> {
        let mut roots = RootCertStore::empty();
        let root = CertificateDer::from_pem_slice(self.issuer.pem().as_bytes()).unwrap();
        roots.add(root).unwrap();
        let provider = Arc::new(tls::crypto_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots);
        let Some(name) = name else {
            return Arc::new(config.with_no_client_auth());
        };
        let pem = self.issue(name);
        let chain = CertificateDer::pem_slice_iter(pem.as_bytes()).map(Result::unwrap);
        let key = PrivateKeyDer::from_pem_slice(pem.as_bytes()).unwrap();
        Arc::new(config.with_client_auth_cert(chain.collect(), key).unwrap())
    }

    /// Returns settings for a plaintext listener and a TLS listener, which is the inter-broker one.
    fn settings(&self) -> Vec<String> {
        let mut overrides = vec![
            "listeners=PLAINTEXT://127.0.0.1:0,SAFE://127.0.0.1:0".to_owned(),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SAFE:SSL,CONTROLLER:PLAINTEXT".to_owned(),
            "inter.broker.listener.name=SAFE".to_owned(),
        ];
        for (store, file) in [("keystore", "broker"), ("truststore", "ca")] {
            overrides.push(format!("ssl.{store}.type=PEM"));
            overrides.push(format!("ssl.{store}.location={}", self.path(file).display()));
        }
        overrides
    }

    pub fn broker(&self, more: &[&str]) -> Broker {
        let overrides = self.settings();
        let overrides: Vec<&str> = overrides
            .iter()
            .map(String::as_str)
            .chain(more.iter().copied())
            .collect();
        Broker::start(&overrides)
    }
}

fn fetch_as(replica: i32) -> FetchRequest {
    FetchRequest {
        replica_state: ReplicaState {
            replica_id: replica,
            replica_epoch: -1,
        },
        max_bytes: 1 << 24,
        topics: vec![FetchTopic {
            partitions: vec![FetchPartition::default()],
            ..Default::default()
        }],
        ..Default::default()
    }
}

#[test]
fn metadata_returns_the_addresses_of_the_clients_listener() {
    let ca = TestCa::new();
    let broker = ca.broker(&[]);
    let advertised_port = |mut peer: Connection| peer.call(12, &MetadataRequest::default()).brokers[0].port;
    let mut safe = broker.connect_to(TLS_LISTENER).with_tls(&ca.client(None));
    assert_eq!(
        safe.call(0, &ApiVersionsRequest::default()).error_code,
        ErrorCode::NONE
    );
    assert_eq!(advertised_port(safe), i32::from(broker.ports[TLS_LISTENER]));
    assert_eq!(
        advertised_port(broker.connect_to(PLAINTEXT_LISTENER)),
        i32::from(broker.ports[PLAINTEXT_LISTENER])
    );
}

#[test]
fn records_produced_over_tls_are_fetched_byte_for_byte() {
    let ca = TestCa::new();
    let broker = ca.broker(&[]);
    let mut peer = broker.connect_to(TLS_LISTENER).with_tls(&ca.client(None));
    create_topic(&mut peer, "bytes");
    for size in [1, 16 * 1024, 900_000, 900_000] {
        let response = peer.call(9, &produce_request("bytes", &vec![b'x'; size]));
        assert_eq!(
            response.responses[0].partition_responses[0].error_code,
            ErrorCode::NONE
        );
    }
    let request = FetchRequest {
        max_bytes: i32::MAX,
        ..waiting_fetch("bytes", FetchRequest::default().max_wait_ms, 1 << 24)
    };
    let records = |mut peer: Connection| match peer
        .call(11, &request)
        .responses
        .remove(0)
        .partitions
        .remove(0)
        .records
    {
        Records::Bytes(bytes) => bytes,
        _ => panic!("no records"),
    };
    let stored = records(peer);
    assert!(stored.len() > 1_816_385);
    assert!(
        stored == records(broker.connect_to(PLAINTEXT_LISTENER)),
        "both listeners give the same"
    );
}

#[test]
fn client_without_a_certificate_is_rejected_when_one_is_required() {
    let ca = TestCa::new();
    let broker = ca.broker(&["listener.name.safe.ssl.client.auth=required"]);
    let safe = |name| broker.connect_to(TLS_LISTENER).with_tls(&ca.client(name));
    let request = ApiVersionsRequest::default();
    assert_eq!(safe(Some("alice")).call(0, &request).error_code, ErrorCode::NONE);
    let mut nobody = safe(None);
    nobody.send_request(0, &request);
    assert!(nobody.receive_all().is_empty());
}

#[test]
fn only_brokers_may_fetch_as_replicas() {
    let ca = TestCa::new();
    let broker = ca.broker(&[]);
    let refused = |mut peer: Connection| {
        let response = peer.call(17, &fetch_as(2));
        response.error_code == ErrorCode::CLUSTER_AUTHORIZATION_FAILED
    };
    let safe = |name| broker.connect_to(TLS_LISTENER).with_tls(&ca.client(name));
    assert!(refused(safe(Some("alice"))));
    assert!(refused(safe(None)));
    assert!(refused(broker.connect_to(PLAINTEXT_LISTENER)));
    assert!(!refused(safe(Some("broker"))));
}

#[test]
fn plaintext_client_on_a_tls_listener_sees_only_api_versions() {
    let ca = TestCa::new();
    let broker = ca.broker(&[]);
    let mut client = broker.connect_to(TLS_LISTENER);
    let response = client.call(3, &ApiVersionsRequest::default());
    let served: Vec<i16> = response.api_keys.iter().map(|api| api.api_key).collect();
    assert_eq!((response.error_code, served), (ErrorCode::NONE, vec![18]));
    // An unknown version first, then a retry with a supported one.
    let mut newer = broker.connect_to(TLS_LISTENER);
    newer.send(&frame(&header(18, 99, b"\0anything")));
    assert_eq!(newer.receive_frame()[4..6], [0, 35]);
    assert_eq!(newer.call(0, &ApiVersionsRequest::default()).api_keys.len(), 1);
    for other in [b"GET / HTTP/1.1\r\n\r\n".to_vec(), frame(&header(3, 1, &[0; 4]))] {
        let mut outsider = broker.connect_to(TLS_LISTENER);
        outsider.send(&other);
        assert!(outsider.is_closed());
    }
}

#[test]
fn tls_client_on_a_plaintext_listener_gets_an_alert() {
    let ca = TestCa::new();
    let broker = ca.broker(&[]);
    let mut client = broker.connect_to(PLAINTEXT_LISTENER);
    // The start of a TLS ClientHello record.
    client.send(&[22, 3, 1, 2, 0, 1, 0, 1, 252, 3, 3]);
    assert_eq!(client.receive_all(), [21, 3, 3, 0, 2, 2, 70]);
}

/// Regression: connections that sent nothing used up the connection limit.
#[test]
fn connections_without_a_handshake_do_not_lock_clients_out() {
    let ca = TestCa::new();
    let broker = ca.broker(&["listener.name.safe.max.connections=1"]);
    let _silent: Vec<Connection> = (0..20).map(|_| broker.connect_to(TLS_LISTENER)).collect();
    let mut client = broker.connect_to(TLS_LISTENER).with_tls(&ca.client(None));
    assert_eq!(
        client.call(0, &ApiVersionsRequest::default()).error_code,
        ErrorCode::NONE
    );
}

#[test]
fn cli_connects_over_tls_when_clients_exhaust_connections() {
    let ca = TestCa::new();
    let overrides = ca.settings();
    let overrides: Vec<&str> = overrides.iter().map(String::as_str).collect();
    let broker = Broker::start_with_shell("ulimit -n 160; exec \"$0\" \"$@\"", &overrides);
    let _held: Vec<Connection> = (0..250).map(|_| broker.connect_to(PLAINTEXT_LISTENER)).collect();
    let config = ca.client(None);
    let connect = || broker.connect_to(TLS_LISTENER).with_tls(&config);
    while if_served(connect(), &application_request()).is_some() {}
    while if_served(connect(), &cli_request()).is_none() {}
}

#[test]
fn secrets_are_neither_described_nor_logged() {
    let ca = TestCa::new();
    let password = format!("ssl.truststore.password={SECRET}");
    let key = ca.issue("inline");
    let inline = format!("listener.name.safe.ssl.keystore.key={key}");
    let broker = ca.broker(&[&password, "listener.name.other.ssl.key.password=opens-the-store"]);
    let mut peer = broker.connect();
    let resource = DescribeConfigsResource {
        resource_type: 4,
        resource_name: "1".into(),
        configuration_keys: None,
    };
    peer.send_request(
        4,
        &DescribeConfigsRequest {
            resources: vec![resource],
            include_synonyms: true,
            include_documentation: true,
        },
    );
    let response = peer.receive_frame();
    let response_text = String::from_utf8_lossy(&response);
    assert!(response_text.contains("ssl.truststore.password"));
    assert!(!response_text.contains(SECRET));
    broker.send_sigterm();
    let mut broker = broker;
    let (_, output_text) = broker.wait_for_exit();
    assert!(!output_text.contains(SECRET), "{output_text}");

    // A key without its certificate is invalid, and the error must not print the key.
    let overrides = [ca.settings(), vec![inline]].concat();
    let response_text = startup_failure(&ca, &overrides);
    assert!(response_text.contains("ssl.keystore"), "{response_text}");
    assert!(!response_text.contains("PRIVATE KEY"), "{response_text}");
}

#[test]
fn invalid_keystore_is_reported_before_anything_is_created() {
    let ca = TestCa::new();
    std::fs::write(ca.path("broker"), "no key").unwrap();
    let stderr_text = startup_failure(&ca, &ca.settings());
    assert_eq!(stderr_text.lines().count(), 1, "{stderr_text}");
    assert!(stderr_text.contains("ssl.keystore.location"), "{stderr_text}");
}

#[test]
fn replaced_certificate_serves_new_connections_and_keeps_existing_ones() {
    let ca = TestCa::new();
    let broker = ca.broker(&[]);
    let client = ca.client(None);
    let request = ApiVersionsRequest::default();
    let connected = || {
        let mut peer = broker.connect_to(TLS_LISTENER).with_tls(&client);
        assert_eq!(peer.call(0, &request).error_code, ErrorCode::NONE);
        peer
    };
    let mut first = connected();
    std::fs::write(ca.path("next"), ca.issue("broker")).unwrap();
    std::fs::rename(ca.path("next"), ca.path("broker")).unwrap();
    while connected().certificate() == first.certificate() {}
    assert_eq!(first.call(0, &request).error_code, ErrorCode::NONE);
}

/// Runs a broker that must fail to start and create nothing, and returns its stderr.
fn startup_failure(ca: &TestCa, overrides: &[String]) -> String {
    let stderr_text = broker_process::failure(&ca.path("data"), overrides);
    assert!(!ca.path("data").exists());
    stderr_text
}
