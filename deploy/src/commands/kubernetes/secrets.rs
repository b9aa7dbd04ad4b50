//! `kubernetes secrets`: the first user, an authority, and a certificate for each role that is renewed in time.
//!
//! All its state is in the Secrets, so it may end at any moment. Must not replace a password or an authority: the cluster and
//! its clients hold on to the old ones.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use clap::Args;
use host::{Clock as _, Entropy as _, OsClock, OsEntropy, WallMs};
use metadata::config::Role;
use serde_json::{Value, json};

use super::api::{Api, entry, set_entry};
use super::places::host_of;
use crate::commands::certificates::authority::Authority;
use crate::commands::certificates::certificate::{Certificate, day};
use crate::commands::certificates::holder::Holder;
use crate::commands::certificates::list::is_soon;
use crate::commands::certificates::machine::Machine;
use crate::commands::up::password;
use crate::terminal::{say, tell};
use crate::typed::validity;

/// A broker on another machine waits so long for its address to be certified.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);
const AUTHORITY_VALID: Duration = Duration::from_secs(3650 * 24 * 60 * 60);
const OPAQUE: &str = "Opaque";
const TLS: &str = "kubernetes.io/tls";

/// Options of `secrets`.
#[derive(Debug, Args)]
pub struct SecretsArgs {
    /// How the names of the Secrets begin.
    #[arg(long, value_name = "NAME")]
    release: String,
    /// Keep RELEASE-admin, with this user and a drawn password.
    #[arg(long, value_name = "USER")]
    admin: Option<String>,
    /// Keep RELEASE-controller-tls for these names; RELEASE-authority signs, and RELEASE-trust has what clients trust.
    #[arg(long, value_name = "NAME", value_delimiter = ',', requires = "broker_names")]
    controller_names: Vec<Machine>,
    /// The same for RELEASE-broker-tls.
    #[arg(
        long,
        value_name = "NAME",
        value_delimiter = ',',
        requires = "controller_names"
    )]
    broker_names: Vec<Machine>,
    /// Brokers are also certified for the addresses of the Services with these labels.
    #[arg(long, value_name = "SELECTOR", requires = "broker_names")]
    services: Option<String>,
    /// For how long certificates hold: 365d, 12h. They are renewed when a third of it is left.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = validity)]
    valid: Duration,
}

/// Keeps the Secrets for as long as it is polled. What goes wrong is told once, and tried again.
pub async fn keep(api: &impl Api, args: &SecretsArgs) -> Infallible {
    let mut before = Ok(());
    loop {
        let outcome = look(api, args, OsClock::new().wall()).await;
        if outcome != before {
            tell(
                outcome
                    .as_ref()
                    .err()
                    .map_or("all is in order again", String::as_str),
            );
        }
        before = outcome;
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}

/// Makes what is missing, and renews what is due.
pub async fn look(api: &impl Api, args: &SecretsArgs, now: WallMs) -> Result<(), String> {
    let secrets = Secrets { api, args, now };
    // First: a pod waits for what it mounts, but fails for a while over a variable that is missing.
    if let Some(user) = &args.admin
        && secrets.read("admin").await?.is_none()
    {
        let password = password::drawn(&OsEntropy);
        let entries = [("username", user.as_str()), ("password", password.reveal())];
        secrets
            .write(secrets.blank("admin", "kubernetes.io/basic-auth"), &entries)
            .await?;
    }
    if args.broker_names.is_empty() {
        return Ok(());
    }
    let authority = secrets.authority().await?;
    let trust = secrets
        .read("trust")
        .await?
        .unwrap_or_else(|| secrets.blank("trust", OPAQUE));
    if entry(&trust, "ca.crt").as_deref() != Some(authority.certificate_pem()) {
        secrets
            .write(trust, &[("ca.crt", authority.certificate_pem())])
            .await?;
    }
    secrets
        .certify(&authority, Role::Controller, &args.controller_names)
        .await?;
    let mut names = args.broker_names.clone();
    if let Some(labels) = &args.services {
        for service in api.list("services", labels).await? {
            names.extend(host_of(api, &service).await?);
        }
    }
    secrets.certify(&authority, Role::Broker, &names).await
}

/// Those of one release at one moment, by the ends of their names.
struct Secrets<'a, A> {
    api: &'a A,
    args: &'a SecretsArgs,
    now: WallMs,
}

impl<A: Api> Secrets<'_, A> {
    async fn authority(&self) -> Result<Authority, String> {
        let name = self.name("authority");
        if let Some(secret) = self.read("authority").await? {
            let pem = ["tls.key", "tls.crt"].map(|key| entry(&secret, key).unwrap_or_default());
            let authority = Authority::read(&pem.join("\n")).map_err(|why| format!("{name}: {why}"))?;
            return match authority.certificate.ends {
                ends if ends <= self.now => {
                    Err(format!("{name} ended on {}; delete it for a new one", day(ends)))
                }
                _ => Ok(authority),
            };
        }
        if self.read("trust").await?.is_some() {
            return Err(format!(
                "{name} is gone, so nothing is renewed. Put it back; or delete {} as well for a new authority, which every \
                 client must then be given",
                self.name("trust")
            ));
        }
        let authority = Authority::new(OsEntropy.next_u64() as u32, self.now, AUTHORITY_VALID)?;
        self.write(self.blank("authority", TLS), &halves(&authority.pem()))
            .await?;
        Ok(authority)
    }

    async fn certify(&self, authority: &Authority, role: Role, names: &[Machine]) -> Result<(), String> {
        let word = match role {
            Role::Broker => "broker",
            Role::Controller => "controller",
        };
        let end = format!("{word}-tls");
        let secret = self.read(&end).await?.unwrap_or_else(|| self.blank(&end, TLS));
        let mut names: BTreeSet<Machine> = names.iter().cloned().collect();
        if let Ok((held, _)) = Certificate::read(&entry(&secret, "tls.crt").unwrap_or_default())
            && !self.is_due(&held, &authority.certificate)
        {
            if names.iter().all(|name| held.machines.contains(name)) {
                return Ok(());
            }
            // A pod that is away just now may come back where it was.
            names.extend(held.machines);
        }
        let holder = Holder::any_node(role, self.name(word));
        let pem = authority.issue(&holder, &Vec::from_iter(names), self.now, self.args.valid)?;
        let [key, certificate] = halves(&pem);
        self.write(
            secret,
            &[key, certificate, ("ca.crt", authority.certificate_pem())],
        )
        .await
    }

    /// Nothing is gained by renewing one that ends with its authority.
    fn is_due(&self, held: &Certificate, authority: &Certificate) -> bool {
        held.issuer != authority.subject
            || held.ends < authority.ends && is_soon(held.ends, self.now, self.args.valid / 3)
    }

    fn name(&self, end: &str) -> String {
        format!("{}-{end}", self.args.release)
    }

    async fn read(&self, end: &str) -> Result<Option<Value>, String> {
        Ok(self.api.get("secrets", &self.name(end)).await?)
    }

    /// Without an owner, it outlives the release as volumes do. Without the label `app.kubernetes.io/instance`, Argo CD does not
    /// prune it.
    fn blank(&self, end: &str, kind: &str) -> Value {
        let labels =
            json!({ "app.kubernetes.io/name": "millrace", "app.kubernetes.io/part-of": self.args.release });
        json!({ "type": kind, "metadata": { "name": self.name(end), "labels": labels } })
    }

    async fn write(&self, mut secret: Value, entries: &[(&str, &str)]) -> Result<(), String> {
        entries
            .iter()
            .for_each(|(key, text)| set_entry(&mut secret, key, text));
        self.api.write("secrets", &secret).await?;
        say(&format!("wrote the Secret {}", secret["metadata"]["name"]));
        Ok(())
    }
}

/// A key with its certificate behind it, as a Secret holds them.
fn halves(pem: &str) -> [(&'static str, &str); 2] {
    let (key, certificate) = pem.split_at(pem.find("-----BEGIN CERTIFICATE-----").unwrap_or_default());
    [("tls.key", key), ("tls.crt", certificate)]
}
