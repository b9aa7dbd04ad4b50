//! Keys, certificates and the logins of this broker: opened before anything else, so that a wrong one costs nothing, and taken anew when they are replaced.
//!
//! Must not: decide who may do what.

use std::sync::Arc;

use metadata::config::{BrokerSettings, SaslClientSettings, TlsSettings};
use metadata::principal::Principal;
use metadata::security::Authorizer;
use net::NodeSecurity;
use observe::Metrics;
use sasl::FetchFn;
use tls::Tls;
use tracing::warn;

/// Tells where brokers come to each other without a name, and whoever has none may not replicate. A rule may still allow it, and one
/// broker alone has nobody to ask: so it is no mistake yet.
pub fn warn_if_brokers_anonymous(settings: &BrokerSettings) {
    let is_inter_broker = |name: &str| name == settings.inter_broker_listener;
    let uses_tls = settings
        .listeners
        .iter()
        .any(|listener| is_inter_broker(&listener.bind.name) && listener.tls.is_some());
    let is_authenticated = uses_tls || settings.inter_broker_sasl.is_some();
    let anonymous = Principal::anonymous();
    let denies_anonymous = |authorizer: &Authorizer| {
        !authorizer.allow_if_no_acl_found && !authorizer.super_users.contains(&anonymous)
    };
    if !is_authenticated && settings.authorizer.as_ref().is_some_and(denies_anonymous) {
        warn!(
            listener = settings.inter_broker_listener,
            "brokers connect to each other as {anonymous}, which is not in super.users: replication \
             fails unless an ACL allows {anonymous} CLUSTER_ACTION on the cluster. Make brokers \
             authenticate with certificates or SASL (listener.security.protocol.map), or add {anonymous} \
             to super.users if only trusted hosts can connect"
        );
    }
}

/// How this broker is protected.
#[derive(Debug, Default)]
pub struct Security {
    /// Of each listener, in their order.
    pub listeners: Vec<Option<Arc<Tls>>>,
    /// How brokers speak to each other, where that is protected.
    pub brokers: Option<NodeSecurity>,
    /// How this broker speaks to controllers, where that is protected.
    pub controllers: Option<NodeSecurity>,
    /// Each once, with what it was made from.
    opened: Vec<(TlsSettings, Arc<Tls>)>,
}

impl Security {
    /// Reads all that is needed.
    ///
    /// # Errors
    /// A line for each mistake.
    pub fn open(settings: &BrokerSettings, fetch: &FetchFn) -> Result<Security, Vec<String>> {
        let (mut security, mut errors) = (Security::default(), Vec::new());
        let node_security = |tls, sasl: &Option<SaslClientSettings>| match (tls, sasl) {
            (None, None) => None,
            (tls, None) => Some(NodeSecurity::new(tls, &settings.super_users)),
            (tls, Some(sasl)) => {
                Some(NodeSecurity::new(tls, &settings.super_users).with_sasl_client(sasl, fetch))
            }
        };
        for listener in &settings.listeners {
            let tls = security.tls(listener.tls.as_ref(), &mut errors);
            security.listeners.push(tls.clone());
            if listener.bind.name == settings.inter_broker_listener {
                security.brokers = node_security(tls, &settings.inter_broker_sasl);
            }
        }
        let tls = security.tls(settings.controller_tls.as_ref(), &mut errors);
        security.controllers = node_security(tls, &settings.controller_sasl);
        match errors.is_empty() {
            true => Ok(security),
            false => Err(errors),
        }
    }

    /// What these settings ask for. Those that are equal share it.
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
                // Several may name the same file.
                if !errors.contains(&line) {
                    errors.push(line);
                }
                None
            }
        }
    }

    /// Takes replaced files from now on, and shows when what is in use ends.
    pub fn start_reloading(&self, metrics: &Metrics) {
        let opened = self.opened.iter().map(|(_, tls)| Arc::clone(tls));
        let opened: Vec<Arc<Tls>> = opened.collect();
        observe::register_certificates(metrics, opened.clone());
        tokio::spawn(Tls::reload_loop(opened));
    }
}
