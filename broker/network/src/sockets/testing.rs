//! TLS connections for tests.

use config::{ClientAuth, Secret, Store, TlsSettings, TlsVersion};
use net::Stream;
use tls::Tls;
use tokio::net::{TcpListener, TcpStream};

use super::tls_stream::TlsConnection;

/// Both ends of a connection.
pub async fn tls_pair(version: TlsVersion) -> (TlsConnection, TlsConnection) {
    let created = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let certificate = created.cert.pem();
    let tls = Tls::open(&TlsSettings {
        prefix: String::new(),
        key_store: Some(Store::Inline(Secret::new(format!(
            "{}\n{certificate}",
            created.signing_key.serialize_pem()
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
    (
        tls_connection(server.unwrap().0),
        tls_connection(client.unwrap().0),
    )
}

fn tls_connection(stream: Stream) -> TlsConnection {
    let (stream, tls) = stream.into_parts();
    TlsConnection::new(stream, tls.unwrap())
}
