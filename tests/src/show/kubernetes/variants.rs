//! The chart by Helm, with other values than its own.

use std::fs;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::release::{NODES, first_record, pods};
use super::scaling::until_it_has;
use super::site::{Namespace, Site, is_kept, until};
use crate::access::{Access, Login};
use crate::certificates::Authority;
use crate::process::Process;
use crate::{chart, clients, told};

/// A release in a namespace of its own.
struct Installed {
    home: Namespace,
    files: tempfile::TempDir,
}

impl Installed {
    /// Nothing is installed yet.
    fn in_namespace(end: &str) -> Result<Installed> {
        Ok(Installed {
            home: Namespace::create(&format!("millrace-show-{end}"))?,
            files: tempfile::tempdir()?,
        })
    }

    /// Up to the first record.
    fn install(&self, site: &Site, mut values: Value) -> Result<String> {
        let (repository, tag) = site.image.rsplit_once(':').context("a tag")?;
        values["image"] = json!({ "repository": repository, "tag": tag });
        let began = Instant::now();
        chart::helm(&format!("install --namespace {} millrace", self.home.0), &values)?;
        first_record(&self.home)?;
        Ok(format!(
            "first record after {:.1} s",
            began.elapsed().as_secs_f64()
        ))
    }

    fn secret(&self, name: &str, key: &str) -> Result<String> {
        let mut command = self.home.command(&format!("get secret {name}"))?;
        command.arg(format!("--template={{{{index .data {key:?} | base64decode}}}}"));
        Ok(String::from_utf8(clients::run(command, &[])?)?)
    }

    /// The way in for the user of one Secret, who trusts the authority of another.
    fn access(&self, bootstrap: &str, admin: &str, trust: &str) -> Result<Access> {
        let trusted = self.files.path().join("ca.crt");
        fs::write(&trusted, self.secret(trust, "ca.crt")?)?;
        Ok(Access::by_tls(bootstrap, &trusted).logging_in(&Login::Password {
            mechanism: "SCRAM-SHA-512",
            user: self.secret(admin, "username")?,
            password: self.secret(admin, "password")?,
        }))
    }

    /// Has kcat write and read through `kubectl port-forward`.
    fn forwarded(&self, access: &Access) -> Result<()> {
        let log = self.files.path().join("forward.log");
        let _forward = Process::start(self.home.command("port-forward millrace-broker-0 9094")?, &log)?;
        until("the port is forwarded", || {
            fs::read_to_string(&log)?.find("Forwarding").context("not yet")
        })?;
        clients::kcat_produce(access.clone(), "forwarded", "none", b"one\n")?;
        ensure!(clients::kcat_consume(access.clone(), "forwarded", 0, 1)? == b"one\n");
        Ok(())
    }
}

impl Drop for Installed {
    fn drop(&mut self) {
        if let (false, Ok(mut helm)) = (is_kept(), chart::tool("helm")) {
            // For what is outside of the namespace; there is nothing where the install failed.
            let _ = helm
                .args(["uninstall", "millrace", "--namespace", &self.home.0])
                .output();
        }
    }
}

/// With `laptop.yaml`, as its first lines say.
pub fn laptop(site: &Site) -> Result<String> {
    let release = Installed::in_namespace("laptop")?;
    let first = release.install(site, chart::values("laptop.yaml")?)?;
    release.forwarded(&Access::from("localhost:9094"))?;
    Ok(format!("{first}; kcat writes and reads at localhost:9094"))
}

/// From this machine, which must reach those of the cluster.
pub fn node_port(site: &Site) -> Result<String> {
    let release = Installed::in_namespace("external")?;
    let first = release.install(site, json!({ "external": { "type": "NodePort" } }))?;
    let located = release
        .home
        .kubectl("logs millrace-broker-0 -c locate")?
        .replace('\\', "");
    let address = located
        .lines()
        .find_map(|line| line.split_once("EXTERNAL://"))
        .context("no address")?
        .1;
    let access = release.access(address, "millrace-admin", "millrace-trust")?;
    let leaders = told::create(&access, "outside", 3)?;
    for partition in ["0", "1", "2"] {
        let mut kcat = clients::kcat(&access);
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

/// A certificate of another authority, and a password that means something to each syntax on its way.
pub fn given_secrets(site: &Site) -> Result<String> {
    let (release, authority) = (Installed::in_namespace("given")?, Authority::new("shop")?);
    let name = |start: &str| format!("{start}.{}.svc.cluster.local", release.home.0);
    let names = [
        &name("*.millrace-broker"),
        &name("*.millrace-controller"),
        &name("millrace"),
        "localhost",
    ];
    let both = authority.certify("nodes", &names)?;
    let (key, certificate) = both.split_at(both.find("-----BEGIN CERTIFICATE").context("a certificate")?);
    for (name, texts) in [
        (
            "nodes",
            json!({ "tls.key": key, "tls.crt": certificate, "ca.crt": authority.certificate }),
        ),
        (
            "boss",
            json!({ "username": "boss", "password": "a,b] =c;$(POD)" }),
        ),
    ] {
        let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name }, "stringData": texts });
        release.home.give("create -f -", secret)?;
    }
    let (mut values, given) = (
        chart::values("laptop.yaml")?,
        json!({ "secret": "nodes", "subject": "CN=nodes" }),
    );
    values["tls"] = json!({ "source": "existing", "existing": { "broker": given, "controller": given } });
    values["admin"] = json!({ "existingSecret": "boss" });
    values["clients"] = json!({});
    values["external"]["protocol"] = json!("SASL_SSL");
    let first = release.install(site, values)?;
    release.forwarded(&release.access("localhost:9094", "boss", "nodes")?)?;
    ensure!(
        pods(&release.home, "pods")?.len() == pods(&release.home, NODES)?.len(),
        "something keeps Secrets"
    );
    Ok(format!("{first}; the given user logs in"))
}

/// By the values of the chart, from one node of each kind and back.
pub fn scaled(site: &Site) -> Result<String> {
    let release = Installed::in_namespace("scaled")?;
    let mut values = chart::values("laptop.yaml")?;
    values["external"] = json!({});
    release.install(site, values)?;
    let millrace = |line: &str| {
        release
            .home
            .kubectl(&format!("exec millrace-broker-0 -- millrace {line}"))
    };
    let steps = [[3, 2], [5, 2], [3, 1], [1, 1]];
    for [controllers, brokers] in steps {
        let values = json!({ "controller": { "replicas": controllers }, "broker": { "replicas": brokers } });
        chart::helm(
            &format!("upgrade --reuse-values --namespace {} millrace", release.home.0),
            &values,
        )?;
        release
            .home
            .kubectl("rollout status statefulset --timeout=240s")?;
        until_it_has(&release.home, [controllers, brokers])?;
        millrace("partition balance --execute")?;
    }
    ensure!(millrace("consume orders --from-beginning --exit-at-end")? == "hello");
    Ok(format!(
        "controllers and brokers: [1, 1], then {steps:?}; the first record is there"
    ))
}
