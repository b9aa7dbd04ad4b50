//! Tests of the users' Secrets, and of which Secrets may be changed.

use config::ClientSettings;
use host::WallMs;
use serde_json::{Value, json};

use super::{DAY, FakeApi, SECRETS_ARGS, args};
use crate::certificates::certificate::CertificateInfo;
use crate::kubernetes::api::{secret_entry, set_secret_entry};
use crate::kubernetes::passwords::Passwords;
use crate::kubernetes::secrets::reconcile_users;

const GIVEN_PASSWORD: &str = "--password-from=shop=vault/login/word";

impl FakeApi {
    fn put_given_secret(&self, key: &str, password: &str) {
        let mut secret = json!({ "metadata": { "name": "login", "namespace": "vault" } });
        set_secret_entry(&mut secret, key, password);
        self.put("secrets/vault/login", secret);
    }

    /// Returns a release with an empty Secret `s` for the user `shop`.
    async fn with_user() -> FakeApi {
        let api = FakeApi::default();
        api.reconcile_on_day(SECRETS_ARGS, 0).await.unwrap();
        api.put(
            "secrets/s",
            json!({ "metadata": { "name": "s", "labels": { "app.kubernetes.io/part-of": "r" } } }),
        );
        api
    }

    fn secret(&self, name: &str) -> Value {
        self.0.borrow()[&format!("secrets/{name}")].clone()
    }

    fn entry(&self, key: &str) -> String {
        secret_entry(&self.secret("s"), key).unwrap()
    }

    async fn users_on_day(&self, options: &str, day: i64) -> (Passwords, Vec<String>) {
        let line = format!(
            "{SECRETS_ARGS} {options} --brokers=r:1 --broker-secret=t --client-bootstrap=r:2 --user=shop=s"
        );
        reconcile_users(
            self,
            &args(&line),
            &self.secret("r-broker-tls"),
            WallMs((20_000 + day) * DAY),
        )
        .await
    }
}

#[tokio::test]
async fn a_user_secret_is_filled_once_even_if_another_is_missing() {
    let api = FakeApi::with_user().await;
    let (passwords, errors) = api.users_on_day("--user=lost=gone", 0).await;

    assert!(errors[0].contains("gone is missing"));
    assert_eq!(passwords["shop"].reveal(), api.entry("password"));
    assert_eq!(api.entry("bootstrap.servers"), "r:2");
    assert_eq!(
        api.secret("s")["data"]["ca.crt"],
        api.secret("r-trust")["data"]["ca.crt"]
    );
    assert_eq!(api.users_on_day("", 1).await, (passwords, vec![]));
    assert_eq!(api.1.take(), ["s"]);
}

#[tokio::test]
async fn editing_a_secret_changes_the_password_but_not_the_user() {
    let api = FakeApi::with_user().await;
    let mut secret = api.secret("s");
    set_secret_entry(&mut secret, "username", "root");
    set_secret_entry(&mut secret, "password", "a\";\\");
    api.put("secrets/s", secret);
    let (passwords, _) = api.users_on_day("", 0).await;

    assert_eq!(passwords["shop"].reveal(), "a\";\\");
    assert_ne!(passwords["root"], passwords["shop"]);
    let settings = ClientSettings::parse(&api.entry("client.properties")).unwrap();
    assert!(settings.sasl.is_some() && settings.tls.is_some());
}

#[tokio::test]
async fn a_given_password_is_followed_and_its_secret_is_never_written() {
    let api = FakeApi::with_user().await;
    api.put_given_secret("word", "first");
    assert_eq!(
        api.users_on_day(GIVEN_PASSWORD, 0).await.0["shop"].reveal(),
        "first"
    );

    api.put_given_secret("word", "second");
    assert_eq!(
        api.users_on_day(GIVEN_PASSWORD, 0).await.0["shop"].reveal(),
        "second"
    );
    assert!(api.entry("sasl.jaas.config").contains("second"));
    assert_eq!(api.1.take(), ["s", "s"]);
}

#[tokio::test]
async fn a_missing_given_password_is_named_and_none_is_generated() {
    let api = FakeApi::with_user().await;
    let error = async || {
        let (passwords, mut errors) = api.users_on_day(GIVEN_PASSWORD, 0).await;
        assert!(!passwords.contains_key("shop"));
        errors.remove(0)
    };

    assert!(
        error()
            .await
            .starts_with("user shop: the Secret vault/login does not exist")
    );
    api.put_given_secret("other", "first");
    assert!(error().await.contains("vault/login has no key word"));
    api.put_given_secret("word", "");
    assert!(error().await.contains("word of the Secret vault/login is empty"));
    assert!(api.1.take().is_empty());
}

#[tokio::test]
async fn a_client_certificate_is_issued_and_renewed() {
    let (api, options) = (
        FakeApi::with_user().await,
        "--client-certificates --client-protocol=SSL",
    );
    api.users_on_day(options, 0).await;
    let first = api.entry("tls.crt");
    assert_eq!(CertificateInfo::parse_pem(&first).unwrap().0.subject, "CN=shop");
    assert!(api.entry("client.properties").contains("ssl.keystore.key"));
    api.users_on_day(options, 59).await;
    assert_eq!(api.entry("tls.crt"), first);
    api.users_on_day(options, 61).await;
    assert_ne!(api.entry("tls.crt"), first);
}

#[tokio::test]
async fn an_admin_secret_without_the_annotation_sets_no_password() {
    let api = FakeApi::with_user().await;
    let mut secret = api.secret("r-admin");
    secret["metadata"]["annotations"].take();
    api.put("secrets/r-admin", secret);
    assert!(!api.users_on_day("", 0).await.0.contains_key("root"));
}

#[tokio::test]
async fn a_secret_of_another_owner_is_left_unchanged() {
    let (api, foreign) = (
        FakeApi::default(),
        json!({ "metadata": { "name": "r-broker-tls" } }),
    );
    api.put("secrets/r-broker-tls", foreign.clone());
    let error = api.reconcile_on_day(SECRETS_ARGS, 0).await.unwrap_err();
    assert!(error.contains("tls.source=existing"), "{error}");
    assert_eq!(api.secret("r-broker-tls"), foreign);
}
