//! Every way in which people write down keys and certificates, and what they read when something is wrong with one.

use std::path::Path;
use std::sync::Arc;

use metadata::config::{Secret, StoreType, TlsSettings};
use tls::Tls;

use crate::pki::{Authority, Desk, end, file, inline, meet, refusal, settings, wanted};

const PASSWORD: &str = "store-secret";

fn stores(key: Option<metadata::config::Store>, trust: Option<metadata::config::Store>) -> TlsSettings {
    TlsSettings {
        key_store: key,
        trust_store: trust,
        ..settings()
    }
}

/// Whether an end with these settings can speak with itself.
fn works(settings: &TlsSettings) -> bool {
    let end: Arc<Tls> = Tls::open(settings).unwrap();
    let met = meet(&end, &end, "localhost");
    assert!(met.is_connected(), "{met:?}");
    end.own_principal().is_some()
}

#[test]
fn pem_is_read_as_people_paste_it() {
    let root = Authority::new("root");
    let middle = root.below("middle");
    let own = middle.issue(&wanted("server", &["localhost"]));
    let shuffled = format!(
        "\u{feff}Bag Attributes\n    friendlyName: caf\u{e9}\n{}{}\nKey Attributes: <No Attributes>\n{}{}",
        middle.pem(),
        root.pem(),
        own.key,
        own.certificate
    );

    for text in [
        shuffled.clone(),
        shuffled.replace('\n', "\r\n"),
        shuffled.replace('\n', " "),
        shuffled.replace("\n-----", "-----").replace('\n', ""),
    ] {
        assert!(works(&stores(
            inline(text.clone()),
            inline(root.pem().replace('\n', " "))
        )));
        let desk = Desk::new();
        let path = desk.write("own.pem", text);
        // As `>` of PowerShell saves it.
        let wide: Vec<u8> = format!("\u{feff}{}", root.pem())
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        let trust = desk.write("trust.pem", wide);
        assert!(works(&stores(
            file(&path, StoreType::Pem, ""),
            file(&trust, StoreType::Pem, "")
        )));
    }
}

/// Makes `ca.pem`, and for each algorithm `NAME.key` and `NAME.pem`, as an operator does with openssl.
fn desk_of_openssl() -> Desk {
    let desk = Desk::new();
    desk.write("san", "subjectAltName=DNS:localhost\n");
    desk.run("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.key -out ca.pem -days 9 -subj /CN=ca");
    for (name, algorithm) in [("rsa", "rsa:2048"), ("ec", "ec -pkeyopt ec_paramgen_curve:P-384")] {
        desk.run(&format!("openssl req -newkey {algorithm} -nodes -keyout {name}.key -out {name}.csr -subj /O=Shop/CN={name}"));
        desk.run(&format!("openssl x509 -req -in {name}.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 9 -extfile san -out {name}.pem"));
    }
    desk
}

#[test]
fn keys_of_openssl_are_read_in_each_of_its_notations() {
    let desk = desk_of_openssl();
    desk.run("openssl rsa -in rsa.key -traditional -out rsa.old");
    desk.run("openssl ec -in ec.key -out ec.old");
    for name in ["rsa", "ec"] {
        desk.run(&format!(
            "openssl pkcs8 -topk8 -in {name}.key -passout pass:key-secret -out {name}.locked"
        ));
        for kind in ["key", "old", "locked"] {
            let text = |name: &str| std::fs::read_to_string(desk.path(name)).unwrap();
            let own = text(&format!("{name}.{kind}")) + &text(&format!("{name}.pem"));
            let mut settings = stores(inline(own), inline(text("ca.pem")));
            settings.key_password = (kind == "locked").then(|| Secret::new("key-secret"));
            assert!(works(&settings), "{name}.{kind}");
        }
    }
}

#[test]
fn pkcs12_of_openssl_is_read_in_its_new_and_its_old_notation() {
    let desk = desk_of_openssl();
    for (name, how) in [
        ("rsa", ""),
        ("ec", ""),
        ("rsa", "-legacy"),
        ("ec", "-keypbe NONE -certpbe NONE"),
    ] {
        desk.run(&format!(
            "openssl pkcs12 -export {how} -inkey {name}.key -in {name}.pem -certfile ca.pem -passout pass:{PASSWORD} -out own.p12"
        ));
        // It lacks the mark by which Java knows whom to trust; a store of certificates alone can mean nothing else.
        desk.run(&format!(
            "openssl pkcs12 -export {how} -nokeys -in ca.pem -passout pass:{PASSWORD} -out trust.p12"
        ));
        let own = file(&desk.path("own.p12"), StoreType::Pkcs12, PASSWORD);
        let trust = file(&desk.path("trust.p12"), StoreType::Jks, PASSWORD);
        assert!(works(&stores(own, trust)), "{name} {how}");
    }
}

#[test]
fn stores_of_keytool_are_read_whichever_type_is_said() {
    let desk = Desk::new();
    for (made, said, algorithm) in [
        ("PKCS12", StoreType::Jks, "EC -groupname secp256r1"),
        ("JKS", StoreType::Pkcs12, "RSA -keysize 2048"),
        ("JKS", StoreType::Jks, "EC -groupname secp384r1"),
    ] {
        let (own, trust) = (
            format!("own.{made}{algorithm}"),
            format!("trust.{made}{algorithm}"),
        );
        let (own, trust) = (own.replace(' ', ""), trust.replace(' ', ""));
        let store = |name: &str| format!("-keystore {name} -storetype {made} -storepass {PASSWORD}");
        let key_password = if made == "JKS" { "-keypass key-secret" } else { "" };
        desk.run(&format!(
            "keytool -genkeypair -alias me -keyalg {algorithm} -dname CN=me,O=Shop -ext san=dns:localhost {} {key_password}",
            store(&own)
        ));
        desk.run(&format!(
            "keytool -exportcert -alias me -file me.der {}",
            store(&own)
        ));
        desk.run(&format!(
            "keytool -importcert -noprompt -alias ca -file me.der {}",
            store(&trust)
        ));
        let mut settings = stores(
            file(&desk.path(&own), said, PASSWORD),
            file(&desk.path(&trust), said, PASSWORD),
        );
        settings.key_password = (made == "JKS").then(|| Secret::new("key-secret"));
        assert!(works(&settings), "{made}");

        // A key store may also be what is trusted, and a trust store of Java's own type needs no password.
        settings.trust_store = file(&desk.path(&own), said, PASSWORD);
        assert!(works(&settings), "{made}");
        if made == "JKS" {
            settings.trust_store = file(&desk.path(&trust), said, "");
            assert!(works(&settings));
            settings.key_password = None;
            let line = refusal(&settings);
            assert!(
                line.ends_with("if it has a password of its own, set ssl.key.password"),
                "{line}"
            );
        }
    }
}

#[test]
fn what_is_wrong_with_a_store_is_one_line_with_its_key_and_its_file() {
    let desk = Desk::new();
    let shop = Authority::new("shop");
    let own = shop.issue(&wanted("server", &["localhost"]));
    let other = shop.issue(&wanted("other", &["localhost"]));
    desk.write("own.pem", own.both());
    desk.run(&format!(
        "openssl pkcs12 -export -in own.pem -passout pass:{PASSWORD} -out own.p12"
    ));
    desk.run("openssl x509 -in own.pem -outform DER -out own.der");
    let of = |name: &str, kind, password: &str| {
        let path = desk.path(name);
        let line = refusal(&stores(file(&path, kind, password), inline(shop.pem())));
        let place = format!("ssl.keystore.location={}: ", path.display());
        line.strip_prefix(&place)
            .unwrap_or_else(|| panic!("{line}"))
            .to_owned()
    };

    let whole = std::fs::read(desk.path("own.p12")).unwrap();
    desk.write("half.p12", &whole[..whole.len() / 2]);
    desk.write("no key.pem", &own.certificate);
    desk.write("no certificate.pem", &own.key);
    desk.write("of another.pem", own.key.clone() + &other.certificate);
    desk.write("half.pem", &own.both()[..400]);
    desk.write("empty.pem", "");
    desk.write("odd.pem", own.both().replace("MI", "M!"));

    let (pem, p12) = (StoreType::Pem, StoreType::Pkcs12);
    assert_eq!(of("missing", pem, ""), "No such file or directory (os error 2)");
    assert_eq!(
        of("own.p12", p12, "wrong"),
        "ssl.keystore.password does not open it"
    );
    assert_eq!(
        of("own.p12", p12, ""),
        "it has a password; set ssl.keystore.password"
    );
    assert_eq!(
        of("own.p12", pem, PASSWORD),
        "the file is PKCS12; set ssl.keystore.type=PKCS12"
    );
    assert_eq!(
        of("own.pem", p12, PASSWORD),
        "the file is PEM; set ssl.keystore.type=PEM"
    );
    assert!(of("half.p12", p12, PASSWORD).starts_with("it is not complete"));
    assert!(of("own.der", p12, PASSWORD).starts_with("it is a bare certificate"));
    assert_eq!(of("no key.pem", pem, ""), "there is no private key in it");
    assert_eq!(
        of("no certificate.pem", pem, ""),
        "there is a private key in it, but no certificate"
    );
    assert_eq!(
        of("of another.pem", pem, ""),
        "the private key in it does not belong to the certificate"
    );
    assert_eq!(of("half.pem", pem, ""), "the block CERTIFICATE has no end");
    assert!(of("empty.pem", pem, "").starts_with("it is neither PEM, PKCS12 nor JKS"));
    assert_eq!(of("odd.pem", pem, ""), "the block PRIVATE KEY is no base64");
}

#[test]
fn a_certificate_that_nobody_would_take_is_refused_at_the_start() {
    let shop = Authority::new("shop");
    let mut past = wanted("past", &["localhost"]);
    past.not_after = rcgen::date_time_ymd(2001, 2, 3);
    let past = shop.issue(&past);
    assert_eq!(
        refusal(&stores(inline(past.both()), inline(shop.pem()))),
        "ssl.keystore.key with ssl.keystore.certificate.chain: the certificate of CN=past expired at 2001-02-03 00:00 UTC; renew it"
    );
}

/// Files are read while others write them, so each beginning of one comes by, and now and then a bad disk's work.
#[test]
fn a_damaged_store_is_an_error_and_never_more() {
    let desk = Desk::new();
    for kind in ["JKS", "PKCS12"] {
        let store = format!("-keystore {kind} -storetype {kind} -storepass {PASSWORD}");
        desk.run(&format!(
            "keytool -genkeypair -alias me -keyalg EC -dname CN=me {store}"
        ));
        let whole = std::fs::read(desk.path(kind)).unwrap();
        let refused = |name: &str, bytes: &[u8]| {
            let path = desk.write(name, bytes);
            for password in [PASSWORD, ""] {
                let store = || file(&path, StoreType::Jks, password);
                Tls::open(&stores(store(), None)).unwrap_err();
                // Without a password the sum of a trust store is not checked, so it may also pass.
                let _: Result<_, _> = Tls::open(&stores(None, store()));
            }
        };
        for length in (0..whole.len()).step_by(whole.len() / 16) {
            refused("beginning", &whole[..length]);
        }
        for at in (3..whole.len()).step_by(whole.len() / 16) {
            let mut bytes = whole.clone();
            bytes[at] ^= 0xff;
            refused("damaged", &bytes);
        }
    }
}

#[test]
fn no_secret_is_ever_shown() {
    let desk = Desk::new();
    let shop = Authority::new("shop");
    let own = shop.issue(&wanted("server", &["localhost"]));
    desk.write("own.pem", own.both());
    desk.run("openssl pkcs8 -topk8 -in own.pem -passout pass:key-secret -out locked.pem");
    desk.run(&format!(
        "openssl pkcs12 -export -in own.pem -passout pass:{PASSWORD} -out own.p12"
    ));
    let body = |pem: &str| pem.lines().nth(1).unwrap().to_owned();
    let plain = std::fs::read(desk.path("own.pem")).unwrap();
    let plain = rcgen::KeyPair::from_pem(std::str::from_utf8(&plain).unwrap())
        .unwrap()
        .serialize_der();
    let bytes = plain[plain.len() / 2..][..8].iter().map(|byte| byte.to_string());
    let secrets = [
        PASSWORD.to_owned(),
        "key-secret".to_owned(),
        body(&own.key),
        bytes.collect::<Vec<_>>().join(", "),
    ];
    let is_clean = |shown: &str| secrets.iter().all(|secret| !shown.contains(secret.as_str()));

    let locked = std::fs::read_to_string(desk.path("locked.pem")).unwrap() + &own.certificate;
    let mut settings = stores(inline(locked), inline(shop.pem()));
    settings.key_password = Some(Secret::new("key-secret"));
    let shown = format!("{:?} {settings:?}", Tls::open(&settings).unwrap());
    assert!(shown.contains("CN=server") && is_clean(&shown), "{shown}");

    // With one thing wrong each.
    settings.key_password = Some(Secret::new("key-secret-"));
    assert!(is_clean(&refusal(&settings)));
    let path: &Path = &desk.path("own.p12");
    assert!(is_clean(&refusal(&stores(
        file(path, StoreType::Pem, PASSWORD),
        None
    ))));
    assert!(is_clean(&refusal(&stores(
        file(path, StoreType::Jks, &format!("{PASSWORD}-")),
        None
    ))));
    let blanks = own.both().replace('\n', " ");
    for text in [own.both(), blanks] {
        for (whole, broken) in [
            ("-----END PRIVATE", "-----END PRIVAT"),
            ("KEY-----", "KEY"),
            ("M", "-"),
        ] {
            let line = refusal(&stores(inline(text.replace(whole, broken)), None));
            assert!(is_clean(&line), "{line}");
        }
    }
}

#[test]
fn an_end_can_speak_with_one_that_trusts_it_by_another_kind_of_store() {
    let shop = Authority::new("shop");
    let own = shop.issue(&wanted("server", &["localhost"]));
    let pem = end(&own, &shop.pem());
    let desk = Desk::new();
    desk.write("own.pem", own.both());
    desk.run(&format!(
        "openssl pkcs12 -export -in own.pem -passout pass:{PASSWORD} -out own.p12"
    ));
    let p12 = file(&desk.path("own.p12"), StoreType::Pkcs12, PASSWORD);
    let other = Tls::open(&stores(p12, inline(shop.pem()))).unwrap();
    assert!(meet(&pem, &other, "localhost").is_connected() && meet(&other, &pem, "localhost").is_connected());
}
