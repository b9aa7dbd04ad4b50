//! Certificates that Java takes, and therefore Kafka: of version 1, as the signing command of Kafka's older documentation makes
//! them, and with CA:TRUE, as many a company's own tools do.

use std::sync::Arc;

use metadata::config::{TlsSettings, TlsVersion};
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

use crate::pki::{Authority, Desk, Issued, authority, end, inline, meet, settings, wanted};
use crate::reasons::{connect, resuming, showing};

const RSA: &str = "rsa:2048";
const EC: &str = "ec -pkeyopt ec_paramgen_curve:P-256";

/// What an authority signs for the owner of a new key where nothing is said of extensions.
fn version_1(by: &Issued, common_name: &str, key: &str) -> Issued {
    signed_with("sha256", by, common_name, key)
}

fn signed_with(digest: &str, by: &Issued, common_name: &str, key: &str) -> Issued {
    let desk = Desk::new();
    desk.write("ca-cert", &by.certificate);
    desk.write("ca-key", &by.key);
    desk.run(&format!(
        "openssl req -new -newkey {key} -nodes -keyout key -out cert-file -subj /CN={common_name}"
    ));
    let ask =
        format!("-{digest} -CA ca-cert -CAkey ca-key -in cert-file -out cert-signed -days 9 -set_serial 7");
    if desk.run("openssl req -help").contains("-x509v1") {
        // Newer ones add extensions unless told otherwise.
        desk.write("none", "[req]\ndistinguished_name=none\n[none]\n");
        desk.run(&format!("openssl req -x509v1 -config none {ask}"));
    } else {
        desk.run(&format!("openssl x509 -req {ask}"));
    }
    assert!(
        desk.run("openssl x509 -in cert-signed -noout -text")
            .contains("Version: 1 ")
    );
    Issued {
        certificate: std::fs::read_to_string(desk.path("cert-signed")).unwrap(),
        key: std::fs::read_to_string(desk.path("key")).unwrap(),
    }
}

/// An authority in its own right, who also speaks for himself.
fn as_authority(names: &[&str]) -> CertificateParams {
    let mut params = wanted("somebody", names);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

fn speaking(version: TlsVersion, own: &Issued, trusted: &str) -> Arc<Tls> {
    Tls::open(&TlsSettings {
        key_store: inline(own.both()),
        trust_store: inline(trusted),
        versions: vec![version],
        ..settings()
    })
    .unwrap()
}

#[test]
fn what_kafka_takes_is_taken_at_both_ends_in_each_version_of_tls() {
    let (desk, shop) = (Desk::new(), Authority::new("shop"));
    // Word by word as it was documented.
    desk.run("openssl req -new -x509 -nodes -keyout ca-key -out ca-cert -days 9 -subj /CN=ca");
    let read = |name: &str| std::fs::read_to_string(desk.path(name)).unwrap();
    let documented = Issued {
        certificate: read("ca-cert"),
        key: read("ca-key"),
    };
    for (own, trusted) in [
        (version_1(&documented, "localhost", RSA), documented.certificate),
        (version_1(&shop.own(), "localhost", EC), shop.pem()),
        (shop.issue(&as_authority(&["localhost"])), shop.pem()),
    ] {
        for version in [TlsVersion::V1_2, TlsVersion::V1_3] {
            let end = speaking(version, &own, &trusted);
            let met = meet(&end, &end, "localhost");
            assert!(met.is_connected(), "{met:?}");
        }
        // And trusted by itself alone.
        let end = end(&own, &own.certificate);
        assert!(meet(&end, &end, "localhost").is_connected());
    }
}

/// Clients of before TLS 1.3 that know no other signatures of RSA keys.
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

fn signing(issued: &Issued) -> Arc<dyn SigningKey> {
    let key = PrivateKeyDer::from_pem_slice(issued.key.as_bytes()).unwrap();
    ring::sign::any_supported_type(&key).unwrap()
}

#[test]
fn an_old_client_signs_as_it_can_and_only_the_owner_of_the_key() {
    let shop = Authority::new("shop");
    let server = shop.issue(&wanted("server", &["localhost"]));
    let server = speaking(TlsVersion::V1_2, &server, &shop.pem());
    let (own, other) = (
        version_1(&shop.own(), "alice", RSA),
        version_1(&shop.own(), "mallory", RSA),
    );
    let with_key_of = |owner: &Issued| {
        let key = Arc::new(OldSignatures(signing(owner)));
        connect(&showing(&shop, vec![der(&own.certificate)], key), &server)
    };

    assert_eq!(with_key_of(&own), "connected");
    assert!(with_key_of(&other).contains("has a wrong signature"));
}

#[test]
fn the_host_is_the_common_name_where_a_certificate_has_no_others() {
    let shop = Authority::new("shop");
    let own = version_1(&shop.own(), "broker-1.example", EC);
    let server = end(&own, &shop.pem());
    let unchecked = Tls::open(&TlsSettings {
        key_store: inline(own.both()),
        trust_store: inline(shop.pem()),
        verify_hostname: false,
        ..settings()
    });

    assert!(meet(&server, &server, "broker-1.example").is_connected());
    assert!(meet(&unchecked.unwrap(), &server, "elsewhere").is_connected());
    let why = meet(&server, &server, "elsewhere").by_client.unwrap_err();
    assert!(
        why.contains("is for no host (it has no subjectAltName), and not for elsewhere"),
        "{why}"
    );
}

/// A server that trusts `shop` and one who shows what it is told to.
fn verdict(shop: &Authority, shown: &Issued) -> String {
    let server = shop.issue(&wanted("server", &["localhost"]));
    connect(&resuming(shop, shown), &end(&server, &shop.pem()))
}

#[test]
fn whoever_is_not_trusted_vouches_for_nobody() {
    let (shop, other) = (Authority::new("shop"), Authority::new("shop"));
    let stranger = "issued by none of the authorities";
    assert!(verdict(&shop, &version_1(&other.own(), "alice", EC)).contains(stranger));
    assert!(verdict(&shop, &other.issue(&as_authority(&[]))).contains(stranger));
    let weak = signed_with("sha1", &shop.own(), "alice", EC);
    assert!(verdict(&shop, &weak).contains("is signed in a way that is not taken, such as with SHA-1"));

    // An end's certificate is no authority's, of whatever version it is.
    for alice in [
        version_1(&shop.own(), "alice", EC),
        shop.issue(&wanted("alice", &[])),
    ] {
        let mut forged = version_1(&alice, "admin", EC);
        forged.certificate += &alice.certificate;
        assert!(verdict(&shop, &forged).contains(stranger));
        // Nor does it become one by being trusted itself.
        let server = end(&shop.issue(&wanted("server", &["localhost"])), &alice.certificate);
        assert!(connect(&resuming(&shop, &forged), &server).contains(stranger));
    }
}

/// As `openssl x509 -req -signkey` makes them.
#[test]
fn an_authority_may_itself_be_of_version_1() {
    let shop = Authority::new("shop");
    let old = version_1(&shop.own(), "shop", EC);
    let alice = version_1(&old, "alice", EC);
    let server = shop.issue(&wanted("server", &["localhost"]));

    let server = end(&server, &old.certificate);

    assert_eq!(connect(&resuming(&shop, &alice), &server), "connected");
}

#[test]
fn authorities_in_the_middle_vouch_within_their_limits() {
    let shop = Authority::new("shop");
    let below = |limits: fn(&mut CertificateParams)| {
        let mut params = authority("middle");
        limits(&mut params);
        let middle = shop.issue(&params);
        let mut alice = version_1(&middle, "alice", EC);
        alice.certificate += &middle.certificate;
        verdict(&shop, &alice)
    };

    assert_eq!(below(|_| ()), "connected");
    assert_eq!(
        below(|middle| middle.is_ca = IsCa::Ca(BasicConstraints::Constrained(0))),
        "connected"
    );
    let stranger = "issued by none of the authorities";
    assert!(below(|middle| middle.key_usages = vec![KeyUsagePurpose::DigitalSignature]).contains(stranger));
    assert!(below(|middle| middle.not_after = date_time_ymd(2001, 2, 3)).contains("expired at 2001-02-03"));
    let names = |middle: &mut CertificateParams| {
        middle.name_constraints = Some(NameConstraints {
            permitted_subtrees: vec![GeneralSubtree::DnsName("shop.example".to_owned())],
            excluded_subtrees: Vec::new(),
        });
    };
    assert!(below(names).contains(stranger));

    // One authority below another that allows none.
    let mut params = authority("upper");
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    let upper = shop.below_with(params);
    let lower = upper.below("lower");
    let mut alice = version_1(&lower.own(), "alice", EC);
    alice.certificate += &(lower.pem() + &upper.pem());
    assert!(verdict(&shop, &alice).contains(stranger));
}

#[test]
fn what_else_is_wrong_with_an_authority_that_speaks_for_itself_is_still_wrong() {
    let shop = Authority::new("shop");
    let with = |change: fn(&mut CertificateParams)| {
        let mut params = as_authority(&[]);
        change(&mut params);
        verdict(&shop, &shop.issue(&params))
    };

    assert_eq!(with(|_| ()), "connected");
    assert!(with(|own| own.not_after = date_time_ymd(2001, 2, 3)).contains("expired at 2001-02-03"));
    assert!(with(|own| own.not_before = date_time_ymd(3001, 2, 3)).contains("valid only from 3001-02-03"));
    let signs_certificates = with(|own| own.key_usages = vec![KeyUsagePurpose::KeyCertSign]);
    assert!(signs_certificates.contains("is for signing other certificates only"));
    let serves = with(|own| own.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth]);
    assert!(serves.contains("is not for client authentication"));
    let unknown = with(|own| {
        let mut extension = CustomExtension::from_oid_content(&[1, 2, 3, 4], vec![5, 0]);
        extension.set_criticality(true);
        own.custom_extensions = vec![extension];
    });
    assert!(unknown.contains("has a critical extension that is not understood"));
}

#[test]
fn nothing_that_was_signed_can_be_changed_nor_the_signature() {
    let shop = Authority::new("shop");
    let server = end(&shop.issue(&wanted("server", &["localhost"])), &shop.pem());
    for own in [
        version_1(&shop.own(), "alice", EC),
        shop.issue(&as_authority(&[])),
    ] {
        let (good, key) = (der(&own.certificate), signing(&own));
        let shown = |bytes: Vec<u8>| connect(&showing(&shop, vec![bytes.into()], key.clone()), &server);
        assert_eq!(shown(good.to_vec()), "connected");
        // Between the two stands only in which way it was signed.
        let (signed, signature) = (0..good.len() - 90, good.len() - 60..good.len());
        for at in signed.chain(signature).step_by(11) {
            let mut bytes = good.to_vec();
            bytes[at] ^= 1;
            assert_ne!(shown(bytes), "connected", "byte {at}");
        }
        assert_ne!(shown([good.to_vec(), vec![0]].concat()), "connected");
    }
}
