//! The chart's `provisioning`: passwords from Secrets of the user, policies and subjects.
#![cfg(feature = "nightly")]

use anyhow::{Context, Result, ensure};
use harness::tools::chart;
use serde_json::{Value, json};

use super::helm;
use super::kube_cluster::{KubeCluster, Namespace, until};
use super::variants::HelmRelease;

/// Follows a Secret in another namespace from its absence through a rotation to the removal of the release.
pub fn password_secret(kube: &KubeCluster) -> Result<String> {
    let vault = Namespace::create("millrace-test-vault")?;
    let release = HelmRelease::in_namespace("passwords")?;
    let mut values = chart::values("laptop.yaml")?;
    values["external"]["protocol"] = json!("SASL_SSL");
    let source = json!({ "name": "login", "namespace": vault.0, "key": "word" });
    values["provisioning"] = json!({ "users": [{ "name": "shop", "passwordSecret": source }] });
    release.install(kube, values)?;
    let logged = |text: &str| {
        until(text, || {
            let log = release.namespace.kubectl("logs deployment/millrace-secrets")?;
            ensure!(log.contains(text) && !log.contains("sesame"), "{log}");
            Ok(())
        })
    };
    let store = |key: &str, password: &str| {
        let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "login" }, "stringData": { key: password } });
        vault.kubectl_with_input("apply -f -", secret)
    };
    let client_with = |password: &str| {
        until("the user's Secret has the password", || {
            ensure!(release.secret("millrace-user-shop", "password")? == password);
            release.client_config("localhost:9094", "millrace-user-shop", "millrace-trust")
        })
    };

    logged("user shop: the Secret millrace-test-vault/login does not exist")?;
    store("other", "sesame")?;
    logged("the Secret millrace-test-vault/login has no key word")?;
    store("word", "sesame 1")?;
    let first = client_with("sesame 1")?;
    until("the first password works", || release.check_port_forward(&first))?;
    store("word", "sesame\";2")?;
    let stored = vault.get("secret login")?;
    let second = client_with("sesame\";2")?;
    until("the second password works", || {
        release.check_port_forward(&second)
    })?;
    let rejected = release
        .check_port_forward(&first)
        .err()
        .context("the first password still works")?;
    ensure!(
        format!("{rejected:#}").contains("SASL authentication error"),
        "{rejected:#}"
    );
    helm::uninstall(&release.namespace);
    ensure!(vault.get("secret login")? == stored, "the Secret was changed");
    Ok("the log names the missing Secret and key; the password works, and after a rotation only the new one; \
        the Secret is unchanged after the uninstall".to_owned())
}

/// Adds policies and subjects to a running release, in the upgrade that turns the schema registry on.
pub fn policies_and_subjects(kube: &KubeCluster) -> Result<String> {
    let release = HelmRelease::in_namespace("policies")?;
    release.install(kube, chart::values("laptop.yaml")?)?;
    let namespace = &release.namespace;
    let millrace = |line: &str| namespace.kubectl(&format!("exec millrace-broker-0 -- millrace {line}"));
    let upgrade = |provisioning: Value| {
        let line = format!(
            "upgrade --reuse-values --wait --wait-for-jobs --namespace {} millrace",
            namespace.0
        );
        chart::helm(
            &line,
            &json!({ "schemaRegistry": { "enabled": true }, "provisioning": provisioning }),
        )
    };
    let order = json!({ "type": "record", "name": "Order", "fields": [{ "name": "total", "type": "long" }] });
    millrace("policy set manual --topic-prefix manual. --partitions ..2")?;

    upgrade(json!({
        "prune": true,
        "subjects": [
            { "name": "shop.orders-value", "compatibility": "FULL", "schema-file": "order.avsc" },
            { "name": "shop.orders-key", "schema": "\"string\"" },
        ],
        "schemaFiles": { "order.avsc": format!("{order:#}\n") },
    }))?;
    let failed = namespace.kubectl("get jobs -o jsonpath={.items[*].status.failed}")?;
    ensure!(
        failed.is_empty(),
        "the Job did not wait for the registry: {failed} pods failed"
    );
    ensure!(
        millrace("policy list")?.contains("manual"),
        "a policy was pruned although none is listed"
    );

    upgrade(json!({
        "subjects": [],
        "policies": [{ "name": "shop", "topic-prefix": "shop.", "partitions": "..4" }],
        "topics": [{ "name": "shop.orders", "partitions": 4 }],
    }))?;
    let exported = millrace("export")?;
    for text in [
        "name: shop.orders\n",
        "name: shop.orders-key",
        "compatibility: FULL",
        "total",
    ] {
        ensure!(exported.contains(text), "no {text:?} in {exported}");
    }
    ensure!(!exported.contains("manual"), "{exported}");
    let rejected = millrace("topic create shop.carts --partitions 5")
        .err()
        .context("the policy has no effect")?;
    ensure!(
        format!("{rejected:#}").contains("POLICY_VIOLATION"),
        "{rejected:#}"
    );
    Ok("two subjects are registered at the first attempt and never pruned; the policy rejects a topic, and replaces \
        the unlisted one".to_owned())
}
