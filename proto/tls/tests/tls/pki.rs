//! Authorities, certificates, settings, and two ends that meet in memory.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use metadata::config::{ClientAuth, Secret, Store, StoreType, TlsSettings, TlsVersion};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, SanType};
use rustls::pki_types::ServerName;
use rustls::{ClientConnection, ServerConnection};
use tempfile::TempDir;
use tls::{Peer, Tls, TlsError, reason};

/// Somebody who issues certificates.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

/// A certificate with its key, as PEM.
pub struct Issued {
    pub certificate: String,
    pub key: String,
}

impl Issued {
    pub fn both(&self) -> String {
        format!("{}{}", self.key, self.certificate)
    }
}

pub fn wanted(subject: &str, names: &[&str]) -> CertificateParams {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let (uris, hosts): (Vec<String>, Vec<String>) =
        names.into_iter().partition(|name| name.contains("millrace:"));
    let mut params = CertificateParams::new(hosts).unwrap();
    let uris = uris.into_iter().map(|uri| SanType::URI(uri.try_into().unwrap()));
    params.subject_alt_names.extend(uris);
    params.distinguished_name = rcgen::DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, subject);
    params
}

pub fn authority(name: &str) -> CertificateParams {
    let mut params = wanted(name, &[]);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

impl Authority {
    pub fn new(name: &str) -> Authority {
        Authority(CertifiedIssuer::self_signed(authority(name), KeyPair::generate().unwrap()).unwrap())
    }

    pub fn below(&self, name: &str) -> Authority {
        self.below_with(authority(name))
    }

    pub fn below_with(&self, params: CertificateParams) -> Authority {
        let key = KeyPair::generate().unwrap();
        Authority(CertifiedIssuer::signed_by(params, key, &self.0).unwrap())
    }

    /// What it signs with.
    pub fn own(&self) -> Issued {
        Issued {
            certificate: self.pem(),
            key: self.0.key().serialize_pem(),
        }
    }

    pub fn pem(&self) -> String {
        self.0.pem()
    }

    pub fn issue(&self, wanted: &CertificateParams) -> Issued {
        let key = KeyPair::generate().unwrap();
        Issued {
            certificate: wanted.signed_by(&key, &self.0).unwrap().pem(),
            key: key.serialize_pem(),
        }
    }
}

pub fn self_signed(wanted: &CertificateParams) -> Issued {
    let key = KeyPair::generate().unwrap();
    Issued {
        certificate: wanted.self_signed(&key).unwrap().pem(),
        key: key.serialize_pem(),
    }
}

/// Settings as they are where nothing is said, but that clients must show who they are.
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

/// One end with a key of its own and an authority that it trusts.
pub fn end(own: &Issued, trusted: &str) -> Arc<Tls> {
    Tls::open(&TlsSettings {
        key_store: inline(own.both()),
        trust_store: inline(trusted),
        ..settings()
    })
    .unwrap()
}

pub fn refusal(settings: &TlsSettings) -> String {
    let error: TlsError = Tls::open(settings).unwrap_err();
    let line = error.to_string();
    assert!(!line.contains('\n'), "{line}");
    line
}

/// What each end makes of the other: who it is, or why there is no connection.
#[derive(Debug)]
pub struct Met {
    pub by_client: Result<Peer, String>,
    pub by_server: Result<Peer, String>,
}

impl Met {
    pub fn is_connected(&self) -> bool {
        self.by_client.is_ok() && self.by_server.is_ok()
    }
}

/// Has two ends shake hands.
pub fn meet(client: &Tls, server: &Tls, dialled: &str) -> Met {
    let name = ServerName::try_from(dialled.to_owned()).unwrap();
    let mut out = ClientConnection::new(client.client(), name).unwrap();
    let mut back = ServerConnection::new(server.server().unwrap()).unwrap();
    let (mut client_error, mut server_error) = (None, None);
    loop {
        let mut moved = Vec::new();
        while out.wants_write() {
            out.write_tls(&mut moved).unwrap();
        }
        let mut answered = Vec::new();
        feed(&moved, |bytes| back.read_tls(bytes), &mut server_error);
        server_error = server_error.or(back.process_new_packets().err());
        while back.wants_write() {
            back.write_tls(&mut answered).unwrap();
        }
        feed(&answered, |bytes| out.read_tls(bytes), &mut client_error);
        client_error = client_error.or(out.process_new_packets().err());
        if moved.is_empty() && answered.is_empty() {
            break;
        }
    }
    let judged = |error: Option<rustls::Error>, peer: Result<Peer, TlsError>| match error {
        Some(error) => Err(reason(&io::Error::new(io::ErrorKind::InvalidData, error))),
        None => peer.map_err(|error| error.to_string()),
    };
    Met {
        by_client: judged(client_error, client.peer(out.peer_certificates())),
        by_server: judged(server_error, server.peer(back.peer_certificates())),
    }
}

fn feed(
    mut bytes: &[u8],
    mut read: impl FnMut(&mut dyn io::Read) -> io::Result<usize>,
    error: &mut Option<rustls::Error>,
) {
    while !bytes.is_empty() && error.is_none() {
        read(&mut bytes).unwrap();
    }
}

/// A folder with files that the usual tools made.
pub struct Desk(TempDir);

impl Desk {
    pub fn new() -> Desk {
        Desk(tempfile::tempdir().unwrap())
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn write(&self, name: &str, text: impl AsRef<[u8]>) -> PathBuf {
        std::fs::write(self.path(name), text).unwrap();
        self.path(name)
    }

    /// Runs `openssl` or `keytool` in the folder; the words are separated by blanks. Returns what it said.
    pub fn run(&self, command: &str) -> String {
        let mut words = command.split_whitespace();
        let mut tool = Command::new(words.next().unwrap());
        let done = tool.args(words).current_dir(self.0.path()).output().unwrap();
        let said = String::from_utf8_lossy(&done.stderr) + String::from_utf8_lossy(&done.stdout);
        assert!(done.status.success(), "{command}: {said}");
        said.into_owned()
    }
}
