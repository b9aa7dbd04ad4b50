//! Tests for reloading files that are replaced while a node runs.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::Arc;

use certificates::{IssuedCertificate, TestCa, cert_params};
use config::{StoreType, TlsSettings};
use tls::Tls;

use crate::pki::{WorkDir, connect, file, handshake, open_endpoint, resuming_client, settings};

fn file_settings(identity: &Path, trusted: &Path) -> TlsSettings {
    TlsSettings {
        key_store: file(identity, StoreType::Pem, ""),
        trust_store: file(trusted, StoreType::Pem, ""),
        ..settings()
    }
}

fn open(identity: &Path, trusted: &Path) -> Arc<Tls> {
    Tls::open(&file_settings(identity, trusted)).unwrap()
}

fn server(ca: &TestCa) -> IssuedCertificate {
    ca.issue(&cert_params("server", &["localhost"]))
}

#[test]
fn new_key_and_new_cas_are_reloaded_independently() {
    let (dir, old, new) = (WorkDir::new(), TestCa::new("old"), TestCa::new("new"));
    let identity = dir.write("own.pem", server(&old).key_and_certificate());
    let trusted = dir.write("trusted.pem", old.pem());
    let node = open(&identity, &trusted);
    let (old_client, new_client) = (
        open_endpoint(&server(&old), &old.pem()),
        open_endpoint(&server(&new), &new.pem()),
    );
    let connect_from = |client: &Tls| handshake(client, &node, "localhost");
    assert!(connect_from(&old_client).is_connected());
    let before = node.server().unwrap();

    node.refresh();
    assert!(
        Arc::ptr_eq(&before, &node.server().unwrap()),
        "nothing has changed"
    );

    dir.write("own.pem", server(&new).key_and_certificate());
    node.refresh();
    // The node presents the new certificate, but still trusts only the old CA.
    let handshake_result = connect_from(&new_client);
    assert!(
        handshake_result
            .by_server
            .unwrap_err()
            .contains("not issued by a trusted CA")
    );
    assert!(
        handshake_result
            .by_client
            .unwrap_err()
            .contains("does not trust the issuing CA")
    );

    dir.write("trusted.pem", new.pem());
    node.refresh();
    assert!(connect_from(&new_client).is_connected());
    assert!(!connect_from(&old_client).is_connected());
    assert_eq!(node.reload_error(), None);
}

/// Kubernetes updates a Secret this way: `own.pem` links to `..data/own.pem`, and the `..data` link is swapped.
#[test]
fn swapped_symlink_triggers_a_reload() {
    let (dir, shop) = (WorkDir::new(), TestCa::new("shop"));
    let certificates = [server(&shop), server(&shop)];
    for (version, issued) in ["..1", "..2"].into_iter().zip(&certificates) {
        fs::create_dir(dir.path(version)).unwrap();
        dir.write(&format!("{version}/own.pem"), issued.key_and_certificate());
        dir.write(&format!("{version}/ca.pem"), shop.pem());
    }
    symlink("..1", dir.path("..data")).unwrap();
    symlink("..data/own.pem", dir.path("own.pem")).unwrap();
    symlink("..data/ca.pem", dir.path("ca.pem")).unwrap();
    let node = open(&dir.path("own.pem"), &dir.path("ca.pem"));
    let before = node.server().unwrap();

    symlink("..2", dir.path("..new")).unwrap();
    fs::rename(dir.path("..new"), dir.path("..data")).unwrap();
    node.refresh();

    assert!(!Arc::ptr_eq(&before, &node.server().unwrap()));
    let client = open_endpoint(&server(&shop), &certificates[1].certificate);
    assert!(handshake(&client, &node, "localhost").is_connected());
}

#[test]
fn invalid_file_keeps_the_previous_store_until_it_is_fixed() {
    let (dir, shop) = (WorkDir::new(), TestCa::new("shop"));
    let (old, new) = (server(&shop), server(&shop));
    let identity = dir.write("own.pem", old.key_and_certificate());
    let trusted = dir.write("trusted.pem", shop.pem());
    let node = open(&identity, &trusted);
    let before = node.server().unwrap();
    let client = open_endpoint(&old, &shop.pem());
    let error_for = |text: &str| {
        dir.write("own.pem", text);
        node.refresh();
        assert!(Arc::ptr_eq(&before, &node.server().unwrap()));
        assert!(handshake(&client, &node, "localhost").is_connected());
        let errors = node.reload_error().unwrap();
        let store_key = format!("ssl.keystore.location={}: ", identity.display());
        errors
            .strip_prefix(&store_key)
            .unwrap_or_else(|| panic!("{errors}"))
            .to_owned()
    };

    // A partly written file, a missing key, and a mismatched key.
    assert_eq!(
        error_for(&new.key_and_certificate()[..400]),
        "the PEM block CERTIFICATE has no END line"
    );
    assert_eq!(error_for(&new.certificate), "the store contains no private key");
    let mixed = old.key.clone() + &new.certificate;
    assert_eq!(
        error_for(&mixed),
        "the private key does not match the certificate"
    );
    fs::remove_file(&identity).unwrap();
    node.refresh();
    assert!(node.reload_error().unwrap().contains("No such file"));

    dir.write("own.pem", old.key_and_certificate());
    node.refresh();
    assert_eq!(node.reload_error(), None);
    assert!(Arc::ptr_eq(&before, &node.server().unwrap()));

    dir.write("own.pem", new.key_and_certificate());
    node.refresh();
    assert_eq!(node.reload_error(), None);
    assert!(!Arc::ptr_eq(&before, &node.server().unwrap()));
}

#[test]
fn changed_subject_or_removed_san_is_reloaded_only_if_allowed() {
    let (dir, shop) = (WorkDir::new(), TestCa::new("shop"));
    let names = ["localhost", "a.example"];
    let first = shop.issue(&cert_params("server", &names)).key_and_certificate();
    let other_subject = shop.issue(&cert_params("other", &names)).key_and_certificate();
    let fewer_names = shop
        .issue(&cert_params("server", &["localhost"]))
        .key_and_certificate();
    let more_names = shop
        .issue(&cert_params("server", &["a.example", "b.example", "localhost"]))
        .key_and_certificate();
    let trusted = dir.write("trusted.pem", shop.pem());
    let identity = dir.path("own.pem");
    let replaced = |by: &str, allows: fn(&mut TlsSettings)| {
        dir.write("own.pem", &first);
        let mut settings = file_settings(&identity, &trusted);
        allows(&mut settings);
        let node = Tls::open(&settings).unwrap();
        dir.write("own.pem", by);
        node.refresh();
        node.reload_error()
    };
    let nothing = |_: &mut TlsSettings| {};

    let subject = replaced(&other_subject, nothing).unwrap();
    assert!(
        subject.ends_with("subject is CN=other, not CN=server; set ssl.allow.dn.changes=true to allow this")
    );
    assert_eq!(
        replaced(&other_subject, |settings| settings.allow_dn_changes = true),
        None
    );
    let names = replaced(&fewer_names, nothing).unwrap();
    assert!(names.ends_with("lacks DNS:a.example; set ssl.allow.san.changes=true to allow this"));
    assert_eq!(
        replaced(&fewer_names, |settings| settings.allow_san_changes = true),
        None
    );
    assert_eq!(replaced(&more_names, nothing), None);
}

#[test]
fn certificates_in_use_are_listed_with_key_and_expiry() {
    let (dir, root) = (WorkDir::new(), TestCa::new("root"));
    let middle = root.intermediate("middle");
    let mut params = cert_params("server", &["localhost"]);
    params.not_after = rcgen::date_time_ymd(3001, 2, 3);
    let identity = middle.issue(&params).key_and_certificate() + &middle.pem();
    let node = open(
        &dir.write("own.pem", identity),
        &dir.write("trusted.pem", root.pem()),
    );

    let listed = node.certificates();

    let presented: Vec<_> = listed
        .iter()
        .map(|one| (one.key.as_str(), one.subject.as_str()))
        .collect();
    let (identity, trusted) = ("ssl.keystore.location", "ssl.truststore.location");
    assert_eq!(
        presented,
        [
            (identity, "CN=server"),
            (identity, "CN=middle"),
            (trusted, "CN=root")
        ]
    );
    assert_eq!(listed[0].not_after, 32_538_067_200_000);
}

/// A client that is no longer trusted must not get back in by resuming a session, in either TLS version.
#[test]
fn session_resumption_does_not_bypass_a_changed_trust_store() {
    use config::TlsVersion;
    for version in [TlsVersion::V1_2, TlsVersion::V1_3] {
        let (dir, old, new) = (WorkDir::new(), TestCa::new("old"), TestCa::new("new"));
        let identity = dir.write("own.pem", server(&old).key_and_certificate());
        let trusted = dir.write("trusted.pem", old.pem());
        let mut settings = file_settings(&identity, &trusted);
        settings.versions = vec![version];
        let node = Tls::open(&settings).unwrap();
        let client = resuming_client(&old, &server(&old));
        assert_eq!(connect(&client, &node), "connected");

        dir.write("trusted.pem", new.pem());
        node.refresh();

        assert!(connect(&client, &node).contains("not issued by a trusted CA"));
    }
}

#[test]
fn key_store_may_be_a_mounted_secret_and_a_partial_update_is_ignored() {
    let (dir, shop) = (WorkDir::new(), TestCa::new("shop"));
    let (first, second) = (server(&shop), server(&shop));
    let (secret, trusted) = (dir.path(""), dir.write("ca.crt", shop.pem()));
    dir.write("tls.key", first.key.trim_end());
    let error = Tls::open(&file_settings(&secret, &trusted))
        .unwrap_err()
        .to_string();
    assert!(error.contains("tls.crt: No such file"), "{error}");
    dir.write("tls.crt", &first.certificate);
    let node = open(&secret, &trusted);
    let before = node.server().unwrap();

    dir.write("tls.key", &second.key);
    node.refresh();
    assert!(node.reload_error().is_some() && Arc::ptr_eq(&before, &node.server().unwrap()));
    dir.write("tls.crt", &second.certificate);
    node.refresh();
    assert!(node.reload_error().is_none() && !Arc::ptr_eq(&before, &node.server().unwrap()));
    assert!(handshake(&open_endpoint(&first, &shop.pem()), &node, "localhost").is_connected());
}
