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

use super::addresses::host_of;
use super::api::{KubeApi, secret_entry, set_secret_entry};
use crate::commands::certificates::ca::CertificateAuthority;
use crate::commands::certificates::certificate::{CertificateInfo, format_date};
use crate::commands::certificates::list::expires_within;
use crate::commands::certificates::san::SubjectAltName;
use crate::commands::certificates::subject::Subject;
use crate::commands::up::password;
use crate::parse::parse_validity;
use crate::terminal::{eprint, print};

/// A broker on another machine waits so long for its address to be certified.
const RECONCILE_INTERVAL: Duration = Duration::from_secs(5);
const CA_VALIDITY: Duration = Duration::from_secs(3650 * 24 * 60 * 60);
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
    controller_names: Vec<SubjectAltName>,
    /// The same for RELEASE-broker-tls.
    #[arg(
        long,
        value_name = "NAME",
        value_delimiter = ',',
        requires = "controller_names"
    )]
    broker_names: Vec<SubjectAltName>,
    /// Brokers are also certified for the addresses of the Services with these labels.
    #[arg(long, value_name = "SELECTOR", requires = "broker_names")]
    services: Option<String>,
    /// For how long certificates hold: 365d, 12h. They are renewed when a third of it is left.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = parse_validity)]
    valid: Duration,
}

/// Keeps the Secrets for as long as it is polled. What goes wrong is told once, and tried again.
pub async fn reconcile_loop(api: &impl KubeApi, args: &SecretsArgs) -> Infallible {
    let mut before = Ok(());
    loop {
        let outcome = reconcile(api, args, OsClock::new().wall()).await;
        if outcome != before {
            eprint(
                outcome
                    .as_ref()
                    .err()
                    .map_or("the Secrets are up to date again", String::as_str),
            );
        }
        before = outcome;
        tokio::time::sleep(RECONCILE_INTERVAL).await;
    }
}

/// Makes what is missing, and renews what is due.
pub async fn reconcile(api: &impl KubeApi, args: &SecretsArgs, now: WallMs) -> Result<(), String> {
    let secrets = Secrets { api, args, now };
    // First: a pod waits for what it mounts, but fails for a while over a variable that is missing.
    if let Some(user) = &args.admin
        && secrets.read("admin").await?.is_none()
    {
        let password = password::generate(&OsEntropy);
        let entries = [("username", user.as_str()), ("password", password.reveal())];
        secrets
            .write(secrets.new_secret("admin", "kubernetes.io/basic-auth"), &entries)
            .await?;
    }
    if args.broker_names.is_empty() {
        return Ok(());
    }
    let ca = secrets.ensure_ca().await?;
    let trust = secrets
        .read("trust")
        .await?
        .unwrap_or_else(|| secrets.new_secret("trust", OPAQUE));
    if secret_entry(&trust, "ca.crt").as_deref() != Some(ca.certificate_pem()) {
        secrets.write(trust, &[("ca.crt", ca.certificate_pem())]).await?;
    }
    secrets
        .ensure_certificate(&ca, Role::Controller, &args.controller_names)
        .await?;
    let mut names = args.broker_names.clone();
    if let Some(labels) = &args.services {
        for service in api.list("services", labels).await? {
            names.extend(host_of(api, &service).await?);
        }
    }
    secrets.ensure_certificate(&ca, Role::Broker, &names).await
}

/// Those of one release at one moment, by the ends of their names.
struct Secrets<'a, A> {
    api: &'a A,
    args: &'a SecretsArgs,
    now: WallMs,
}

impl<A: KubeApi> Secrets<'_, A> {
    async fn ensure_ca(&self) -> Result<CertificateAuthority, String> {
        let name = self.name("authority");
        if let Some(secret) = self.read("authority").await? {
            let pem = ["tls.key", "tls.crt"].map(|key| secret_entry(&secret, key).unwrap_or_default());
            let ca = CertificateAuthority::from_pem(&pem.join("\n"))
                .map_err(|reason| format!("{name}: {reason}"))?;
            return match ca.certificate.not_after {
                not_after if not_after <= self.now => Err(format!(
                    "the CA in the Secret {name} expired on {}; delete the Secret to create a new CA",
                    format_date(not_after)
                )),
                _ => Ok(ca),
            };
        }
        if self.read("trust").await?.is_some() {
            return Err(format!(
                "the Secret {name} is missing, so certificates cannot be renewed. Restore it, or delete \
                 {} as well to create a new CA, which must then be distributed to every client",
                self.name("trust")
            ));
        }
        let ca = CertificateAuthority::new(OsEntropy.next_u64() as u32, self.now, CA_VALIDITY)?;
        self.write(self.new_secret("authority", TLS), &split_pem(&ca.pem()))
            .await?;
        Ok(ca)
    }

    async fn ensure_certificate(
        &self,
        ca: &CertificateAuthority,
        role: Role,
        names: &[SubjectAltName],
    ) -> Result<(), String> {
        let word = match role {
            Role::Broker => "broker",
            Role::Controller => "controller",
        };
        let suffix = format!("{word}-tls");
        let secret = self
            .read(&suffix)
            .await?
            .unwrap_or_else(|| self.new_secret(&suffix, TLS));
        let mut names: BTreeSet<SubjectAltName> = names.iter().cloned().collect();
        if let Ok((existing, _)) =
            CertificateInfo::parse_pem(&secret_entry(&secret, "tls.crt").unwrap_or_default())
            && !self.needs_renewal(&existing, &ca.certificate)
        {
            if names.iter().all(|name| existing.sans.contains(name)) {
                return Ok(());
            }
            // A pod that is away just now may come back where it was.
            names.extend(existing.sans);
        }
        let subject = Subject::any_node(role, self.name(word));
        let pem = ca.issue(&subject, &Vec::from_iter(names), self.now, self.args.valid)?;
        let [key, certificate] = split_pem(&pem);
        self.write(secret, &[key, certificate, ("ca.crt", ca.certificate_pem())])
            .await
    }

    /// Nothing is gained by renewing one that ends with its authority.
    fn needs_renewal(&self, existing: &CertificateInfo, ca: &CertificateInfo) -> bool {
        existing.issuer != ca.subject
            || existing.not_after < ca.not_after
                && expires_within(existing.not_after, self.now, self.args.valid / 3)
    }

    fn name(&self, suffix: &str) -> String {
        format!("{}-{suffix}", self.args.release)
    }

    async fn read(&self, suffix: &str) -> Result<Option<Value>, String> {
        Ok(self.api.get("secrets", &self.name(suffix)).await?)
    }

    /// Without an owner, it outlives the release as volumes do. Without the label `app.kubernetes.io/instance`, Argo CD does not
    /// prune it.
    fn new_secret(&self, suffix: &str, kind: &str) -> Value {
        let labels =
            json!({ "app.kubernetes.io/name": "millrace", "app.kubernetes.io/part-of": self.args.release });
        json!({ "type": kind, "metadata": { "name": self.name(suffix), "labels": labels } })
    }

    async fn write(&self, mut secret: Value, entries: &[(&str, &str)]) -> Result<(), String> {
        entries
            .iter()
            .for_each(|(key, text)| set_secret_entry(&mut secret, key, text));
        self.api.write("secrets", &secret).await?;
        print(&format!("wrote the Secret {}", secret["metadata"]["name"]));
        Ok(())
    }
}

/// A key with its certificate behind it, as a Secret holds them.
fn split_pem(pem: &str) -> [(&'static str, &str); 2] {
    let (key, certificate) = pem.split_at(pem.find("-----BEGIN CERTIFICATE-----").unwrap_or_default());
    [("tls.key", key), ("tls.crt", certificate)]
}
