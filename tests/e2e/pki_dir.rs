//! Runs `millrace certificates` as an operator would.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use tests::fixtures::pki_dir::PkiDir;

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
