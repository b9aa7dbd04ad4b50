//! Checks the files of `millrace certificates` with openssl and keytool.

use std::fs;
use std::path::Path;
use std::process::Command;

use tests::fixtures::pki_dir::{PkiDir, err};

/// Returns true if the certificate of `subject` is valid against the truststore of `truster`.
fn trusts(pki: &PkiDir, truster: &str, subject: &str) -> bool {
    let mut openssl = Command::new("openssl");
    openssl.args(["verify", "-x509_strict", "-purpose", "sslclient", "-CAfile"]);
    openssl.arg(pki.file(&format!("{truster}/truststore.pem")));
    openssl.arg(pki.file(&format!("{subject}/keystore.pem")));
    openssl.output().unwrap().status.success()
}

fn stdout_of(program: &str, args: &[&str], file: &Path) -> String {
    let output = Command::new(program).args(args).arg(file).output().unwrap();
    assert!(output.status.success(), "{program}: {}", err(&output));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[test]
fn node_certificate_has_its_own_names_and_node_uri() {
    let pki = PkiDir::with_cluster();
    let text = stdout_of(
        "openssl",
        &["x509", "-noout", "-text", "-in"],
        &pki.file("broker-1/keystore.pem"),
    );
    for part in [
        "Subject: CN = broker-1\n",
        "DNS:broker-1.example, IP Address:10.0.0.5, URI:millrace:broker:1\n",
        "TLS Web Server Authentication, TLS Web Client Authentication\n",
        "ASN1 OID: prime256v1\n",
        "CA:FALSE\n",
    ] {
        assert!(text.contains(part), "{part:?} is not in {text}");
    }
    let text = stdout_of(
        "openssl",
        &["x509", "-noout", "-text", "-in"],
        &pki.file("controller-101/keystore.pem"),
    );
    let names =
        "DNS:localhost, IP Address:127.0.0.1, IP Address:0:0:0:0:0:0:0:1, URI:millrace:controller:101\n";
    assert!(text.contains(names), "{text}");
    let text = stdout_of(
        "openssl",
        &["x509", "-noout", "-text", "-in"],
        &pki.file("orders/keystore.pem"),
    );
    assert!(
        !text.contains("Server Authentication") && !text.contains("URI:"),
        "{text}"
    );
    assert!(trusts(&pki, "broker-1", "orders") && trusts(&pki, "orders", "broker-1"));
}

#[test]
fn keytool_reads_the_generated_truststore() {
    let pki = PkiDir::with_cluster();
    let text = stdout_of(
        "keytool",
        &["-printcert", "-file"],
        &pki.file("broker-1/truststore.pem"),
    );
    assert!(text.contains("CN=millrace-authority-"), "{text}");
}

/// At any time, some hosts may still have the folders of the previous step.
#[test]
fn ca_rotation_keeps_trust_at_every_step() {
    let pki = PkiDir::with_cluster();
    let former = pki.0.path().join("former");
    fs::create_dir(&former).unwrap();
    let now = pki.file("broker-1");
    let is_trusted = |by: &Path, subject: &Path| {
        let mut openssl = Command::new("openssl");
        openssl
            .args(["verify", "-CAfile"])
            .arg(by.join("truststore.pem"))
            .arg(subject.join("keystore.pem"));
        openssl.output().unwrap().status.success()
    };
    pki.assert_fails("exchange", &["use-new"], 1, "run the trust-both step first");
    for step in ["trust-both", "use-new", "forget-old"] {
        for name in ["truststore.pem", "keystore.pem"] {
            fs::copy(now.join(name), former.join(name)).unwrap();
        }
        let done = pki.run_ok("exchange", &[step]);
        assert!(is_trusted(&former, &now), "{step}: the new one is not trusted");
        assert!(is_trusted(&now, &former), "{step}: the former one is not trusted");

        let before = pki.snapshot();
        assert_eq!(pki.run_ok("exchange", &[step])["next"], done["next"]);
        assert_eq!(before, pki.snapshot(), "{step}, done again, changed something");
        if step == "trust-both" {
            pki.assert_fails("exchange", &["forget-old"], 1, "run the use-new step first");
        }
    }
    assert!(!pki.file("authority/next.pem").exists());
    assert_eq!(pki.text("orders/truststore.pem").matches("BEGIN").count(), 1);
}

/// Simulates a power loss after the first of several keys was written.
#[test]
fn interrupted_rotation_step_resumes() {
    let pki = PkiDir::with_cluster();
    pki.run_ok("exchange", &["trust-both"]);
    let old = pki.text("broker-1/keystore.pem");
    pki.run_ok("exchange", &["use-new"]);
    let new = pki.text("controller-101/keystore.pem");
    fs::write(pki.file("broker-1/keystore.pem"), old).unwrap();
    fs::remove_file(pki.file("controller-101/tls.properties")).unwrap();

    pki.assert_fails("exchange", &["forget-old"], 1, "run the use-new step first");
    let done = pki.run_ok("exchange", &["use-new"]);

    assert_eq!(done["made"].as_array().unwrap().len(), 1);
    assert_eq!(new, pki.text("controller-101/keystore.pem"));
    assert!(pki.file("controller-101/tls.properties").exists());
    // A client added now is also signed by the new CA.
    pki.run_ok("create", &["--client", "late"]);
    pki.run_ok("exchange", &["forget-old"]);
    assert!(trusts(&pki, "broker-1", "late"));
}
