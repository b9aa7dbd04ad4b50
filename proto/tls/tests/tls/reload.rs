//! Files that are replaced while a node runs.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::Arc;

use metadata::config::{StoreType, TlsSettings};
use tls::Tls;

use crate::pki::{Authority, Desk, Issued, end, file, meet, settings, wanted};

fn of_files(own: &Path, trusted: &Path) -> TlsSettings {
    TlsSettings {
        key_store: file(own, StoreType::Pem, ""),
        trust_store: file(trusted, StoreType::Pem, ""),
        ..settings()
    }
}

fn open(own: &Path, trusted: &Path) -> Arc<Tls> {
    Tls::open(&of_files(own, trusted)).unwrap()
}

fn server(authority: &Authority) -> Issued {
    authority.issue(&wanted("server", &["localhost"]))
}

#[test]
fn a_new_key_and_new_authorities_are_taken_one_after_the_other() {
    let (desk, old, new) = (Desk::new(), Authority::new("old"), Authority::new("new"));
    let own = desk.write("own.pem", server(&old).both());
    let trusted = desk.write("trusted.pem", old.pem());
    let node = open(&own, &trusted);
    let (old_client, new_client) = (end(&server(&old), &old.pem()), end(&server(&new), &new.pem()));
    let is_let_in = |client: &Tls| meet(client, &node, "localhost");
    assert!(is_let_in(&old_client).is_connected());
    let before = node.server().unwrap();

    node.refresh();
    assert!(
        Arc::ptr_eq(&before, &node.server().unwrap()),
        "nothing has changed"
    );

    desk.write("own.pem", server(&new).both());
    node.refresh();
    // It shows the new certificate, and still trusts the old clients alone.
    let met = is_let_in(&new_client);
    assert!(met.by_server.unwrap_err().contains("issued by none"));
    assert!(met.by_client.unwrap_err().contains("is not trusted there"));

    desk.write("trusted.pem", new.pem());
    node.refresh();
    assert!(is_let_in(&new_client).is_connected());
    assert!(!is_let_in(&old_client).is_connected());
    assert_eq!(node.trouble(), None);
}

/// As Kubernetes replaces a secret: `own.pem` leads to `..data/own.pem`, and `..data` is swapped for another link.
#[test]
fn a_link_on_the_way_may_be_swapped() {
    let (desk, shop) = (Desk::new(), Authority::new("shop"));
    let certificates = [server(&shop), server(&shop)];
    for (version, issued) in ["..1", "..2"].into_iter().zip(&certificates) {
        fs::create_dir(desk.path(version)).unwrap();
        desk.write(&format!("{version}/own.pem"), issued.both());
        desk.write(&format!("{version}/ca.pem"), shop.pem());
    }
    symlink("..1", desk.path("..data")).unwrap();
    symlink("..data/own.pem", desk.path("own.pem")).unwrap();
    symlink("..data/ca.pem", desk.path("ca.pem")).unwrap();
    let node = open(&desk.path("own.pem"), &desk.path("ca.pem"));
    let before = node.server().unwrap();

    symlink("..2", desk.path("..new")).unwrap();
    fs::rename(desk.path("..new"), desk.path("..data")).unwrap();
    node.refresh();

    assert!(!Arc::ptr_eq(&before, &node.server().unwrap()));
    let client = end(&server(&shop), &certificates[1].certificate);
    assert!(meet(&client, &node, "localhost").is_connected());
}

#[test]
fn a_bad_file_keeps_what_was_good_until_it_is_mended() {
    let (desk, shop) = (Desk::new(), Authority::new("shop"));
    let (old, new) = (server(&shop), server(&shop));
    let own = desk.write("own.pem", old.both());
    let trusted = desk.write("trusted.pem", shop.pem());
    let node = open(&own, &trusted);
    let before = node.server().unwrap();
    let client = end(&old, &shop.pem());
    let trouble_with = |text: &str| {
        desk.write("own.pem", text);
        node.refresh();
        assert!(Arc::ptr_eq(&before, &node.server().unwrap()));
        assert!(meet(&client, &node, "localhost").is_connected());
        let trouble = node.trouble().unwrap();
        let place = format!("ssl.keystore.location={}: ", own.display());
        trouble
            .strip_prefix(&place)
            .unwrap_or_else(|| panic!("{trouble}"))
            .to_owned()
    };

    // Half written, without its key, and with another's.
    assert_eq!(
        trouble_with(&new.both()[..400]),
        "the block CERTIFICATE has no end"
    );
    assert_eq!(trouble_with(&new.certificate), "there is no private key in it");
    let mixed = old.key.clone() + &new.certificate;
    assert_eq!(
        trouble_with(&mixed),
        "the private key in it does not belong to the certificate"
    );
    fs::remove_file(&own).unwrap();
    node.refresh();
    assert!(node.trouble().unwrap().contains("No such file"));

    desk.write("own.pem", old.both());
    node.refresh();
    assert_eq!(node.trouble(), None);
    assert!(Arc::ptr_eq(&before, &node.server().unwrap()));

    desk.write("own.pem", new.both());
    node.refresh();
    assert_eq!(node.trouble(), None);
    assert!(!Arc::ptr_eq(&before, &node.server().unwrap()));
}

#[test]
fn another_subject_or_a_lost_name_is_taken_only_where_that_is_allowed() {
    let (desk, shop) = (Desk::new(), Authority::new("shop"));
    let names = ["localhost", "a.example"];
    let first = shop.issue(&wanted("server", &names)).both();
    let other_subject = shop.issue(&wanted("other", &names)).both();
    let fewer_names = shop.issue(&wanted("server", &["localhost"])).both();
    let more_names = shop
        .issue(&wanted("server", &["a.example", "b.example", "localhost"]))
        .both();
    let trusted = desk.write("trusted.pem", shop.pem());
    let own = desk.path("own.pem");
    let replaced = |by: &str, allows: fn(&mut TlsSettings)| {
        desk.write("own.pem", &first);
        let mut settings = of_files(&own, &trusted);
        allows(&mut settings);
        let node = Tls::open(&settings).unwrap();
        desk.write("own.pem", by);
        node.refresh();
        node.trouble()
    };
    let nothing = |_: &mut TlsSettings| {};

    let subject = replaced(&other_subject, nothing).unwrap();
    assert!(subject.ends_with("is that of CN=other, not of CN=server; ssl.allow.dn.changes=true allows it"));
    assert_eq!(
        replaced(&other_subject, |settings| settings.allow_dn_changes = true),
        None
    );
    let names = replaced(&fewer_names, nothing).unwrap();
    assert!(names.ends_with("lacks DNS:a.example; ssl.allow.san.changes=true allows it"));
    assert_eq!(
        replaced(&fewer_names, |settings| settings.allow_san_changes = true),
        None
    );
    assert_eq!(replaced(&more_names, nothing), None);
}

#[test]
fn certificates_in_use_are_listed_with_their_key_and_end() {
    let (desk, root) = (Desk::new(), Authority::new("root"));
    let middle = root.below("middle");
    let mut params = wanted("server", &["localhost"]);
    params.not_after = rcgen::date_time_ymd(3001, 2, 3);
    let own = middle.issue(&params).both() + &middle.pem();
    let node = open(
        &desk.write("own.pem", own),
        &desk.write("trusted.pem", root.pem()),
    );

    let listed = node.certificates();

    let shown: Vec<_> = listed
        .iter()
        .map(|one| (one.key.as_str(), one.subject.as_str()))
        .collect();
    let (own, trusted) = ("ssl.keystore.location", "ssl.truststore.location");
    assert_eq!(
        shown,
        [(own, "CN=server"), (own, "CN=middle"), (trusted, "CN=root")]
    );
    assert_eq!(listed[0].not_after, 32_538_067_200_000);
}

/// Whoever is no longer trusted must not come back by a session of before, in either version of the protocol.
#[test]
fn no_session_outlives_the_trust_in_it() {
    use metadata::config::TlsVersion;
    for version in [TlsVersion::V1_2, TlsVersion::V1_3] {
        let (desk, old, new) = (Desk::new(), Authority::new("old"), Authority::new("new"));
        let own = desk.write("own.pem", server(&old).both());
        let trusted = desk.write("trusted.pem", old.pem());
        let mut settings = of_files(&own, &trusted);
        settings.versions = vec![version];
        let node = Tls::open(&settings).unwrap();
        let client = crate::reasons::resuming(&old, &server(&old));
        assert_eq!(crate::reasons::connect(&client, &node), "connected");

        desk.write("trusted.pem", new.pem());
        node.refresh();

        assert!(crate::reasons::connect(&client, &node).contains("issued by none"));
    }
}

#[test]
fn a_key_store_may_be_a_mounted_secret_and_half_of_a_new_one_is_not_taken() {
    let (desk, shop) = (Desk::new(), Authority::new("shop"));
    let (first, second) = (server(&shop), server(&shop));
    let (secret, trusted) = (desk.path(""), desk.write("ca.crt", shop.pem()));
    desk.write("tls.key", first.key.trim_end());
    let refused = Tls::open(&of_files(&secret, &trusted)).unwrap_err().to_string();
    assert!(refused.contains("tls.crt: No such file"), "{refused}");
    desk.write("tls.crt", &first.certificate);
    let node = open(&secret, &trusted);
    let before = node.server().unwrap();

    desk.write("tls.key", &second.key);
    node.refresh();
    assert!(node.trouble().is_some() && Arc::ptr_eq(&before, &node.server().unwrap()));
    desk.write("tls.crt", &second.certificate);
    node.refresh();
    assert!(node.trouble().is_none() && !Arc::ptr_eq(&before, &node.server().unwrap()));
    assert!(meet(&end(&first, &shop.pem()), &node, "localhost").is_connected());
}
