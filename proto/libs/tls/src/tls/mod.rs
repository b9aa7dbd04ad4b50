//! A stable handle to a TLS configuration whose files can be reloaded.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use config::{ClientAuth, TlsSettings};
use host::{Clock, OsClock};
use metadata::principal::Principal;
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ClientHello;
use rustls::{ClientConfig, ServerConfig};
use tracing::{info, warn};

use crate::configs::TlsConfigs;
use crate::error::TlsError;
use crate::expiry::CertificateInfo;
use crate::peer::Peer;
use crate::principal_mapping::PrincipalMapper;
use crate::reload::{ReloadEvent, StoreReloader};
use crate::self_check::{CertificateProblem, check_own_certificate, unusable_issuers};
use crate::suites;

/// The interval between checks for replaced files.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// The client and server TLS configurations for one group of `ssl.*` keys.
#[derive(Debug)]
#[doc(alias = "SslFactory")]
pub struct Tls {
    settings: TlsSettings,
    principal_mapper: PrincipalMapper,
    configs: ArcSwap<TlsConfigs>,
    /// A copy of the reloader's error, because the reloader is locked while it reads files.
    reload_error: ArcSwapOption<String>,
    reloader: Mutex<StoreReloader>,
}

impl Tls {
    /// Loads the stores that the settings name.
    ///
    /// # Errors
    /// An error that names the key to fix.
    pub fn open(settings: &TlsSettings) -> Result<Arc<Tls>, TlsError> {
        Tls::open_at(settings, now_seconds())
    }

    pub(crate) fn open_at(settings: &TlsSettings, now: i64) -> Result<Arc<Tls>, TlsError> {
        let rules = PrincipalMapper::parse(&rules_key(settings), &settings.principal_mapping_rules)?;
        let (reloader, (identity, trusted)) = StoreReloader::open(settings, now)?;
        let configs = TlsConfigs::new(settings, &rules, identity, trusted)?;
        warn_about_settings(settings, &configs);
        Ok(Arc::new(Tls {
            settings: settings.clone(),
            principal_mapper: rules,
            configs: ArcSwap::from_pointee(configs),
            reload_error: ArcSwapOption::empty(),
            reloader: Mutex::new(reloader),
        }))
    }

    /// Returns the configuration for inbound connections, or `None` without a key store. Call it for each connection to
    /// get the current certificates.
    pub fn server(&self) -> Option<Arc<ServerConfig>> {
        self.configs.load().server.clone()
    }

    /// Like [`Self::server`], with the key exchange that suits the client that sent `hello`.
    pub fn server_for(&self, hello: &ClientHello<'_>) -> Option<Arc<ServerConfig>> {
        self.configs.load().server_for(hello).cloned()
    }

    /// Like [`Self::server_for`], but `check` must also accept the client's certificate during the handshake. A rejected
    /// client gets an `access_denied` alert. Also returns `None` if client certificates are not requested.
    pub fn server_with_check(
        &self,
        hello: &ClientHello<'_>,
        presented: crate::PresentedCertificate,
        check: impl Fn(&CertificateDer<'_>) -> bool + Send + Sync + 'static,
    ) -> Option<Arc<ServerConfig>> {
        self.configs
            .load()
            .server_with_check(&self.settings, hello, presented, check)
            .map(Arc::new)
    }

    /// Returns the configuration for outbound connections. Call it for each connection.
    pub fn client(&self) -> Arc<ClientConfig> {
        self.configs.load().client.clone()
    }

    /// Returns the peer's identity from the certificates that it presented.
    ///
    /// # Errors
    /// No rule of `ssl.principal.mapping.rules` matches, or the certificate has a malformed node name.
    pub fn peer(&self, presented: Option<&[CertificateDer<'_>]>) -> Result<Peer, TlsError> {
        match presented.and_then(<[_]>::first) {
            Some(first) => Peer::from_certificate(first, &self.principal_mapper, &rules_key(&self.settings)),
            None => Ok(Peer::anonymous()),
        }
    }

    /// Returns the principal of the local certificate.
    pub fn local_principal(&self) -> Option<Principal> {
        self.configs.load().principal.clone()
    }

    /// Returns the certificates in use: the local chain, then those of the trust store.
    pub fn certificates(&self) -> Vec<CertificateInfo> {
        self.configs.load().certificates.clone()
    }

    /// Returns the reason why a peer with these same settings would reject the local certificate.
    pub fn own_certificate_problem(&self) -> Option<CertificateProblem> {
        let now = UnixTime::since_unix_epoch(Duration::from_secs(now_seconds().unsigned_abs()));
        check_own_certificate(&self.configs.load(), &self.settings.prefix, now)
    }

    /// Returns the error in a replaced file, while the previous store is still in use.
    pub fn reload_error(&self) -> Option<String> {
        self.reload_error.load().as_deref().cloned()
    }

    /// Reloads replaced files for as long as the future is polled. It returns only if `all` is empty.
    pub async fn reload_loop(all: Vec<Arc<Tls>>) {
        let mut interval = tokio::time::interval(RELOAD_INTERVAL);
        interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while !all.is_empty() {
            interval.tick().await;
            let all = all.clone();
            // Use a blocking thread: a disk may hang, and decrypting a key can be slow.
            task::run_blocking(move || log_events(reload_all(&all, now_seconds()))).await;
        }
    }

    /// Checks once for replaced files, and loads the valid ones. Open connections are not affected.
    pub fn refresh(&self) {
        log_events(self.refresh_at(now_seconds()));
    }

    pub(crate) fn refresh_at(&self, now: i64) -> Vec<ReloadEvent> {
        let mut reloader = self.reloader.lock();
        let mut events = Vec::new();
        let configs = self.configs.load_full();
        if let Some((identity, trusted)) = reloader.poll(&self.settings, &configs, now, &mut events) {
            match TlsConfigs::new(&self.settings, &self.principal_mapper, identity, trusted) {
                Ok(configs) => self.configs.store(Arc::new(configs)),
                Err(error) => events.push(ReloadEvent::Warning(error.to_string())),
            }
        }
        self.reload_error.store(reloader.reload_error().map(Arc::new));
        let expiring = reloader.expiry.due(&self.configs.load().certificates, now);
        events.extend(expiring.into_iter().map(ReloadEvent::Warning));
        events
    }
}

/// Refreshes all configurations. An event about a file that several listeners share is reported once.
fn reload_all(all: &[Arc<Tls>], now: i64) -> Vec<ReloadEvent> {
    let mut reported = HashSet::new();
    let mut events = Vec::new();
    for tls in all {
        let is_new = |events: &ReloadEvent| reported.insert(events.text().replace(&tls.settings.prefix, ""));
        events.extend(tls.refresh_at(now).into_iter().filter(is_new));
    }
    events
}

fn log_events(events: Vec<ReloadEvent>) {
    for events in events {
        match events {
            ReloadEvent::Info(text) => info!("{text}"),
            ReloadEvent::Warning(text) => warn!("{text}"),
        }
    }
}

/// Warns about settings that work, but probably not as intended.
fn warn_about_settings(settings: &TlsSettings, configs: &TlsConfigs) {
    let prefix = &settings.prefix;
    let unsupported = suites::unsupported_suites(settings);
    if !unsupported.is_empty() {
        let unsupported = unsupported.join(", ");
        warn!(
            "{prefix}ssl.cipher.suites: ignoring unsupported cipher suites: {}",
            unsupported.escape_debug()
        );
    }
    let requests_client_cert = configs.identity.is_some() && settings.client_auth != ClientAuth::None;
    if requests_client_cert && settings.trust_store.is_none() {
        warn!(
            "{prefix}ssl.truststore.location is not set: client certificates from any public CA are accepted"
        );
    }
    if requests_client_cert && settings.trust_store.is_some() {
        for subject in unusable_issuers(configs) {
            warn!(
                "{prefix}ssl.truststore.*: certificates signed by {subject} will be rejected, because its key is \
                 not RSA, EC P-256, EC P-384 or Ed25519"
            );
        }
    }
}

fn rules_key(settings: &TlsSettings) -> String {
    format!("{}ssl.principal.mapping.rules", settings.prefix)
}

fn now_seconds() -> i64 {
    OsClock::new().wall().0.div_euclid(1000)
}

#[cfg(test)]
mod tests;
