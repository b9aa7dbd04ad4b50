//! A controller's keys, certificates and SASL settings. Each is loaded once, shared by all users, and reloaded when its
//! files are replaced.
//!
//! This module must not decide which principals are nodes. [`net::NodeSecurity`] decides that.

use std::sync::Arc;

use config::{ClientAuth, ControllerListener, ControllerSettings, TlsSettings};
use net::{NodeSecurity, SecurityHealth, SuperUsers};
use sasl::{FetchFn, SaslServer};
use tls::{Tls, TlsError};

use crate::credentials::NodeCredentials;

/// The settings with which a controller and its callers authenticate each other.
pub struct Security {
    /// One entry per listener, in configuration order. `None` is plaintext without SASL.
    pub listeners: Vec<Option<NodeSecurity>>,
    /// The settings for connections to other controllers.
    pub outbound: Option<NodeSecurity>,
    /// All distinct TLS configurations.
    pub tls_configs: Vec<Arc<Tls>>,
}

impl Security {
    /// Loads all files that the settings refer to.
    ///
    /// # Errors
    /// A message that names the configuration key to fix.
    pub fn open(
        settings: &ControllerSettings,
        super_users: &SuperUsers,
        users: &Arc<NodeCredentials>,
        fetch: &FetchFn,
    ) -> Result<Security, String> {
        let mut cache = TlsCache::default();
        let mut listeners = Vec::new();
        for listener in &settings.listeners {
            listeners.push(cache.listener(listener, settings, super_users, users, fetch)?);
        }
        listeners
            .iter()
            .flatten()
            .try_for_each(NodeSecurity::check_own_certificate)?;
        let outbound = match (&settings.controller_tls, &settings.controller_sasl) {
            (None, None) => None,
            (tls, sasl_config) => {
                // Unused for outbound connections. Matching the listener lets both share one TLS configuration.
                let client_auth = match sasl_config {
                    None => ClientAuth::Required,
                    Some(_) => ClientAuth::None,
                };
                let tls = cache.tls(tls.as_ref(), client_auth)?;
                Some(with_sasl_client(
                    NodeSecurity::new(tls, super_users),
                    settings,
                    fetch,
                ))
            }
        };
        Ok(Security {
            listeners,
            outbound,
            tls_configs: cache.0.into_iter().map(|(_, tls)| tls).collect(),
        })
    }

    /// Returns the components that decide whether callers can authenticate.
    pub fn health(&self) -> SecurityHealth {
        let secured = || self.listeners.iter().flatten();
        let sasl_servers = secured().filter_map(NodeSecurity::sasl_server).cloned();
        SecurityHealth::new(sasl_servers.collect(), secured().next())
    }
}

fn with_sasl_client(
    node_security: NodeSecurity,
    settings: &ControllerSettings,
    fetch: &FetchFn,
) -> NodeSecurity {
    match &settings.controller_sasl {
        Some(sasl_config) => node_security.with_sasl_client(sasl_config, fetch),
        None => node_security,
    }
}

/// The loaded TLS configurations, keyed by their settings.
#[derive(Default)]
struct TlsCache(Vec<(TlsSettings, Arc<Tls>)>);

impl TlsCache {
    fn listener(
        &mut self,
        listener: &ControllerListener,
        settings: &ControllerSettings,
        super_users: &SuperUsers,
        users: &Arc<NodeCredentials>,
        fetch: &FetchFn,
    ) -> Result<Option<NodeSecurity>, String> {
        let client_auth = listener
            .tls
            .as_ref()
            .map_or(ClientAuth::None, |tls| tls.client_auth);
        let Some(sasl) = &listener.sasl else {
            // Without SASL, callers must present a certificate.
            let tls = self.tls(listener.tls.as_ref(), ClientAuth::Required)?;
            return Ok(tls.map(|tls| NodeSecurity::new(Some(tls), super_users)));
        };
        let tls = self.tls(listener.tls.as_ref(), client_auth)?;
        let server = SaslServer::open(sasl, users.clone(), fetch).map_err(|error| error.to_string())?;
        let node_security = with_sasl_client(NodeSecurity::new(tls, super_users), settings, fetch);
        Ok(Some(node_security.with_sasl_server(server)))
    }

    fn tls(
        &mut self,
        settings: Option<&TlsSettings>,
        client_auth: ClientAuth,
    ) -> Result<Option<Arc<Tls>>, String> {
        let Some(settings) = settings else {
            return Ok(None);
        };
        let settings = TlsSettings {
            client_auth,
            ..settings.clone()
        };
        if let Some((_, tls)) = self.0.iter().find(|(known, _)| *known == settings) {
            return Ok(Some(Arc::clone(tls)));
        }
        let tls = Tls::open(&settings).map_err(|error: TlsError| error.to_string())?;
        self.0.push((settings, Arc::clone(&tls)));
        Ok(Some(tls))
    }
}
