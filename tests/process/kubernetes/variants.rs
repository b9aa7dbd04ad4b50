//! Helm installations of the chart with non-default values.
#![cfg(feature = "nightly")]

use std::fs;

use anyhow::{Context, Result, ensure};
use harness::certificates::CertificateAuthority;
use harness::client_config::{ConnectionConfig, SaslCredentials};
use harness::clients;
use harness::process::Process;
use harness::tools::{chart, kcat, librdkafka};
use serde_json::{Value, json};

use super::helm;
use super::kube_cluster::{KubeCluster, Namespace, until};
use super::release::{NODES, pods};

/// A release in a namespace of its own.
pub struct HelmRelease {
    pub namespace: Namespace,
    files: tempfile::TempDir,
}

impl HelmRelease {
    /// Creates the namespace without installing anything.
    pub fn in_namespace(suffix: &str) -> Result<HelmRelease> {
        Ok(HelmRelease {
            namespace: Namespace::create(&format!("millrace-test-{suffix}"))?,
            files: tempfile::tempdir()?,
        })
    }

    /// Installs the chart and produces the first record.
    pub fn install(&self, kube: &KubeCluster, values: Value) -> Result<String> {
        helm::install(&self.namespace, kube, values)
    }

    /// Returns a decoded entry of a Secret.
    pub fn secret(&self, name: &str, key: &str) -> Result<String> {
        let mut command = self.namespace.command(&format!("get secret {name}"))?;
        command.arg(format!("--template={{{{index .data {key:?} | base64decode}}}}"));
        Ok(String::from_utf8(clients::run(command, &[])?)?)
    }

    /// Returns a client configuration with the user of the Secret `admin` and the CA of the Secret `trust`.
    pub fn client_config(&self, bootstrap: &str, admin: &str, trust: &str) -> Result<ConnectionConfig> {
        let trusted = self.files.path().join("ca.crt");
        fs::write(&trusted, self.secret(trust, "ca.crt")?)?;
        Ok(
            ConnectionConfig::tls(bootstrap, &trusted).with_sasl(&SaslCredentials::Password {
                mechanism: "SCRAM-SHA-512",
                user: self.secret(admin, "username")?,
                password: self.secret(admin, "password")?,
            }),
        )
    }

    /// Produces and consumes with kcat through `kubectl port-forward`.
    pub fn check_port_forward(&self, client_config: &ConnectionConfig) -> Result<()> {
        let dir = tempfile::tempdir()?;
        let log = dir.path().join("forward.log");
        let _forward = Process::start(
            self.namespace.command("port-forward millrace-broker-0 9094")?,
            &log,
        )?;
        until("the port is forwarded", || {
            fs::read_to_string(&log)?.find("Forwarding").context("not yet")
        })?;
        kcat::produce(client_config.clone(), "forwarded", "none", b"one\n")?;
        ensure!(kcat::consume(client_config.clone(), "forwarded", 0, 1)? == b"one\n");
        Ok(())
    }
}

impl Drop for HelmRelease {
    fn drop(&mut self) {
        helm::uninstall(&self.namespace);
    }
}

/// Installs with `laptop.yaml`, as its header describes.
pub fn laptop(kube: &KubeCluster) -> Result<String> {
    let release = HelmRelease::in_namespace("laptop")?;
    let first = release.install(kube, chart::values("laptop.yaml")?)?;
    release.check_port_forward(&ConnectionConfig::from("localhost:9094"))?;
    Ok(format!("{first}; kcat writes and reads at localhost:9094"))
}

/// Runs an application with its own user in another namespace, then replaces the admin Secret and runs `helm test`.
pub fn application(kube: &KubeCluster) -> Result<String> {
    let shop = Namespace::create("millrace-test-shop")?;
    let (release, mut values) = (HelmRelease::in_namespace("users")?, chart::values("laptop.yaml")?);
    values["clients"] = json!({});
    values["provisioning"] = json!({
        "topics": [{ "name": "carts" }],
        "users": [{ "name": "shop", "namespace": shop.0 }],
        "acls": [{ "allow": "User:shop", "operations": ["read"], "topic": "orders" }],
    });
    let first = release.install(kube, values)?;
    let namespace = &release.namespace;
    namespace.kubectl("wait job --all --for=condition=Complete --timeout=240s")?;
    namespace.kubectl("exec millrace-broker-0 -- millrace topic describe carts")?;
    let spec = json!({
        "restartPolicy": "OnFailure",
        "containers": [{
            "name": "app",
            "image": kube.image,
            "command": ["millrace", "consume", "orders", "--from-beginning", "--exit-at-end"],
            "env": [{ "name": "MILLRACE_COMMAND_CONFIG", "value": "/kafka/client.properties" }],
            "volumeMounts": [{ "name": "kafka", "mountPath": "/kafka" }],
        }],
        "volumes": [{ "name": "kafka", "secret": { "secretName": "millrace-user-shop" } }],
    });
    shop.kubectl_with_input(
        "create -f -",
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "app" }, "spec": spec }),
    )?;
    shop.kubectl("wait pod/app --for=jsonpath={.status.phase}=Succeeded --timeout=240s")?;
    ensure!(shop.kubectl("logs app")?.contains("hello"));
    namespace.kubectl("delete secret millrace-admin")?;
    until("the new admin password is set", || {
        let log = namespace.kubectl("logs deployment/millrace-secrets")?;
        log.matches("set the password of admin")
            .nth(1)
            .map(drop)
            .context("not yet")
    })?;
    let mut test = chart::tool("helm")?;
    test.args(["test", "millrace", "--namespace", &namespace.0]);
    clients::run(test, &[])?;
    Ok(format!(
        "{first}; the application reads it; `helm test` passes with a new admin Secret"
    ))
}

/// Connects through a NodePort. This machine must be able to reach the cluster's nodes.
pub fn node_port(kube: &KubeCluster) -> Result<String> {
    let release = HelmRelease::in_namespace("external")?;
    let first = release.install(kube, json!({ "external": { "type": "NodePort" } }))?;
    let located = release
        .namespace
        .kubectl("logs millrace-broker-0 -c locate")?
        .replace('\\', "");
    let address = located
        .lines()
        .find_map(|line| line.split_once("EXTERNAL://"))
        .context("no address")?
        .1;
    let client_config = release.client_config(address, "millrace-admin", "millrace-trust")?;
    let leaders = librdkafka::create_topic(&client_config, "outside", 3)?;
    for partition in ["0", "1", "2"] {
        let mut kcat = kcat::command(&client_config);
        kcat.args([
            "-P",
            "-t",
            "outside",
            "-p",
            partition,
            "-X",
            "ssl.endpoint.identification.algorithm=https",
        ]);
        clients::run(kcat, b"one\n")?;
    }
    Ok(format!(
        "{first}; kcat begins at {address} and writes to brokers {leaders:?}, by TLS with a login"
    ))
}

/// Installs with a certificate from another CA, and a password with characters that are special in every syntax it
/// passes through.
pub fn existing_secrets(kube: &KubeCluster) -> Result<String> {
    let (release, ca) = (
        HelmRelease::in_namespace("given")?,
        CertificateAuthority::new("shop")?,
    );
    let name = |start: &str| format!("{start}.{}.svc.cluster.local", release.namespace.0);
    let names = [
        &name("*.millrace-broker"),
        &name("*.millrace-controller"),
        &name("millrace"),
        "localhost",
    ];
    let both = ca.issue("nodes", &names)?;
    let (key, certificate) = both.split_at(both.find("-----BEGIN CERTIFICATE").context("a certificate")?);
    for (name, texts) in [
        (
            "nodes",
            json!({ "tls.key": key, "tls.crt": certificate, "ca.crt": ca.certificate }),
        ),
        (
            "boss",
            json!({ "username": "boss", "password": "a,b] =c;$(POD)\",d" }),
        ),
    ] {
        let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name }, "stringData": texts });
        release.namespace.kubectl_with_input("create -f -", secret)?;
    }
    let (mut values, given) = (
        chart::values("laptop.yaml")?,
        json!({ "secret": "nodes", "subject": "CN=nodes" }),
    );
    values["tls"] = json!({ "source": "existing", "existing": { "broker": given, "controller": given } });
    values["admin"] = json!({ "existingSecret": "boss" });
    values["clients"] = json!({});
    values["external"]["protocol"] = json!("SASL_SSL");
    let first = release.install(kube, values)?;
    release.check_port_forward(&release.client_config("localhost:9094", "boss", "nodes")?)?;
    ensure!(
        pods(&release.namespace, "pods")?.len() == pods(&release.namespace, NODES)?.len(),
        "something keeps Secrets"
    );
    Ok(format!("{first}; the given user logs in"))
}

/// Scales through chart values, from one node of each kind and back.
pub fn scaled(kube: &KubeCluster) -> Result<String> {
    let release = HelmRelease::in_namespace("scaled")?;
    let mut values = chart::values("laptop.yaml")?;
    values["external"] = json!({});
    release.install(kube, values)?;
    let millrace = |line: &str| {
        release
            .namespace
            .kubectl(&format!("exec millrace-broker-0 -- millrace {line}"))
    };
    let steps = [[3, 2], [5, 2], [3, 1], [1, 1]];
    for [controllers, brokers] in steps {
        helm::scale(&release.namespace, [controllers, brokers])?;
        millrace("partition balance --execute")?;
    }
    ensure!(millrace("consume orders --from-beginning --exit-at-end")? == "hello");
    Ok(format!(
        "controllers and brokers: [1, 1], then {steps:?}; the first record is there"
    ))
}
