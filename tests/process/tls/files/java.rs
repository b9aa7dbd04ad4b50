//! Tests for certificates that Java, and therefore Kafka, accepts: version 1, as created by the signing command in
//! Kafka's older documentation, and CA:TRUE, as many in-house tools create.
#![cfg(feature = "ci")]

use std::sync::Arc;

use certificates::{IssuedCertificate, TestCa, ca_params, cert_params};
use config::{TlsSettings, TlsVersion};
use harness::needs;
use rcgen::{
    BasicConstraints, CertificateParams, CustomExtension, ExtendedKeyUsagePurpose, GeneralSubtree, IsCa,
    KeyUsagePurpose, NameConstraints, date_time_ymd,
};
use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{Signer, SigningKey};
use rustls::{SignatureAlgorithm, SignatureScheme};
use tls::Tls;

use super::pki::{
    WorkDir, client_presenting, connect, handshake, inline, open_endpoint, resuming_client, settings,
};

const RSA: &str = "rsa:2048";
const EC: &str = "ec -pkeyopt ec_paramgen_curve:P-256";

/// Issues a version 1 certificate, without extensions, for a new key.
fn version_1(by: &IssuedCertificate, common_name: &str, key: &str) -> IssuedCertificate {
    signed_with("sha256", by, common_name, key)
}

fn signed_with(digest: &str, by: &IssuedCertificate, common_name: &str, key: &str) -> IssuedCertificate {
    let dir = WorkDir::new();
    dir.write("ca-cert", &by.certificate);
    dir.write("ca-key", &by.key);
    dir.run(&format!(
        "openssl req -new -newkey {key} -nodes -keyout key -out cert-file -subj /CN={common_name}"
    ));
    let args =
        format!("-{digest} -CA ca-cert -CAkey ca-key -in cert-file -out cert-signed -days 9 -set_serial 7");
    if dir.run("openssl req -help").contains("-x509v1") {
        // Newer OpenSSL versions add extensions by default.
        dir.write("none", "[req]\ndistinguished_name=none\n[none]\n");
        dir.run(&format!("openssl req -x509v1 -config none {args}"));
    } else {
        dir.run(&format!("openssl x509 -req {args}"));
    }
    assert!(
        dir.run("openssl x509 -in cert-signed -noout -text")
            .contains("Version: 1 ")
    );
    IssuedCertificate {
        certificate: std::fs::read_to_string(dir.path("cert-signed")).unwrap(),
        key: std::fs::read_to_string(dir.path("key")).unwrap(),
    }
}

/// Returns the parameters of a CA certificate that is also used as a leaf.
fn ca_params_for(names: &[&str]) -> CertificateParams {
    let mut params = cert_params("somebody", names);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

fn open_with_version(version: TlsVersion, identity: &IssuedCertificate, trusted: &str) -> Arc<Tls> {
    Tls::open(&TlsSettings {
        key_store: inline(identity.key_and_certificate()),
        trust_store: inline(trusted),
        versions: vec![version],
        ..settings()
    })
    .unwrap()
}

#[test]
fn certificates_that_kafka_accepts_work_on_both_sides_in_each_tls_version() {
    needs!(Openssl);
    let (dir, shop) = (WorkDir::new(), TestCa::new("shop"));
    // The command from Kafka's documentation.
    dir.run("openssl req -new -x509 -nodes -keyout ca-key -out ca-cert -days 9 -subj /CN=ca");
    let read_file = |name: &str| std::fs::read_to_string(dir.path(name)).unwrap();
    let documented = IssuedCertificate {
        certificate: read_file("ca-cert"),
        key: read_file("ca-key"),
    };
    let mut for_any_usage = cert_params("somebody", &["localhost"]);
    for_any_usage.extended_key_usages = vec![ExtendedKeyUsagePurpose::Any];
    for (identity, trusted) in [
        (version_1(&documented, "localhost", RSA), documented.certificate),
        (version_1(&shop.identity(), "localhost", EC), shop.pem()),
        (shop.issue(&ca_params_for(&["localhost"])), shop.pem()),
        (shop.issue(&for_any_usage), shop.pem()),
    ] {
        for version in [TlsVersion::V1_2, TlsVersion::V1_3] {
            let end = open_with_version(version, &identity, &trusted);
            let handshake_result = handshake(&end, &end, "localhost");
            assert!(handshake_result.is_connected(), "{handshake_result:?}");
        }
        // It also works as the only certificate in the trust store.
        let end = open_endpoint(&identity, &identity.certificate);
        assert!(handshake(&end, &end, "localhost").is_connected());
    }
}

/// A signing key of a client from before TLS 1.3 that supports only PKCS #1 RSA signatures.
#[derive(Debug)]
struct OldSignatures(Arc<dyn SigningKey>);

impl SigningKey for OldSignatures {
    fn choose_scheme(&self, _offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        self.0.choose_scheme(&[SignatureScheme::RSA_PKCS1_SHA256])
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        self.0.algorithm()
    }
}

fn der(pem: &str) -> CertificateDer<'static> {
    CertificateDer::from_pem_slice(pem.as_bytes()).unwrap()
}

fn signing(issued: &IssuedCertificate) -> Arc<dyn SigningKey> {
    let key = PrivateKeyDer::from_pem_slice(issued.key.as_bytes()).unwrap();
    ring::sign::any_supported_type(&key).unwrap()
}

#[test]
fn legacy_rsa_signature_is_accepted_only_from_the_key_owner() {
    needs!(Openssl);
    let shop = TestCa::new("shop");
    let server = shop.issue(&cert_params("server", &["localhost"]));
    let server = open_with_version(TlsVersion::V1_2, &server, &shop.pem());
    let (identity, other) = (
        version_1(&shop.identity(), "alice", RSA),
        version_1(&shop.identity(), "mallory", RSA),
    );
    let with_key_of = |owner: &IssuedCertificate| {
        let key = Arc::new(OldSignatures(signing(owner)));
        connect(
            &client_presenting(&shop, vec![der(&identity.certificate)], key),
            &server,
        )
    };

    assert_eq!(with_key_of(&identity), "connected");
    assert!(with_key_of(&other).contains("has an invalid signature"));
}

#[test]
fn common_name_is_the_host_when_there_is_no_san() {
    needs!(Openssl);
    let shop = TestCa::new("shop");
    let identity = version_1(&shop.identity(), "broker-1.example", EC);
    let server = open_endpoint(&identity, &shop.pem());
    let unchecked = Tls::open(&TlsSettings {
        key_store: inline(identity.key_and_certificate()),
        trust_store: inline(shop.pem()),
        verify_hostname: false,
        ..settings()
    });

    assert!(handshake(&server, &server, "broker-1.example").is_connected());
    assert!(handshake(&unchecked.unwrap(), &server, "elsewhere").is_connected());
    let reason = handshake(&server, &server, "elsewhere").by_client.unwrap_err();
    assert!(
        reason.contains("is for no host (it has no subjectAltName), not for the requested host elsewhere"),
        "{reason}"
    );
}

/// Connects a client that presents this certificate to a server that trusts `shop`.
fn connect_with(shop: &TestCa, presented: &IssuedCertificate) -> String {
    let server = shop.issue(&cert_params("server", &["localhost"]));
    connect(
        &resuming_client(shop, presented),
        &open_endpoint(&server, &shop.pem()),
    )
}

#[test]
fn untrusted_or_non_ca_issuers_are_rejected() {
    needs!(Openssl);
    let (shop, other) = (TestCa::new("shop"), TestCa::new("shop"));
    let untrusted = "not issued by a trusted CA";
    assert!(connect_with(&shop, &version_1(&other.identity(), "alice", EC)).contains(untrusted));
    assert!(connect_with(&shop, &other.issue(&ca_params_for(&[]))).contains(untrusted));
    let weak = signed_with("sha1", &shop.identity(), "alice", EC);
    assert!(connect_with(&shop, &weak).contains("is signed with an unsupported algorithm, such as SHA-1"));

    // A leaf certificate of any version is not a CA.
    for alice in [
        version_1(&shop.identity(), "alice", EC),
        shop.issue(&cert_params("alice", &[])),
    ] {
        let mut forged = version_1(&alice, "admin", EC);
        forged.certificate += &alice.certificate;
        assert!(connect_with(&shop, &forged).contains(untrusted));
        // Being in the trust store does not make it one.
        let server = open_endpoint(
            &shop.issue(&cert_params("server", &["localhost"])),
            &alice.certificate,
        );
        assert!(connect(&resuming_client(&shop, &forged), &server).contains(untrusted));
    }
}

/// As `openssl x509 -req -signkey` makes them.
#[test]
fn ca_certificate_may_be_version_1() {
    needs!(Openssl);
    let shop = TestCa::new("shop");
    let old = version_1(&shop.identity(), "shop", EC);
    let alice = version_1(&old, "alice", EC);
    let server = shop.issue(&cert_params("server", &["localhost"]));

    let server = open_endpoint(&server, &old.certificate);

    assert_eq!(connect(&resuming_client(&shop, &alice), &server), "connected");
}

#[test]
fn intermediate_cas_are_held_to_their_constraints() {
    needs!(Openssl);
    let shop = TestCa::new("shop");
    let below = |limits: fn(&mut CertificateParams)| {
        let mut params = ca_params("middle");
        limits(&mut params);
        let middle = shop.issue(&params);
        let mut alice = version_1(&middle, "alice", EC);
        alice.certificate += &middle.certificate;
        connect_with(&shop, &alice)
    };

    assert_eq!(below(|_| ()), "connected");
    assert_eq!(
        below(|middle| middle.is_ca = IsCa::Ca(BasicConstraints::Constrained(0))),
        "connected"
    );
    let untrusted = "not issued by a trusted CA";
    assert!(below(|middle| middle.key_usages = vec![KeyUsagePurpose::DigitalSignature]).contains(untrusted));
    assert!(below(|middle| middle.not_after = date_time_ymd(2001, 2, 3)).contains("expired at 2001-02-03"));
    let names = |middle: &mut CertificateParams| {
        middle.name_constraints = Some(NameConstraints {
            permitted_subtrees: vec![GeneralSubtree::DnsName("shop.example".to_owned())],
            excluded_subtrees: Vec::new(),
        });
    };
    assert!(below(names).contains(untrusted));

    // A CA below another CA whose path length is 0.
    let mut params = ca_params("upper");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    let upper = shop.intermediate_with(params);
    let lower = upper.intermediate("lower");
    let mut alice = version_1(&lower.identity(), "alice", EC);
    alice.certificate += &(lower.pem() + &upper.pem());
    assert!(connect_with(&shop, &alice).contains(untrusted));
}

#[test]
fn ca_certificate_used_as_a_leaf_gets_all_other_checks() {
    let shop = TestCa::new("shop");
    let with = |change: fn(&mut CertificateParams)| {
        let mut params = ca_params_for(&[]);
        change(&mut params);
        connect_with(&shop, &shop.issue(&params))
    };

    assert_eq!(with(|_| ()), "connected");
    assert!(
        with(|ca_template| ca_template.not_after = date_time_ymd(2001, 2, 3))
            .contains("expired at 2001-02-03")
    );
    assert!(
        with(|ca_template| ca_template.not_before = date_time_ymd(3001, 2, 3))
            .contains("valid only from 3001-02-03")
    );
    let signs_certificates = with(|ca_template| ca_template.key_usages = vec![KeyUsagePurpose::KeyCertSign]);
    assert!(signs_certificates.contains("is for signing other certificates only"));
    let serves =
        with(|ca_template| ca_template.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth]);
    assert!(serves.contains("is not valid for client authentication"));
    let unknown = with(|ca_template| {
        let mut extension = CustomExtension::from_oid_content(&[1, 2, 3, 4], vec![5, 0]);
        extension.set_criticality(true);
        ca_template.custom_extensions = vec![extension];
    });
    assert!(unknown.contains("has an unsupported critical extension"));
}

#[test]
fn any_change_to_the_signed_data_or_signature_is_rejected() {
    needs!(Openssl);
    let shop = TestCa::new("shop");
    let server = open_endpoint(&shop.issue(&cert_params("server", &["localhost"])), &shop.pem());
    for identity in [
        version_1(&shop.identity(), "alice", EC),
        shop.issue(&ca_params_for(&[])),
    ] {
        let (good, key) = (der(&identity.certificate), signing(&identity));
        let present = |bytes: Vec<u8>| {
            connect(
                &client_presenting(&shop, vec![bytes.into()], key.clone()),
                &server,
            )
        };
        assert_eq!(present(good.to_vec()), "connected");
        // The bytes between the two ranges only name the signature algorithm.
        let (signed, signature) = (0..good.len() - 90, good.len() - 60..good.len());
        for at in signed.chain(signature).step_by(11) {
            let mut bytes = good.to_vec();
            bytes[at] ^= 1;
            assert_ne!(present(bytes), "connected", "byte {at}");
        }
        assert_ne!(present([good.to_vec(), vec![0]].concat()), "connected");
    }
}
