//! Tests that certificate verification matches Java's.

use certificates::{IssuedCertificate, TestCa, ca_params, cert_params, self_signed};
use config::{ClientAuth, NodeId, Role, TlsSettings};
use metadata::principal::Principal;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, date_time_ymd};
use tls::Tls;

use crate::pki::{connect, handshake, inline, open_endpoint, resuming_client, settings};

#[test]
fn each_side_learns_the_peers_principal() {
    let shop = TestCa::new("shop");
    let broker = shop.issue(&cert_params(
        "broker-1",
        &["localhost", "::1", "millrace:broker:1"],
    ));
    let alice = shop.issue(&cert_params("alice", &[]));

    let handshake_result = handshake(
        &open_endpoint(&alice, &shop.pem()),
        &open_endpoint(&broker, &shop.pem()),
        "::1",
    );

    let broker = handshake_result.by_client.unwrap();
    assert_eq!(broker.principal, Principal::user("CN=broker-1"));
    assert_eq!(broker.node, Some((Role::Broker, NodeId(1))));
    let alice = handshake_result.by_server.unwrap();
    assert_eq!(alice.principal, Principal::user("CN=alice"));
    assert_eq!(alice.node, None);
}

#[test]
fn certificate_with_an_invalid_node_name_or_two_is_rejected() {
    let shop = TestCa::new("shop");
    let server = open_endpoint(&shop.issue(&cert_params("server", &["localhost"])), &shop.pem());
    let of = |names: &[&str]| {
        let client = open_endpoint(&shop.issue(&cert_params("node", names)), &shop.pem());
        handshake(&client, &server, "localhost")
            .by_server
            .map(|peer| peer.node)
    };

    assert_eq!(
        of(&["millrace:controller:101"]),
        Ok(Some((Role::Controller, NodeId(101))))
    );
    assert!(
        of(&["millrace:broker:-1"])
            .unwrap_err()
            .contains("has an invalid node name")
    );
    assert!(
        of(&["millrace:broker:"])
            .unwrap_err()
            .contains("has an invalid node name")
    );
    assert!(
        of(&["millrace:king:1"])
            .unwrap_err()
            .contains("has an invalid node name")
    );
    let two = of(&["millrace:broker:1", "millrace:broker:2"]);
    assert!(two.unwrap_err().contains("more than one node"));
}

/// `openssl req -x509` creates a CA certificate, and Java still accepts it as a leaf.
#[test]
fn a_certificate_in_the_trust_store_is_trusted_itself() {
    for params in [cert_params("me", &["localhost"]), {
        let mut params = ca_params("me");
        params.subject_alt_names = cert_params("me", &["localhost"]).subject_alt_names;
        params
    }] {
        let me = self_signed(&params);
        let end = open_endpoint(&me, &me.certificate);
        assert!(handshake(&end, &end, "localhost").is_connected());
    }
}

/// Otherwise any directly trusted client could issue a certificate for another name.
#[test]
fn trusted_leaf_certificate_cannot_issue_certificates() {
    let alice = TestCa::from_identity(self_signed(&cert_params("alice", &[])));
    let forged = alice.issue(&cert_params("admin", &["localhost"]));
    let shop = TestCa::new("shop");
    let server = shop.issue(&cert_params("server", &["localhost"]));
    let server = open_endpoint(&server, &alice.pem());

    let handshake_result = handshake(&open_endpoint(&forged, &shop.pem()), &server, "localhost");

    assert!(
        handshake_result
            .by_server
            .unwrap_err()
            .contains("not issued by a trusted CA")
    );
}

#[test]
fn chain_may_end_at_a_trusted_intermediate_ca() {
    let root = TestCa::new("root");
    let middle = root.intermediate("middle");
    let mut server = middle.issue(&cert_params("server", &["localhost"]));
    assert!(
        handshake(
            &open_endpoint(&server, &middle.pem()),
            &open_endpoint(&server, &middle.pem()),
            "localhost"
        )
        .is_connected()
    );

    // The chain also verifies up to the root if the intermediate CA is presented.
    server.certificate += &middle.pem();
    assert!(
        handshake(
            &open_endpoint(&server, &root.pem()),
            &open_endpoint(&server, &root.pem()),
            "localhost"
        )
        .is_connected()
    );
}

fn client(trusted: &str, verify_hostname: bool) -> std::sync::Arc<Tls> {
    Tls::open(&TlsSettings {
        trust_store: inline(trusted),
        verify_hostname,
        ..settings()
    })
    .unwrap()
}

fn server_without_client_auth(identity: &IssuedCertificate) -> std::sync::Arc<Tls> {
    Tls::open(&TlsSettings {
        key_store: inline(identity.key_and_certificate()),
        trust_store: inline(identity.certificate.clone()),
        client_auth: ClientAuth::None,
        ..settings()
    })
    .unwrap()
}

#[test]
fn host_name_must_match_unless_verification_is_disabled() {
    let shop = TestCa::new("shop");
    let server = server_without_client_auth(&shop.issue(&cert_params(
        "broker-1",
        &["a.example", "*.b.example", "10.0.0.1"],
    )));
    let is_accepted = |name: &str| handshake(&client(&shop.pem(), true), &server, name).is_connected();

    assert!(is_accepted("A.example") && is_accepted("x.b.example") && is_accepted("10.0.0.1"));
    assert!(!is_accepted("b.example") && !is_accepted("x.y.b.example") && !is_accepted("10.0.0.2"));
    // The common name is used only if there is no DNS alternative name.
    assert!(!is_accepted("broker-1"));

    assert!(handshake(&client(&shop.pem(), false), &server, "elsewhere.example").is_connected());
    let other = TestCa::new("other");
    assert!(!handshake(&client(&other.pem(), false), &server, "a.example").is_connected());
}

#[test]
fn common_name_replaces_a_missing_san_but_never_for_an_ip_address() {
    let shop = TestCa::new("shop");
    let of = |common: &str, server_name: &str| {
        let server = server_without_client_auth(&shop.issue(&cert_params(common, &[])));
        handshake(&client(&shop.pem(), true), &server, server_name).is_connected()
    };

    assert!(of("broker-1.example", "Broker-1.Example"));
    assert!(of("*.shop.example", "broker-1.shop.example"));
    assert!(!of("*.example", "shop"));
    assert!(!of("*.example", "example"));
    assert!(!of("*", "example"));
    assert!(!of("broker-1.example", "broker-2.example"));
    assert!(!of("10.0.0.1", "10.0.0.1"));
}

#[test]
fn expired_future_or_wrong_purpose_certificate_is_rejected() {
    let shop = TestCa::new("shop");
    let server = open_endpoint(&shop.issue(&cert_params("server", &["localhost"])), &shop.pem());
    // `Tls::open` rejects such a local certificate, so the test builds the client directly.
    let error_for = |params: &CertificateParams| {
        let presented = shop.issue(params);
        connect(&resuming_client(&shop, &presented), &server)
    };
    let mut past = cert_params("past", &[]);
    past.not_after = date_time_ymd(2001, 2, 3);
    let mut future = cert_params("future", &[]);
    future.not_before = date_time_ymd(3001, 2, 3);
    let mut servers_only = cert_params("a server", &[]);
    servers_only.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];

    assert_eq!(
        error_for(&past),
        "the peer's certificate expired at 2001-02-03 00:00 UTC"
    );
    assert_eq!(
        error_for(&future),
        "the peer's certificate is valid only from 3001-02-03 00:00 UTC"
    );
    assert!(error_for(&servers_only).contains("is not valid for client authentication"));
}

#[test]
fn mapping_rules_derive_the_principal_and_reject_unmatched_subjects() {
    let shop = TestCa::new("shop");
    let mut params = cert_params("Alice", &[]);
    params
        .distinguished_name
        .push(DnType::OrganizationalUnitName, "tills");
    let alice = open_endpoint(&shop.issue(&params), &shop.pem());
    let unmapped = open_endpoint(&shop.issue(&cert_params("Mallory", &[])), &shop.pem());
    let server = Tls::open(&TlsSettings {
        key_store: inline(
            shop.issue(&cert_params("server", &["localhost"]))
                .key_and_certificate(),
        ),
        trust_store: inline(shop.pem()),
        principal_mapping_rules: "RULE:^OU=(.*?),CN=(.*?)$/$2@$1/L".to_owned(),
        ..settings()
    })
    .unwrap();

    let known = handshake(&alice, &server, "localhost").by_server.unwrap();
    assert_eq!(known.principal, Principal::user("alice@tills"));
    let unknown = handshake(&unmapped, &server, "localhost").by_server.unwrap_err();
    assert!(
        unknown.starts_with("ssl.principal.mapping.rules: no rule matches the certificate of CN=Mallory")
    );
}
