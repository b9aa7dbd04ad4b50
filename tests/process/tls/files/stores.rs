//! Key stores and trust stores in the formats that openssl and keytool write.
#![cfg(feature = "ci")]

use std::path::Path;

use certificates::{TestCa, cert_params};
use config::{Secret, StoreType};
use harness::needs;
use tls::Tls;

use super::pki::{WorkDir, file, handshake, inline, open_endpoint, open_error, self_connects, stores};

const PASSWORD: &str = "store-secret";

/// Creates `ca.pem`, and `NAME.key` and `NAME.pem` for each algorithm, with openssl.
fn openssl_work_dir() -> WorkDir {
    let dir = WorkDir::new();
    dir.write("san", "subjectAltName=DNS:localhost\n");
    dir.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.key -out ca.pem -days 9 -subj /CN=ca");
    for (name, algorithm) in [("rsa", "rsa:2048"), ("ec", "ec -pkeyopt ec_paramgen_curve:P-384")] {
        dir.run(&format!("openssl req -newkey {algorithm} -nodes -keyout {name}.key -out {name}.csr -subj /O=Shop/CN={name}"));
        dir.run(&format!("openssl x509 -req -in {name}.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 9 -extfile san -out {name}.pem"));
    }
    dir
}

#[test]
fn openssl_keys_are_read_in_every_format() {
    needs!(Openssl);
    let dir = openssl_work_dir();
    dir.run("openssl rsa -in rsa.key -traditional -out rsa.old");
    dir.run("openssl ec -in ec.key -out ec.old");
    for name in ["rsa", "ec"] {
        dir.run(&format!(
            "openssl pkcs8 -topk8 -in {name}.key -passout pass:key-secret -out {name}.locked"
        ));
        for kind in ["key", "old", "locked"] {
            let text = |name: &str| std::fs::read_to_string(dir.path(name)).unwrap();
            let identity = text(&format!("{name}.{kind}")) + &text(&format!("{name}.pem"));
            let mut settings = stores(inline(identity), inline(text("ca.pem")));
            settings.key_password = (kind == "locked").then(|| Secret::new("key-secret"));
            assert!(self_connects(&settings), "{name}.{kind}");
        }
    }
}

#[test]
fn encrypted_keys_are_read_in_the_schemes_of_java_and_openssl_req() {
    needs!(Openssl);
    let dir = openssl_work_dir();
    let version_1 = [
        "MD5-DES",
        "SHA1-DES",
        "SHA1-3DES",
        "SHA1-2DES",
        "SHA1-RC2-40",
        "SHA1-RC2-128",
        "SHA1-RC4-40",
        "SHA1-RC4-128",
    ];
    let schemes = version_1.map(|name| format!("-v1 PBE-{name}"));
    for scheme in schemes
        .iter()
        .map(String::as_str)
        .chain(["-v2 des3", "-v2 aes128 -v2prf hmacWithSHA1"])
    {
        dir.run(&format!(
            "openssl pkcs8 -topk8 -provider legacy -provider default {scheme} -in ec.key -passout pass:key-secret -out locked"
        ));
        let text = |name: &str| std::fs::read_to_string(dir.path(name)).unwrap();
        let mut settings = stores(inline(text("locked") + &text("ec.pem")), inline(text("ca.pem")));
        settings.key_password = Some(Secret::new("key-secret"));
        assert!(self_connects(&settings), "{scheme}");
        settings.key_password = Some(Secret::new("wrong"));
        assert!(
            open_error(&settings).contains("cannot decrypt the private key"),
            "{scheme}"
        );
    }
}

#[test]
fn openssl_pkcs12_is_read_in_current_and_legacy_format() {
    needs!(Openssl);
    let dir = openssl_work_dir();
    for (name, how) in [
        ("rsa", ""),
        ("ec", ""),
        ("rsa", "-legacy"),
        ("ec", "-keypbe NONE -certpbe NONE"),
    ] {
        dir.run(&format!(
            "openssl pkcs12 -export {how} -inkey {name}.key -in {name}.pem -certfile ca.pem -passout pass:{PASSWORD} -out own.p12"
        ));
        // This store lacks Java's trust marks, but a store with only certificates must be a trust store.
        dir.run(&format!(
            "openssl pkcs12 -export {how} -nokeys -in ca.pem -passout pass:{PASSWORD} -out trust.p12"
        ));
        let identity = file(&dir.path("own.p12"), StoreType::Pkcs12, PASSWORD);
        let trust = file(&dir.path("trust.p12"), StoreType::Jks, PASSWORD);
        assert!(self_connects(&stores(identity, trust)), "{name} {how}");
    }
}

#[test]
fn keytool_stores_are_read_regardless_of_the_configured_type() {
    needs!(Java);
    let dir = WorkDir::new();
    for (made, declared, algorithm) in [
        ("PKCS12", StoreType::Jks, "EC -groupname secp256r1"),
        ("JKS", StoreType::Pkcs12, "RSA -keysize 2048"),
        ("JKS", StoreType::Jks, "EC -groupname secp384r1"),
    ] {
        let (identity, trust) = (
            format!("own.{made}{algorithm}"),
            format!("trust.{made}{algorithm}"),
        );
        let (identity, trust) = (identity.replace(' ', ""), trust.replace(' ', ""));
        let store = |name: &str| format!("-keystore {name} -storetype {made} -storepass {PASSWORD}");
        let key_password = if made == "JKS" { "-keypass key-secret" } else { "" };
        dir.run(&format!(
            "keytool -genkeypair -alias me -keyalg {algorithm} -dname CN=me,O=Shop -ext san=dns:localhost {} {key_password}",
            store(&identity)
        ));
        dir.run(&format!(
            "keytool -exportcert -alias me -file me.der {}",
            store(&identity)
        ));
        dir.run(&format!(
            "keytool -importcert -noprompt -alias ca -file me.der {}",
            store(&trust)
        ));
        let mut settings = stores(
            file(&dir.path(&identity), declared, PASSWORD),
            file(&dir.path(&trust), declared, PASSWORD),
        );
        settings.key_password = (made == "JKS").then(|| Secret::new("key-secret"));
        assert!(self_connects(&settings), "{made}");

        // A key store can serve as a trust store, and a JKS trust store needs no password.
        settings.trust_store = file(&dir.path(&identity), declared, PASSWORD);
        assert!(self_connects(&settings), "{made}");
        if made == "JKS" {
            settings.trust_store = file(&dir.path(&trust), declared, "");
            assert!(self_connects(&settings));
            settings.key_password = None;
            let line = open_error(&settings);
            assert!(
                line.ends_with("if the key has its own password, set ssl.key.password"),
                "{line}"
            );
        }
    }
}

#[test]
fn store_error_is_one_line_with_the_key_and_the_file() {
    needs!(Openssl);
    let dir = WorkDir::new();
    let shop = TestCa::new("shop");
    let identity = shop.issue(&cert_params("server", &["localhost"]));
    let other = shop.issue(&cert_params("other", &["localhost"]));
    dir.write("own.pem", identity.key_and_certificate());
    dir.run(&format!(
        "openssl pkcs12 -export -in own.pem -passout pass:{PASSWORD} -out own.p12"
    ));
    dir.run("openssl x509 -in own.pem -outform DER -out own.der");
    let of = |name: &str, kind, password: &str| {
        let path = dir.path(name);
        let line = open_error(&stores(file(&path, kind, password), inline(shop.pem())));
        let store_key = format!("ssl.keystore.location={}: ", path.display());
        line.strip_prefix(&store_key)
            .unwrap_or_else(|| panic!("{line}"))
            .to_owned()
    };

    let whole = std::fs::read(dir.path("own.p12")).unwrap();
    dir.write("half.p12", &whole[..whole.len() / 2]);
    dir.write("no key.pem", &identity.certificate);
    dir.write("no certificate.pem", &identity.key);
    dir.write("of another.pem", identity.key.clone() + &other.certificate);
    dir.write("half.pem", &identity.key_and_certificate()[..400]);
    dir.write("empty.pem", "");
    dir.write("odd.pem", identity.key_and_certificate().replace("MI", "M!"));

    let (pem, p12) = (StoreType::Pem, StoreType::Pkcs12);
    assert_eq!(of("missing", pem, ""), "No such file or directory (os error 2)");
    assert_eq!(
        of("own.p12", p12, "wrong"),
        "cannot open the store with ssl.keystore.password"
    );
    assert_eq!(
        of("own.p12", p12, ""),
        "the store is password-protected; set ssl.keystore.password"
    );
    assert_eq!(
        of("own.p12", pem, PASSWORD),
        "the file is PKCS12; set ssl.keystore.type=PKCS12"
    );
    assert_eq!(
        of("own.pem", p12, PASSWORD),
        "the file is PEM; set ssl.keystore.type=PEM"
    );
    assert!(of("half.p12", p12, PASSWORD).starts_with("the file is truncated"));
    assert!(of("own.der", p12, PASSWORD).starts_with("the file is a single DER certificate"));
    assert_eq!(of("no key.pem", pem, ""), "the store contains no private key");
    assert_eq!(
        of("no certificate.pem", pem, ""),
        "the store contains a private key, but no certificate"
    );
    assert_eq!(
        of("of another.pem", pem, ""),
        "the private key does not match the certificate"
    );
    assert_eq!(
        of("half.pem", pem, ""),
        "the PEM block CERTIFICATE has no END line"
    );
    assert!(of("empty.pem", pem, "").starts_with("the store is not in PEM, PKCS12 or JKS format"));
    assert_eq!(
        of("odd.pem", pem, ""),
        "the PEM block PRIVATE KEY is not valid base64"
    );
}

/// A file may be read while it is being written, so any prefix can occur. A failing disk can also corrupt it.
#[test]
fn damaged_store_is_an_error_and_never_a_panic() {
    needs!(Java);
    let dir = WorkDir::new();
    for kind in ["JKS", "PKCS12"] {
        let store = format!("-keystore {kind} -storetype {kind} -storepass {PASSWORD}");
        dir.run(&format!(
            "keytool -genkeypair -alias me -keyalg EC -dname CN=me {store}"
        ));
        let whole = std::fs::read(dir.path(kind)).unwrap();
        let try_open = |name: &str, bytes: &[u8]| {
            let path = dir.write(name, bytes);
            for password in [PASSWORD, ""] {
                let store = || file(&path, StoreType::Jks, password);
                Tls::open(&stores(store(), None)).unwrap_err();
                // Without a password, a trust store's integrity is not checked, so this may succeed.
                let _: Result<_, _> = Tls::open(&stores(None, store()));
            }
        };
        for length in (0..whole.len()).step_by(whole.len() / 16) {
            try_open("beginning", &whole[..length]);
        }
        for at in (3..whole.len()).step_by(whole.len() / 16) {
            let mut bytes = whole.clone();
            bytes[at] ^= 0xff;
            try_open("damaged", &bytes);
        }
    }
}

#[test]
fn no_secret_is_ever_shown() {
    needs!(Openssl);
    let dir = WorkDir::new();
    let shop = TestCa::new("shop");
    let identity = shop.issue(&cert_params("server", &["localhost"]));
    dir.write("own.pem", identity.key_and_certificate());
    dir.run("openssl pkcs8 -topk8 -in own.pem -passout pass:key-secret -out locked.pem");
    dir.run(&format!(
        "openssl pkcs12 -export -in own.pem -passout pass:{PASSWORD} -out own.p12"
    ));
    let body = |pem: &str| pem.lines().nth(1).unwrap().to_owned();
    let plain = std::fs::read(dir.path("own.pem")).unwrap();
    let plain = rcgen::KeyPair::from_pem(std::str::from_utf8(&plain).unwrap())
        .unwrap()
        .serialize_der();
    let bytes = plain[plain.len() / 2..][..8].iter().map(|byte| byte.to_string());
    let secrets = [
        PASSWORD.to_owned(),
        "key-secret".to_owned(),
        body(&identity.key),
        bytes.collect::<Vec<_>>().join(", "),
    ];
    let is_clean = |printed: &str| secrets.iter().all(|secret| !printed.contains(secret.as_str()));

    let encrypted = std::fs::read_to_string(dir.path("locked.pem")).unwrap() + &identity.certificate;
    let mut settings = stores(inline(encrypted), inline(shop.pem()));
    settings.key_password = Some(Secret::new("key-secret"));
    let printed = format!("{:?} {settings:?}", Tls::open(&settings).unwrap());
    assert!(printed.contains("CN=server") && is_clean(&printed), "{printed}");

    // Each case has one error.
    settings.key_password = Some(Secret::new("key-secret-"));
    assert!(is_clean(&open_error(&settings)));
    let path: &Path = &dir.path("own.p12");
    assert!(is_clean(&open_error(&stores(
        file(path, StoreType::Pem, PASSWORD),
        None
    ))));
    assert!(is_clean(&open_error(&stores(
        file(path, StoreType::Jks, &format!("{PASSWORD}-")),
        None
    ))));
    let blanks = identity.key_and_certificate().replace('\n', " ");
    for text in [identity.key_and_certificate(), blanks] {
        for (whole, broken) in [
            ("-----END PRIVATE", "-----END PRIVAT"),
            ("KEY-----", "KEY"),
            ("M", "-"),
        ] {
            let line = open_error(&stores(inline(text.replace(whole, broken)), None));
            assert!(is_clean(&line), "{line}");
        }
    }
}

#[test]
fn pem_and_pkcs12_endpoints_interoperate() {
    needs!(Openssl);
    let shop = TestCa::new("shop");
    let identity = shop.issue(&cert_params("server", &["localhost"]));
    let pem = open_endpoint(&identity, &shop.pem());
    let dir = WorkDir::new();
    dir.write("own.pem", identity.key_and_certificate());
    dir.run(&format!(
        "openssl pkcs12 -export -in own.pem -passout pass:{PASSWORD} -out own.p12"
    ));
    let p12 = file(&dir.path("own.p12"), StoreType::Pkcs12, PASSWORD);
    let other = Tls::open(&stores(p12, inline(shop.pem()))).unwrap();
    assert!(
        handshake(&pem, &other, "localhost").is_connected()
            && handshake(&other, &pem, "localhost").is_connected()
    );
}
