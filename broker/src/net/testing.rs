//! Connections by TLS for tests.

use metadata::config::{ClientAuth, Secret, Store, TlsSettings, TlsVersion};
use net::Stream;
use tls::Tls;
use tokio::net::{TcpListener, TcpStream};

use super::sealed::Sealed;

/// Both ends of a connection.
pub async fn both_ends(version: TlsVersion) -> (Sealed, Sealed) {
    let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let certificate = made.cert.pem();
    let tls = Tls::open(&TlsSettings {
        prefix: String::new(),
        key_store: Some(Store::Inline(Secret::new(format!(
            "{}\n{certificate}",
            made.signing_key.serialize_pem()
        )))),
        key_password: None,
        trust_store: Some(Store::Inline(Secret::new(certificate))),
        client_auth: ClientAuth::None,
        versions: vec![version],
        cipher_suites: Vec::new(),
        verify_hostname: true,
        principal_mapping_rules: "DEFAULT".to_owned(),
        allow_dn_changes: false,
        allow_san_changes: false,
    });
    let tls = tls.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (server, _) = listener.accept().await.unwrap();
    let (server, client) = tokio::join!(
        Stream::accept(server, &tls),
        Stream::connect_tls(client, "localhost", &tls)
    );
    (sealed(server.unwrap().0), sealed(client.unwrap().0))
}

fn sealed(stream: Stream) -> Sealed {
    let (stream, tls) = stream.into_parts();
    Sealed::new(stream, tls.unwrap())
}
