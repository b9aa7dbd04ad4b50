//! What others hold of `ssl.*`: it stays the same while the files behind it change.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use host::{Clock, OsClock};
use metadata::config::{ClientAuth, TlsSettings};
use metadata::principal::Principal;
use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, ServerConfig};
use tracing::{info, warn};

use crate::configs::TlsConfigs;
use crate::error::TlsError;
use crate::expiry::CertificateInfo;
use crate::peer::Peer;
use crate::principal_mapping::PrincipalMapper;
use crate::reload::{ReloadEvent, StoreReloader};
use crate::suites;

/// How often files are looked at.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// Both ends of connections that are protected in one way.
#[derive(Debug)]
#[doc(alias = "SslFactory")]
pub struct Tls {
    settings: TlsSettings,
    principal_mapper: PrincipalMapper,
    configs: ArcSwap<TlsConfigs>,
    /// As `watch` has it, whose lock is held for as long as files are being read.
    reload_error: ArcSwapOption<String>,
    reloader: Mutex<StoreReloader>,
}

impl Tls {
    /// Reads everything that the settings name.
    ///
    /// # Errors
    /// What is wrong, with the key to mend.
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

    /// For connections that come in; `None` without a key of one's own. Each connection asks anew, and so gets the
    /// certificates that are in use by then.
    pub fn server(&self) -> Option<Arc<ServerConfig>> {
        self.configs.load().server.clone()
    }

    /// As [`Self::server`] where a good certificate is not enough: `judge` sees it during the handshake, and whoever does not pass
    /// hears so (`access_denied`). `None` also where no certificate is asked for.
    pub fn server_with_check(
        &self,
        check: impl Fn(&CertificateDer<'_>) -> bool + Send + Sync + 'static,
    ) -> Option<Arc<ServerConfig>> {
        self.configs
            .load()
            .server_with_check(&self.settings, check)
            .map(Arc::new)
    }

    /// For connections that go out; asked for each as well.
    pub fn client(&self) -> Arc<ClientConfig> {
        self.configs.load().client.clone()
    }

    /// Whom the other end stands for, by the certificates that it showed.
    ///
    /// # Errors
    /// When no rule of `ssl.principal.mapping.rules` fits, or when the certificate names a node in a way that is not understood.
    pub fn peer(&self, presented: Option<&[CertificateDer<'_>]>) -> Result<Peer, TlsError> {
        match presented.and_then(<[_]>::first) {
            Some(first) => Peer::from_certificate(first, &self.principal_mapper, &rules_key(&self.settings)),
            None => Ok(Peer::anonymous()),
        }
    }

    /// Whom this end stands for.
    pub fn local_principal(&self) -> Option<Principal> {
        self.configs.load().principal.clone()
    }

    /// The certificates in use: the own one with its chain, then those of the trust store.
    pub fn certificates(&self) -> Vec<CertificateInfo> {
        self.configs.load().certificates.clone()
    }

    /// What is wrong with a file that was replaced, while the one before it is still in use.
    pub fn reload_error(&self) -> Option<String> {
        self.reload_error.load().as_deref().cloned()
    }

    /// Takes replaced files for as long as it is polled; ends only where there is nothing to look after.
    pub async fn reload_loop(all: Vec<Arc<Tls>>) {
        let mut interval = tokio::time::interval(RELOAD_INTERVAL);
        interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while !all.is_empty() {
            interval.tick().await;
            let all = all.clone();
            // A file may lie on a disk that does not answer, and a key may take a while to be opened.
            let result = tokio::task::spawn_blocking(move || log_events(reload_all(&all, now_seconds())));
            if result.await.is_err() {
                warn!("the check for replaced certificates was aborted");
            }
        }
    }

    /// Looks once whether files were replaced, and takes what is good. Connections that are open stay as they are.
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

/// What is new to any of them. Several may read the same file by keys that differ in their prefix alone: that is told once.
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

/// What works, though not as somebody may think.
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
}

fn rules_key(settings: &TlsSettings) -> String {
    format!("{}ssl.principal.mapping.rules", settings.prefix)
}

fn now_seconds() -> i64 {
    OsClock::new().wall().0.div_euclid(1000)
}

#[cfg(test)]
mod tests;
