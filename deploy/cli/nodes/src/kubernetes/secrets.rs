//! `kubernetes secrets`: maintains the users, a CA, and a certificate per role that is renewed before it expires.
//!
//! All state is in the Secrets, so the process may exit at any time. This module must not replace a password or a CA,
//! because the cluster and its clients still use the old ones.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use cli_io::address::Address;
use cli_io::duration::parse_validity;
use cli_io::terminal::eprint;
use config::{Role, Secret};
use host::{Entropy as _, OsEntropy, WallMs};
use serde_json::{Value, json};

use super::addresses::host_of;
use super::api::{KubeApi, secret_entry, set_secret_entry};
use super::passwords::Passwords;
use super::user_secrets::{self, ClientListener, PasswordSource, UserSecret};
use crate::certificates::ca::CertificateAuthority;
use crate::certificates::certificate::{CertificateInfo, format_date};
use crate::certificates::list::expires_within;
use crate::certificates::san::SubjectAltName;
use crate::certificates::subject::Subject;
use crate::up::password;

/// Only a Secret with this label, set to the release, is ever changed.
const OWNER_LABEL: &str = "app.kubernetes.io/part-of";
/// Marks an admin Secret whose password is set in the cluster. An older Secret may hold a password that was revoked.
const SETS_PASSWORD: &str = "millrace/sets-password";
const CA_VALIDITY: Duration = Duration::from_secs(3650 * 24 * 60 * 60);
const OPAQUE: &str = "Opaque";
const TLS: &str = "kubernetes.io/tls";

/// Options of `secrets`.
#[derive(Debug, Args)]
pub struct SecretsArgs {
    /// Name prefix of the Secrets.
    #[arg(long, value_name = "NAME")]
    release: String,
    /// Maintain RELEASE-admin, with this user name and a generated password.
    #[arg(long, value_name = "USER")]
    admin: Option<String>,
    /// Maintain RELEASE-controller-tls for these host names. RELEASE-authority holds the CA, and RELEASE-trust the CA
    /// certificate for clients.
    #[arg(long, value_name = "NAME", value_delimiter = ',', requires = "broker_names")]
    controller_names: Vec<SubjectAltName>,
    /// Maintain RELEASE-broker-tls for these host names.
    #[arg(
        long,
        value_name = "NAME",
        value_delimiter = ',',
        requires = "controller_names"
    )]
    broker_names: Vec<SubjectAltName>,
    /// Also add the addresses of the Services with these labels to the broker certificate.
    #[arg(long, value_name = "SELECTOR", requires = "broker_names")]
    services: Option<String>,
    /// Validity period of the certificates, such as 365d or 12h. They are renewed when a third of it is left.
    #[arg(long, value_name = "TIME", default_value = "365d", value_parser = parse_validity)]
    valid: Duration,
    /// Set the users' passwords through this TLS listener.
    #[arg(long, value_name = "HOST:PORT", requires = "broker_secret")]
    pub brokers: Option<Address>,
    /// The Secret with the brokers' certificate and CA.
    #[arg(long, value_name = "NAME", requires = "brokers")]
    pub broker_secret: Option<String>,
    /// Fill this existing Secret with a password and the connection settings of a user; may be repeated.
    #[arg(long, value_name = "USER=NAMESPACE/SECRET", requires_all = ["brokers", "client_bootstrap"])]
    user: Vec<UserSecret>,
    /// Take the password of a --user from this Secret, which is never changed; may be repeated.
    #[arg(long, value_name = "USER=NAMESPACE/SECRET/KEY", requires = "user")]
    password_from: Vec<PasswordSource>,
    /// The users' bootstrap.servers.
    #[arg(long, value_name = "HOST:PORT")]
    client_bootstrap: Option<String>,
    /// The users' security.protocol.
    #[arg(long, value_name = "PROTOCOL", default_value = "SASL_SSL")]
    client_protocol: String,
    /// Also issue a certificate for CN=USER to each user.
    #[arg(long, requires = "broker_names")]
    client_certificates: bool,
}

/// Creates missing Secrets and renews certificates that are due.
pub async fn reconcile(api: &impl KubeApi, args: &SecretsArgs, now: WallMs) -> Result<(), String> {
    let secrets = Secrets { api, args, now };
    // Create this Secret first: a pod waits for a missing mount, but fails for a while on a missing variable.
    if let Some(user) = &args.admin
        && secrets.read("admin").await?.is_none()
    {
        let password = password::generate(&OsEntropy);
        let entries = [("username", user.as_str()), ("password", password.reveal())];
        let mut secret = secrets.new_secret("admin", "kubernetes.io/basic-auth");
        secret["metadata"]["annotations"][SETS_PASSWORD] = "true".into();
        secrets.write(secret, &entries).await?;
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

/// Fills the users' Secrets. Returns the passwords that the cluster must have, and an error for each user that failed.
pub async fn reconcile_users(
    api: &impl KubeApi,
    args: &SecretsArgs,
    tls_secret: &Value,
    now: WallMs,
) -> (Passwords, Vec<String>) {
    let secrets = Secrets { api, args, now };
    let listener = ClientListener {
        bootstrap: args.client_bootstrap.as_deref().unwrap_or_default(),
        protocol: &args.client_protocol,
        ca: &secret_entry(tls_secret, "ca.crt").unwrap_or_default(),
    };
    let mut passwords = Passwords::new();
    let mut errors = Vec::new();
    for user in &args.user {
        match secrets.ensure_user(user, &listener).await {
            Ok(password) => {
                passwords.insert(user.user.clone(), password);
            }
            Err(reason) => errors.push(format!("user {}: {reason}", user.user)),
        }
    }
    if let Some(admin) = &args.admin {
        match secrets.read("admin").await {
            Ok(Some(secret)) if secret["metadata"]["annotations"][SETS_PASSWORD] == "true" => {
                let password = secret_entry(&secret, "password").filter(|password| !password.is_empty());
                passwords.extend(password.map(|password| (admin.clone(), Secret::new(password))));
            }
            other => errors.extend(other.err()),
        }
    }
    (passwords, errors)
}

/// The Secrets of one release at one point in time, addressed by name suffix.
struct Secrets<'a, A> {
    api: &'a A,
    args: &'a SecretsArgs,
    now: WallMs,
}

impl<A: KubeApi> Secrets<'_, A> {
    async fn ensure_user(&self, user: &UserSecret, listener: &ClientListener<'_>) -> Result<Secret, String> {
        let before = self.api.get("secrets", &user.path).await?;
        let before = before
            .ok_or_else(|| format!("the Secret {} is missing; `helm upgrade` creates it", user.path))?;
        let mut secret = before.clone();
        let mut sources = self.args.password_from.iter();
        if let Some(source) = sources.find(|source| source.user == user.user) {
            set_secret_entry(&mut secret, "password", &source.read(self.api).await?);
        }
        if self.args.client_certificates {
            let ca = self.ensure_ca().await?;
            let existing = CertificateInfo::parse_pem(&secret_entry(&secret, "tls.crt").unwrap_or_default());
            let subject: Subject = user.user.parse()?;
            if subject.role().is_some() {
                return Err("this name is reserved for the certificate of a node".to_owned());
            }
            if !existing.is_ok_and(|(certificate, _)| {
                certificate.subject == format!("CN={subject}")
                    && !self.needs_renewal(&certificate, &ca.certificate)
            }) {
                for (key, text) in split_pem(&ca.issue(&subject, &[], self.now, self.args.valid)?) {
                    set_secret_entry(&mut secret, key, text);
                }
            }
        }
        let password = user_secrets::fill(&mut secret, &user.user, listener);
        if secret != before {
            self.write(secret, &[]).await?;
        }
        Ok(Secret::new(password))
    }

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
        let word = role.name();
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
            // Keep the old names: a pod that is down now may return at its previous address.
            names.extend(existing.sans);
        }
        let subject = Subject::any_node(role, self.name(word));
        let pem = ca.issue(&subject, &Vec::from_iter(names), self.now, self.args.valid)?;
        let [key, certificate] = split_pem(&pem);
        self.write(secret, &[key, certificate, ("ca.crt", ca.certificate_pem())])
            .await
    }

    /// Renewing is pointless if the certificate already expires with its CA.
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

    /// The Secret has no owner, so it outlives the release like the volumes do. It lacks the label
    /// `app.kubernetes.io/instance`, so Argo CD does not prune it.
    fn new_secret(&self, suffix: &str, kind: &str) -> Value {
        let labels = json!({ "app.kubernetes.io/name": "millrace", OWNER_LABEL: self.args.release });
        json!({ "type": kind, "metadata": { "name": self.name(suffix), "labels": labels } })
    }

    async fn write(&self, mut secret: Value, entries: &[(&str, &str)]) -> Result<(), String> {
        let release = &self.args.release;
        if secret["metadata"]["labels"][OWNER_LABEL] != *release {
            return Err(format!(
                "the Secret {} lacks the label {OWNER_LABEL}={release}, so it is left unchanged; delete it, or set \
                 tls.source=existing to use your own certificates",
                secret["metadata"]["name"]
            ));
        }
        entries
            .iter()
            .for_each(|(key, text)| set_secret_entry(&mut secret, key, text));
        self.api.write("secrets", &secret).await?;
        eprint(&format!("wrote the Secret {}", secret["metadata"]["name"]));
        Ok(())
    }
}

/// Splits a PEM key followed by its certificate into the entries of a TLS Secret.
fn split_pem(pem: &str) -> [(&'static str, &str); 2] {
    let (key, certificate) = pem.split_at(pem.find("-----BEGIN CERTIFICATE-----").unwrap_or_default());
    [("tls.key", key), ("tls.crt", certificate)]
}
