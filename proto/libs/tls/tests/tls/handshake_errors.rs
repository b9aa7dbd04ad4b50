//! Tests for the messages that an operator sees when a handshake fails.

use std::io;

use certificates::{TestCa, cert_params};
use config::{ClientAuth, TlsSettings, TlsVersion};
use rustls::ServerConnection;
use tls::{Tls, describe_error};

use crate::pki::{handshake, inline, open_endpoint, settings};

#[test]
fn untrusted_certificate_is_reported_on_both_sides() {
    let (shop, other) = (TestCa::new("shop"), TestCa::new("other"));
    let server = open_endpoint(&shop.issue(&cert_params("server", &["localhost"])), &shop.pem());
    let untrusted = open_endpoint(&other.issue(&cert_params("stranger", &[])), &shop.pem());

    let handshake_result = handshake(&untrusted, &server, "localhost");

    let reason = "the peer's certificate was not issued by a trusted CA (ssl.truststore.location)";
    assert_eq!(handshake_result.by_server, Err(reason.to_owned()));
    let reason = "the peer rejected the local certificate: it does not trust the issuing CA";
    assert_eq!(handshake_result.by_client, Err(reason.to_owned()));
}

#[test]
fn host_name_mismatch_lists_the_certificates_names() {
    let shop = TestCa::new("shop");
    let server = open_endpoint(
        &shop.issue(&cert_params("server", &["a.example", "10.0.0.1"])),
        &shop.pem(),
    );

    let handshake_result = handshake(&server, &server, "b.example");

    let reason = "the peer's certificate is for a.example, 10.0.0.1, not for the requested host b.example";
    assert_eq!(handshake_result.by_client, Err(reason.to_owned()));
}

#[test]
fn missing_client_certificate_is_reported_on_both_sides() {
    let shop = TestCa::new("shop");
    let server = shop.issue(&cert_params("server", &["localhost"]));
    let client = Tls::open(&TlsSettings {
        trust_store: inline(shop.pem()),
        ..settings()
    })
    .unwrap();

    let handshake_result = handshake(&client, &open_endpoint(&server, &shop.pem()), "localhost");
    assert_eq!(
        handshake_result.by_server,
        Err("the peer presented no certificate, but ssl.client.auth requires one".to_owned())
    );
    assert!(
        handshake_result
            .by_client
            .unwrap_err()
            .contains("requires a client certificate")
    );

    let requesting = Tls::open(&TlsSettings {
        key_store: inline(server.key_and_certificate()),
        trust_store: inline(shop.pem()),
        client_auth: ClientAuth::Requested,
        ..settings()
    });
    let handshake_result = handshake(&client, &requesting.unwrap(), "localhost");
    assert_eq!(handshake_result.by_server, Ok(tls::Peer::anonymous()));
}

#[test]
fn version_and_cipher_suite_mismatches_name_the_key() {
    let shop = TestCa::new("shop");
    let identity = shop.issue(&cert_params("server", &["localhost"]));
    let with_version = |versions: &[TlsVersion], suites: &[&str]| {
        Tls::open(&TlsSettings {
            key_store: inline(identity.key_and_certificate()),
            trust_store: inline(shop.pem()),
            versions: versions.to_vec(),
            cipher_suites: suites.iter().map(|suite| (*suite).to_owned()).collect(),
            ..settings()
        })
        .unwrap()
    };
    let old = with_version(&[TlsVersion::V1_2], &[]);
    let new = with_version(&[TlsVersion::V1_3], &[]);
    assert!(handshake(&old, &old, "localhost").is_connected());
    for handshake_result in [
        handshake(&old, &new, "localhost"),
        handshake(&new, &old, "localhost"),
    ] {
        assert!(
            handshake_result
                .by_client
                .unwrap_err()
                .contains("ssl.enabled.protocols")
        );
        assert!(
            handshake_result
                .by_server
                .unwrap_err()
                .contains("ssl.enabled.protocols")
        );
    }

    let one = with_version(
        &[TlsVersion::V1_3],
        &["TLS_AES_256_GCM_SHA384", "TLS_RSA_WITH_AES_128_CBC_SHA"],
    );
    let other = with_version(&[TlsVersion::V1_3], &["TLS_AES_128_GCM_SHA256"]);
    let handshake_result = handshake(&one, &other, "localhost");
    assert!(
        handshake_result
            .by_server
            .unwrap_err()
            .contains("ssl.cipher.suites")
    );
    assert!(
        handshake_result
            .by_client
            .unwrap_err()
            .contains("ssl.cipher.suites")
    );
}

#[test]
fn plaintext_peer_is_reported_as_plaintext() {
    let shop = TestCa::new("shop");
    let tls = open_endpoint(&shop.issue(&cert_params("server", &["localhost"])), &shop.pem());
    let plain = "the peer uses plaintext, not TLS; its security.protocol should be SSL";
    // A Kafka request and an HTTP request.
    for plaintext in [
        &b"\x00\x00\x00\x1a\x00\x12\x00\x04\x00\x00\x00\x01\x00\x04"[..],
        b"GET / HTTP/1.1\r\n\r\n",
    ] {
        let mut server = ServerConnection::new(tls.server().unwrap()).unwrap();
        server.read_tls(&mut &*plaintext).unwrap();
        let error = server.process_new_packets().unwrap_err();
        assert_eq!(
            describe_error(&io::Error::new(io::ErrorKind::InvalidData, error)),
            plain
        );
    }
    let closed = describe_error(&io::Error::new(io::ErrorKind::UnexpectedEof, "tls handshake eof"));
    assert!(closed.contains("may use plaintext"));
}
