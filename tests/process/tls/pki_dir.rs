//! Runs `millrace certificates` as an operator would, and checks its files with openssl and keytool.
#![cfg(feature = "ci")]

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use harness::binaries::binary;
use harness::needs;
use tempfile::TempDir;

/// A temporary certificate directory.
pub struct PkiDir(pub TempDir);

impl PkiDir {
    pub fn empty() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Creates a directory with two nodes and a client.
    pub fn with_cluster() -> Self {
        let pki = Self::empty();
        pki.run_ok(
            "create",
            &[
                "broker-1=broker-1.example,10.0.0.5",
                "controller-101=localhost",
                "--client",
                "orders",
            ],
        );
        pki
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.0.path().join("pki").join(name)
    }

    pub fn text(&self, name: &str) -> String {
        fs::read_to_string(self.file(name)).unwrap()
    }

    /// Runs `millrace certificates COMMAND DIR …`.
    pub fn run(&self, command: &str, args: &[&str]) -> Output {
        let mut millrace = Command::new(binary("millrace").unwrap());
        millrace
            .args(["certificates", command])
            .arg(self.file(""))
            .args(args);
        millrace.output().unwrap()
    }

    pub fn run_ok(&self, command: &str, args: &[&str]) -> serde_json::Value {
        let output = self.run(command, &[args, &["--json"]].concat());
        assert!(output.status.success(), "{command} {args:?}: {}", err(&output));
        serde_json::from_slice(&output.stdout).unwrap()
    }

    pub fn assert_fails(&self, command: &str, args: &[&str], code: i32, expected: &str) {
        let before = self.snapshot();
        let output = self.run(command, args);
        assert_eq!(
            output.status.code(),
            Some(code),
            "{command} {args:?}: {}",
            err(&output)
        );
        assert!(
            err(&output).contains(expected),
            "{command} {args:?}: {}",
            err(&output)
        );
        assert_eq!(before, self.snapshot(), "{command} {args:?} changed something");
    }

    /// Returns the `list` row of a subject.
    pub fn listed(&self, name: &str) -> serde_json::Value {
        let list = self.run_ok("list", &[]);
        let mut rows = list.as_array().unwrap().iter();
        rows.find(|row| row["name"] == name).unwrap().clone()
    }

    /// Returns every file with its contents.
    pub fn snapshot(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        let mut files = BTreeMap::new();
        let mut folders = vec![self.0.path().to_owned()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    folders.push(path);
                } else {
                    files.insert(path.clone(), fs::read(&path).unwrap());
                }
            }
        }
        files
    }
}

/// Returns standard error as text.
pub fn err(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn private_keys_have_mode_0600() {
    let pki = PkiDir::with_cluster();
    for name in [
        "authority/authority.pem",
        "broker-1/keystore.pem",
        "orders/keystore.pem",
    ] {
        let mode = fs::metadata(pki.file(name)).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{name}");
    }
}

#[test]
fn create_is_idempotent_and_adds_new_subjects() {
    let pki = PkiDir::with_cluster();
    let before = pki.snapshot();
    let same = pki.run_ok(
        "create",
        &["broker-1=10.0.0.5,broker-1.example", "--client", "orders"],
    );
    assert_eq!(same["kept"], serde_json::json!(["broker-1", "orders"]));
    assert_eq!(before, pki.snapshot());

    let more = pki.run_ok("create", &["broker-{2..3}=broker-{2..3}.example"]);

    assert_eq!(more["made"][1]["name"], "broker-3");
    let users = "super.users=User:CN=broker-1;User:CN=broker-2;User:CN=broker-3;User:CN=controller-101\n";
    assert!(pki.text("controller-101/tls.properties").contains(users));
    let next = more["next"][0].as_str().unwrap();
    assert!(next.contains("super.users of broker-1, controller-101"), "{next}");
    assert_eq!(
        before[&pki.file("broker-1/keystore.pem")],
        pki.snapshot()[&pki.file("broker-1/keystore.pem")]
    );
}

#[test]
fn keys_are_overwritten_only_with_replace() {
    let pki = PkiDir::with_cluster();
    let args = ["broker-1=other.example", "--client", "billing"];
    pki.assert_fails(
        "create",
        &args,
        1,
        "broker-1 already has a certificate for broker-1.example,10.0.0.5; use --replace to create",
    );
    let before = pki.text("broker-1/keystore.pem");
    pki.run_ok("create", &["broker-1=other.example", "--replace"]);
    assert_ne!(before, pki.text("broker-1/keystore.pem"));
    assert_eq!(
        pki.listed("broker-1")["names"],
        serde_json::json!(["other.example"])
    );
}

#[test]
fn invalid_arguments_create_nothing() {
    let pki = PkiDir::empty();
    for (args, expected) in [
        (&["broker-1"][..], "host names or addresses must follow"),
        (&["broker-1=a", "broker-1=b"], "a pattern in quotes"),
        (&["--client", "broker-1"], "broker-1 is a node"),
        (
            &["broker-1=a", "--valid", "30"],
            "expected a value such as 1y, 365d",
        ),
        (&[], "NODE=NAME"),
    ] {
        pki.assert_fails("create", args, 2, expected);
    }
    for command in ["list", "renew", "exchange"] {
        pki.assert_fails(command, &[], 2, "create one with `millrace certificates create`");
    }
}

#[test]
fn list_sorts_by_expiry_and_check_fails_when_expiry_is_near() {
    let pki = PkiDir::with_cluster();
    pki.run_ok("create", &["--client", "guest", "--valid", "20d"]);
    let list = pki.run_ok("list", &[]);
    let names: Vec<&str> = list
        .as_array()
        .unwrap()
        .iter()
        .map(|row| row["name"].as_str().unwrap())
        .collect();
    assert_eq!((names[0], names[4], names.len()), ("guest", "authority", 5));
    assert_eq!(list[0]["days_left"], 19);

    assert!(pki.run("list", &["--check", "--within", "10d"]).status.success());
    pki.assert_fails(
        "list",
        &["--check"],
        1,
        "certificates expire soon: guest; run `millrace certificates renew",
    );
}

#[test]
fn renew_reissues_only_expiring_certificates_with_the_same_names() {
    let pki = PkiDir::with_cluster();
    pki.run_ok("create", &["broker-2=broker-2.example", "--valid", "20d"]);
    let (old, other) = (
        pki.text("broker-2/keystore.pem"),
        pki.text("broker-1/keystore.pem"),
    );

    let renewed = pki.run_ok("renew", &[]);

    assert_eq!(renewed["made"].as_array().unwrap().len(), 1);
    assert_ne!(old, pki.text("broker-2/keystore.pem"));
    assert_eq!(other, pki.text("broker-1/keystore.pem"));
    let row = pki.listed("broker-2");
    assert_eq!(
        (&row["subject"], &row["names"][0]),
        (&"CN=broker-2".into(), &"broker-2.example".into())
    );
    assert_eq!(pki.run_ok("renew", &[])["made"], serde_json::json!([]));
    assert_eq!(
        pki.run_ok("renew", &["--all"])["made"].as_array().unwrap().len(),
        4
    );
    pki.assert_fails("renew", &["broker-9"], 1, "broker-9 has no certificate");
}

#[test]
fn install_path_is_written_to_properties_and_remembered() {
    let pki = PkiDir::empty();
    pki.run_ok("create", &["broker-1=a.example", "--at", "/etc/millrace/tls"]);
    pki.run_ok("create", &["broker-2=b.example"]);
    let lines = pki.text("broker-1/tls.properties");
    assert!(
        lines.contains("\nssl.keystore.location=/etc/millrace/tls/keystore.pem\n"),
        "{lines}"
    );
    let here = format!(
        "\nssl.keystore.location={}\n",
        pki.file("broker-2/keystore.pem").display()
    );
    assert!(pki.text("broker-2/tls.properties").contains(&here));
}

#[test]
fn corrupt_file_is_named_in_the_error() {
    let pki = PkiDir::with_cluster();
    fs::write(pki.file("orders/keystore.pem"), "nothing").unwrap();
    pki.assert_fails(
        "renew",
        &["--all"],
        1,
        "orders/keystore.pem: no certificate found; restore the file from a backup",
    );
}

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
    needs!(Openssl);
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
    needs!(Java);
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
    needs!(Openssl);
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
    needs!(Openssl);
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
