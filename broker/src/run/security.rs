//! This broker's keys, certificates and SASL credentials. They are loaded first, so that a mistake fails fast, and
//! reloaded when their files are replaced.
//!
//! This module must not authorize.

use std::sync::Arc;

use broker_metrics::BrokerMonitor;
use config::{BrokerSettings, SaslClientSettings, TlsSettings};
use net::{NodeSecurity, SuperUsers};
use sasl::FetchFn;
use tls::Tls;

/// The broker's TLS and SASL settings.
#[derive(Debug, Default)]
pub struct Security {
    /// The TLS context of each listener, in listener order.
    pub listeners: Vec<Option<Arc<Tls>>>,
    /// The inter-broker security settings; `None` for plaintext.
    pub brokers: Option<NodeSecurity>,
    /// The security settings for controller connections; `None` for plaintext.
    pub controllers: Option<NodeSecurity>,
    /// Each distinct TLS context, with its settings.
    opened: Vec<(TlsSettings, Arc<Tls>)>,
}

impl Security {
    /// Loads all keys and certificates.
    ///
    /// # Errors
    /// One line for each problem.
    pub fn open(
        settings: &BrokerSettings,
        super_users: &SuperUsers,
        fetch: &FetchFn,
    ) -> Result<Security, Vec<String>> {
        let mut security = Security::default();
        let mut errors = Vec::new();
        let node_security = |tls, sasl: &Option<SaslClientSettings>| match (tls, sasl) {
            (None, None) => None,
            (tls, None) => Some(NodeSecurity::new(tls, super_users)),
            (tls, Some(sasl)) => Some(NodeSecurity::new(tls, super_users).with_sasl_client(sasl, fetch)),
        };
        for listener in &settings.listeners {
            let tls = security.tls(listener.tls.as_ref(), &mut errors);
            security.listeners.push(tls.clone());
            if listener.bind.name == settings.inter_broker_listener {
                security.brokers = node_security(tls, &settings.inter_broker_sasl);
            }
        }
        errors.extend(
            security
                .brokers
                .as_ref()
                .and_then(|brokers| brokers.check_own_certificate().err()),
        );
        let tls = security.tls(settings.controller_tls.as_ref(), &mut errors);
        security.controllers = node_security(tls, &settings.controller_sasl);
        if errors.is_empty() {
            Ok(security)
        } else {
            Err(errors)
        }
    }

    /// Returns the TLS context for these settings. Equal settings share one context.
    fn tls(&mut self, settings: Option<&TlsSettings>, errors: &mut Vec<String>) -> Option<Arc<Tls>> {
        let settings = settings?;
        if let Some((_, tls)) = self.opened.iter().find(|(known, _)| known == settings) {
            return Some(Arc::clone(tls));
        }
        match Tls::open(settings) {
            Ok(tls) => {
                self.opened.push((settings.clone(), Arc::clone(&tls)));
                Some(tls)
            }
            Err(error) => {
                let line = error.to_string();
                // Several listeners may use the same file.
                if !errors.contains(&line) {
                    errors.push(line);
                }
                None
            }
        }
    }

    /// Starts reloading replaced files and reports the certificates in the metrics and the status.
    pub fn start_reloading(&self, monitor: &BrokerMonitor) {
        let opened = self.opened.iter().map(|(_, tls)| Arc::clone(tls));
        let opened: Vec<Arc<Tls>> = opened.collect();
        observe::register_certificates(&monitor.metrics.metrics, opened.clone());
        monitor.health.tls_configs.get_or_init(|| opened.clone());
        task::spawn(Tls::reload_loop(opened));
    }
}
