//! Tests for the log events about replaced files and expiring certificates.

use std::path::{Path, PathBuf};

use certificates::{cert_params, self_signed};
use config::{ClientAuth, Store, StoreType, TlsVersion};
use rcgen::date_time_ymd;
use tempfile::TempDir;

use super::*;

const DAY: i64 = 24 * 60 * 60;

/// Returns a self-signed certificate with this validity period, and its key.
fn self_signed_pem(from: (i32, u8, u8), until: (i32, u8, u8)) -> String {
    let mut params = cert_params("a", &["a.example"]);
    params.not_before = date_time_ymd(from.0, from.1, from.2);
    params.not_after = date_time_ymd(until.0, until.1, until.2);
    let issued = self_signed(&params);
    issued.certificate + &issued.key
}

fn at(year: i32, month: u8, day: u8) -> i64 {
    date_time_ymd(year, month, day).unix_timestamp()
}

fn temp_store(text: &str) -> (TempDir, PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("own.pem");
    std::fs::write(&path, text).unwrap();
    (dir, path)
}

fn settings(path: &Path) -> TlsSettings {
    TlsSettings {
        prefix: "listener.name.outside.".to_owned(),
        key_store: Some(Store::File {
            path: path.to_owned(),
            store_type: StoreType::Pem,
            password: None,
        }),
        key_password: None,
        trust_store: None,
        client_auth: ClientAuth::None,
        versions: vec![TlsVersion::V1_3],
        cipher_suites: Vec::new(),
        verify_hostname: true,
        principal_mapping_rules: "DEFAULT".to_owned(),
        allow_dn_changes: false,
        allow_san_changes: false,
    }
}

#[test]
fn persistent_reload_error_is_logged_once_and_a_renewal_immediately() {
    let first = self_signed_pem((2030, 1, 1), (2040, 1, 1));
    let (_dir, path) = temp_store(&first);
    let now = at(2031, 1, 1);
    let tls = Tls::open_at(&settings(&path), now).unwrap();
    let prefix = format!("listener.name.outside.ssl.keystore.location={}", path.display());
    assert_eq!(tls.refresh_at(now), []);

    // The file is partly written, and is complete at the next poll.
    std::fs::write(&path, &first[..100]).unwrap();
    assert_eq!(tls.refresh_at(now), []);
    assert!(tls.reload_error().is_some());
    std::fs::write(&path, self_signed_pem((2030, 1, 1), (2035, 1, 1))).unwrap();
    let reported =
        format!("{prefix}: a new certificate is in use, with subject CN=a, valid until 2035-01-01 00:00 UTC");
    assert_eq!(tls.refresh_at(now), [ReloadEvent::Info(reported)]);
    assert_eq!(tls.reload_error(), None);

    std::fs::write(&path, "nothing").unwrap();
    assert_eq!(tls.refresh_at(now), []);
    let reported = tls.refresh_at(now);
    assert!(
        matches!(&reported[..], [ReloadEvent::Warning(text)] if text.starts_with(&prefix) && text.ends_with("stays in use"))
    );
    assert_eq!(tls.refresh_at(now), []);
}

#[test]
fn future_certificate_is_loaded_once_it_becomes_valid() {
    let (_dir, path) = temp_store(&self_signed_pem((2030, 1, 1), (2040, 1, 1)));
    let tls = Tls::open_at(&settings(&path), at(2031, 1, 1)).unwrap();

    std::fs::write(&path, self_signed_pem((2032, 1, 1), (2039, 1, 1))).unwrap();
    tls.refresh_at(at(2031, 12, 31));
    assert!(tls.reload_error().unwrap().contains("valid only from 2032-01-01"));
    tls.refresh_at(at(2032, 1, 1));

    assert_eq!(tls.reload_error(), None);
    assert_eq!(tls.certificates()[0].not_after, at(2039, 1, 1) * 1000);
}

#[test]
fn expiry_warning_is_logged_daily_and_at_expiry() {
    let (_dir, path) = temp_store(&self_signed_pem((2030, 1, 1), (2040, 1, 31)));
    let end = at(2040, 1, 31);
    let tls = Tls::open_at(&settings(&path), end - 60 * DAY).unwrap();
    let event_count = |now| tls.refresh_at(now).len();

    assert_eq!(event_count(end - 31 * DAY), 0);
    assert_eq!(event_count(end - 29 * DAY), 1);
    assert_eq!(event_count(end - 29 * DAY + 3600), 0);
    assert_eq!(event_count(end - 28 * DAY), 1);
    assert_eq!(event_count(end - 60), 1);
    let ended = "listener.name.outside.ssl.keystore.location: the certificate of CN=a expired at 2040-01-31 00:00 UTC; renew it";
    assert_eq!(tls.refresh_at(end + 1), [ReloadEvent::Warning(ended.to_owned())]);
    assert_eq!(event_count(end + 60), 0);
    assert_eq!(event_count(end + DAY + 1), 1);
}

#[test]
fn events_of_a_shared_file_are_logged_once() {
    let (_dir, path) = temp_store(&self_signed_pem((2030, 1, 1), (2040, 1, 1)));
    let now = at(2031, 1, 1);
    let mut others = settings(&path);
    others.prefix = String::new();
    others.client_auth = ClientAuth::Required;
    let all = [settings(&path), others].map(|settings| Tls::open_at(&settings, now).unwrap());

    std::fs::write(&path, self_signed_pem((2030, 1, 1), (2031, 1, 20))).unwrap();
    let reported = reload_all(&all, now);

    // One event for the new certificate, and one for its approaching expiry.
    assert!(
        matches!(&reported[..], [ReloadEvent::Info(_), ReloadEvent::Warning(_)]),
        "{reported:?}"
    );
    for tls in &all {
        assert_eq!(tls.certificates()[0].not_after, at(2031, 1, 20) * 1000);
    }
}

#[tokio::test]
async fn reload_loop_keeps_polling() {
    let until = |year| self_signed_pem((2020, 1, 1), (year, 1, 1));
    let (_dir, path) = temp_store(&until(4000));
    let tls = Tls::open(&settings(&path)).unwrap();
    let keeper = tokio::spawn(Tls::reload_loop(vec![tls.clone()]));
    let mut ticker = tokio::time::interval(Duration::from_millis(20));

    for year in [4001, 4002] {
        std::fs::write(&path, until(year)).unwrap();
        while tls.certificates()[0].not_after != at(year, 1, 1) * 1000 {
            ticker.tick().await;
        }
    }

    keeper.abort();
}
