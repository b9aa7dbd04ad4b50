//! Tests of the key exchange group that a handshake uses.

use std::sync::Arc;

use certificates::TestCa;
use config::{ClientAuth, TlsSettings};
use net::Stream;
use rustls::crypto::SupportedKxGroup;
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, HandshakeKind, NamedGroup, RootCertStore};
use tls::Tls;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;

use crate::node_auth::{TLS_VERSIONS, tls_settings};

fn client_offering(authority: &TestCa, groups: &[&'static dyn SupportedKxGroup]) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(authority.pem().as_bytes()).unwrap();
    roots.add(root).unwrap();
    let mut provider = tls::crypto_provider();
    provider.kx_groups = groups.to_vec();
    let config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    Arc::new(config)
}

/// Returns the group of a handshake, which must take no extra round trip.
async fn negotiated_group(client: Arc<ClientConfig>, server: &Tls) -> NamedGroup {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let outbound = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (inbound, _) = listener.accept().await.unwrap();
    let connecting = TlsConnector::from(client).connect("127.0.0.1".try_into().unwrap(), outbound);
    let (accepted, connected) = tokio::join!(Stream::accept(inbound, server), connecting);
    accepted.unwrap();
    let (_, session) = connected.unwrap().into_inner();
    assert_eq!(session.handshake_kind(), Some(HandshakeKind::Full));
    session.negotiated_key_exchange_group().unwrap().name()
}

#[tokio::test]
async fn listener_uses_the_first_group_of_the_client() {
    let authority = TestCa::new("authority");
    let offers: [&[&dyn SupportedKxGroup]; 4] = [
        &[X25519, SECP256R1, SECP384R1],
        &[SECP256R1, SECP384R1, X25519],
        &[SECP384R1, X25519],
        &[SECP384R1],
    ];
    for versions in TLS_VERSIONS {
        for client_auth in [ClientAuth::None, ClientAuth::Requested] {
            let settings = TlsSettings {
                client_auth,
                ..tls_settings(&authority, "node", versions)
            };
            let server = Tls::open(&settings).unwrap();
            for groups in offers {
                let client = client_offering(&authority, groups);
                assert_eq!(negotiated_group(client, &server).await, groups[0].name());
            }
        }
    }
}

#[tokio::test]
async fn nodes_use_x25519() {
    let authority = TestCa::new("authority");
    for versions in TLS_VERSIONS {
        let node = Tls::open(&tls_settings(&authority, "node", versions)).unwrap();
        assert_eq!(negotiated_group(node.client(), &node).await, NamedGroup::X25519);
    }
}
