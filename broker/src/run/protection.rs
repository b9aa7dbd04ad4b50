//! Keys, certificates and the logins of this broker: opened before anything else, so that a wrong one costs nothing, and taken anew when they are replaced.
//!
//! Must not: decide who may do what.

use std::sync::Arc;

use metadata::access::Authorizer;
use metadata::config::{BrokerSettings, SaslClientSettings, TlsSettings};
use metadata::principal::Principal;
use net::NodeSecurity;
use observe::Metrics;
use sasl::FetchFn;
use tls::Tls;
use tracing::warn;

/// Tells where brokers come to each other without a name, and whoever has none may not replicate. A rule may still allow it, and one
/// broker alone has nobody to ask: so it is no mistake yet.
pub fn expect_named_brokers(settings: &BrokerSettings) {
    let between_brokers = |name: &str| name == settings.inter_broker_listener;
    let shows_certificates = settings
        .listeners
        .iter()
        .any(|listener| between_brokers(&listener.bind.name) && listener.tls.is_some());
    let is_named = shows_certificates || settings.inter_broker_sasl.is_some();
    let nobody = Principal::anonymous();
    let is_shut_out = |authorizer: &Authorizer| {
        !authorizer.allow_if_no_acl_found && !authorizer.super_users.contains(&nobody)
    };
    if !is_named && settings.authorizer.as_ref().is_some_and(is_shut_out) {
        warn!(
            listener = settings.inter_broker_listener,
            "brokers come to each other as {nobody}, which is not in super.users: nothing is replicated unless a rule allows \
             {nobody} CLUSTER_ACTION on the cluster. Have brokers show certificates or log in \
             (listener.security.protocol.map), or add {nobody} to super.users where nobody else can connect"
        );
    }
}

/// How this broker is protected.
#[derive(Debug, Default)]
pub struct Protection {
    /// Of each listener, in their order.
    pub listeners: Vec<Option<Arc<Tls>>>,
    /// How brokers speak to each other, where that is protected.
    pub brokers: Option<NodeSecurity>,
    /// How this broker speaks to controllers, where that is protected.
    pub controllers: Option<NodeSecurity>,
    /// Each once, with what it was made from.
    opened: Vec<(TlsSettings, Arc<Tls>)>,
}

impl Protection {
    /// Reads all that is needed.
    ///
    /// # Errors
    /// A line for each mistake.
    pub fn open(settings: &BrokerSettings, fetch: &FetchFn) -> Result<Protection, Vec<String>> {
        let (mut protection, mut wrong) = (Protection::default(), Vec::new());
        let nodes = |tls, login: &Option<SaslClientSettings>| match (tls, login) {
            (None, None) => None,
            (tls, None) => Some(NodeSecurity::new(tls, &settings.super_users)),
            (tls, Some(login)) => {
                Some(NodeSecurity::new(tls, &settings.super_users).with_sasl_client(login, fetch))
            }
        };
        for listener in &settings.listeners {
            let tls = protection.tls(listener.tls.as_ref(), &mut wrong);
            protection.listeners.push(tls.clone());
            if listener.bind.name == settings.inter_broker_listener {
                protection.brokers = nodes(tls, &settings.inter_broker_sasl);
            }
        }
        let tls = protection.tls(settings.controller_tls.as_ref(), &mut wrong);
        protection.controllers = nodes(tls, &settings.controller_sasl);
        match wrong.is_empty() {
            true => Ok(protection),
            false => Err(wrong),
        }
    }

    /// What these settings ask for. Those that are equal share it.
    fn tls(&mut self, settings: Option<&TlsSettings>, wrong: &mut Vec<String>) -> Option<Arc<Tls>> {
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
                if !wrong.contains(&line) {
                    wrong.push(line);
                }
                None
            }
        }
    }

    /// Takes replaced files from now on, and shows when what is in use ends.
    pub fn keep_fresh(&self, metrics: &Metrics) {
        let opened = self.opened.iter().map(|(_, tls)| Arc::clone(tls));
        let opened: Vec<Arc<Tls>> = opened.collect();
        observe::register_certificates(metrics, opened.clone());
        tokio::spawn(Tls::reload_loop(opened));
    }
}
