//! Test helpers: settings, stores and in-memory handshakes. The tests in `tests/process/tls/files` share them.
#![allow(dead_code, reason = "each tier of tests uses its part")]

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use certificates::{IssuedCertificate, TestCa};
use config::{ClientAuth, Secret, Store, StoreType, TlsSettings, TlsVersion};
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SigningKey, SingleCertAndKey};
use rustls::{ClientConfig, ClientConnection, RootCertStore, ServerConnection};
use tempfile::TempDir;
use tls::{Peer, Tls, TlsError, describe_error};

/// Returns the default settings, except that client certificates are required.
pub fn settings() -> TlsSettings {
    TlsSettings {
        prefix: String::new(),
        key_store: None,
        key_password: None,
        trust_store: None,
        client_auth: ClientAuth::Required,
        versions: vec![TlsVersion::V1_2, TlsVersion::V1_3],
        cipher_suites: Vec::new(),
        verify_hostname: true,
        principal_mapping_rules: "DEFAULT".to_owned(),
        allow_dn_changes: false,
        allow_san_changes: false,
    }
}

pub fn inline(pem: impl Into<String>) -> Option<Store> {
    Some(Store::Inline(Secret::new(pem)))
}

pub fn file(path: &Path, store_type: StoreType, password: &str) -> Option<Store> {
    Some(Store::File {
        path: path.to_owned(),
        store_type,
        password: (!password.is_empty()).then(|| Secret::new(password)),
    })
}

/// Opens an endpoint with this identity and trust store.
pub fn open_endpoint(identity: &IssuedCertificate, trusted: &str) -> Arc<Tls> {
    Tls::open(&TlsSettings {
        key_store: inline(identity.key_and_certificate()),
        trust_store: inline(trusted),
        ..settings()
    })
    .unwrap()
}

pub fn open_error(settings: &TlsSettings) -> String {
    let error: TlsError = Tls::open(settings).unwrap_err();
    let line = error.to_string();
    assert!(!line.contains('\n'), "{line}");
    line
}

/// The result on each side of a handshake: the peer's identity, or the error.
#[derive(Debug)]
pub struct HandshakeResult {
    pub by_client: Result<Peer, String>,
    pub by_server: Result<Peer, String>,
}

impl HandshakeResult {
    pub fn is_connected(&self) -> bool {
        self.by_client.is_ok() && self.by_server.is_ok()
    }
}

/// Runs a handshake between two endpoints.
pub fn handshake(client: &Tls, server: &Tls, server_name: &str) -> HandshakeResult {
    let name = ServerName::try_from(server_name.to_owned()).unwrap();
    let mut out = ClientConnection::new(client.client(), name).unwrap();
    let mut back = ServerConnection::new(server.server().unwrap()).unwrap();
    let (mut client_error, mut server_error) = (None, None);
    loop {
        let mut client_bytes = Vec::new();
        while out.wants_write() {
            out.write_tls(&mut client_bytes).unwrap();
        }
        let mut server_bytes = Vec::new();
        feed(&client_bytes, |bytes| back.read_tls(bytes), &mut server_error);
        server_error = server_error.or(back.process_new_packets().err());
        while back.wants_write() {
            back.write_tls(&mut server_bytes).unwrap();
        }
        feed(&server_bytes, |bytes| out.read_tls(bytes), &mut client_error);
        client_error = client_error.or(out.process_new_packets().err());
        if client_bytes.is_empty() && server_bytes.is_empty() {
            break;
        }
    }
    let outcome = |error: Option<rustls::Error>, peer: Result<Peer, TlsError>| match error {
        Some(error) => Err(describe_error(&io::Error::new(io::ErrorKind::InvalidData, error))),
        None => peer.map_err(|error| error.to_string()),
    };
    HandshakeResult {
        by_client: outcome(client_error, client.peer(out.peer_certificates())),
        by_server: outcome(server_error, server.peer(back.peer_certificates())),
    }
}

fn feed(
    mut bytes: &[u8],
    mut read_tls: impl FnMut(&mut dyn io::Read) -> io::Result<usize>,
    error: &mut Option<rustls::Error>,
) {
    while !bytes.is_empty() && error.is_none() {
        read_tls(&mut bytes).unwrap();
    }
}

/// A temporary directory for files made by `openssl` and `keytool`.
pub struct WorkDir(TempDir);

impl WorkDir {
    pub fn new() -> WorkDir {
        WorkDir(tempfile::tempdir().unwrap())
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn write(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        std::fs::write(self.path(name), text).unwrap();
        self.path(name)
    }

    /// Runs an `openssl` or `keytool` command line, split at whitespace, in the directory. Returns its output.
    pub fn run(&self, command: &str) -> String {
        let mut words = command.split_whitespace();
        let mut tool = Command::new(words.next().unwrap());
        let done = tool.args(words).current_dir(self.0.path()).output().unwrap();
        let output = String::from_utf8_lossy(&done.stderr) + String::from_utf8_lossy(&done.stdout);
        assert!(done.status.success(), "{command}: {output}");
        output.into_owned()
    }
}

/// Returns a client configuration with session resumption enabled.
pub fn resuming_client(ca: &TestCa, presented: &IssuedCertificate) -> Arc<ClientConfig> {
    let chain = CertificateDer::pem_slice_iter(presented.certificate.as_bytes());
    let key = PrivateKeyDer::from_pem_slice(presented.key.as_bytes()).unwrap();
    let key = ring::sign::any_supported_type(&key).unwrap();
    client_presenting(ca, chain.map(Result::unwrap).collect(), key)
}

/// Returns a client configuration that presents any chain, without validating it.
pub fn client_presenting(
    ca: &TestCa,
    chain: Vec<CertificateDer<'static>>,
    key: Arc<dyn SigningKey>,
) -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    let root = CertificateDer::from_pem_slice(ca.pem().as_bytes()).unwrap();
    roots.add(root).unwrap();
    let config = ClientConfig::builder_with_provider(Arc::new(tls::crypto_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_client_cert_resolver(Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key))));
    Arc::new(config)
}

/// Runs a handshake, and returns `connected` or the server's error.
pub fn connect(client: &Arc<ClientConfig>, server: &Tls) -> String {
    let name = ServerName::try_from("localhost").unwrap();
    let mut client = ClientConnection::new(client.clone(), name).unwrap();
    let mut server = ServerConnection::new(server.server().unwrap()).unwrap();
    while client.is_handshaking() || server.is_handshaking() || server.wants_write() {
        let mut bytes = Vec::new();
        client.write_tls(&mut bytes).unwrap();
        server.read_tls(&mut bytes.as_slice()).unwrap();
        if let Err(error) = server.process_new_packets() {
            return describe_error(&io::Error::new(io::ErrorKind::InvalidData, error));
        }
        let mut bytes = Vec::new();
        server.write_tls(&mut bytes).unwrap();
        client.read_tls(&mut bytes.as_slice()).unwrap();
        client.process_new_packets().unwrap();
    }
    "connected".to_owned()
}

/// Returns the default settings with these stores.
pub fn stores(key: Option<Store>, trust: Option<Store>) -> TlsSettings {
    TlsSettings {
        key_store: key,
        trust_store: trust,
        ..settings()
    }
}

/// Returns true if an endpoint with these settings can connect to itself.
pub fn self_connects(settings: &TlsSettings) -> bool {
    let end: Arc<Tls> = Tls::open(settings).unwrap();
    let handshake_result = handshake(&end, &end, "localhost");
    assert!(handshake_result.is_connected(), "{handshake_result:?}");
    end.local_principal().is_some()
}
