//! The keys, certificates and logins of a controller: each read once, whoever uses it, and taken anew when its files are replaced.
//!
//! Must not: decide who is a node; [`net::NodeSecurity`] does.

use std::sync::Arc;

use metadata::config::{ClientAuth, ControllerListener, ControllerSettings, TlsSettings};
use net::NodeSecurity;
use sasl::{FetchFn, SaslServer};
use tls::{Tls, TlsError};

use crate::credentials::NodeCredentials;

/// How a controller and those who call it show each other who they are.
pub struct Security {
    /// At each listener, in the order of the configuration; `None` is plain text without a login.
    pub listeners: Vec<Option<NodeSecurity>>,
    /// Where this controller dials another one.
    pub outbound: Option<NodeSecurity>,
    /// All that is held, each once.
    pub tls_configs: Vec<Arc<Tls>>,
}

impl Security {
    /// Reads everything that the settings name.
    ///
    /// # Errors
    /// What is wrong, with the key to mend.
    pub fn open(
        settings: &ControllerSettings,
        users: &Arc<NodeCredentials>,
        fetch: &FetchFn,
    ) -> Result<Security, String> {
        let mut cache = TlsCache::default();
        let mut listeners = Vec::new();
        for listener in &settings.listeners {
            listeners.push(cache.listener(listener, settings, users, fetch)?);
        }
        let outbound = match (&settings.controller_tls, &settings.controller_sasl) {
            (None, None) => None,
            (tls, sasl_config) => {
                // Equal to that of the listener, and so read once: for those who go out it means nothing.
                let client_auth = match sasl_config {
                    None => ClientAuth::Required,
                    Some(_) => ClientAuth::None,
                };
                let tls = cache.tls(tls.as_ref(), client_auth)?;
                Some(with_sasl_client(
                    NodeSecurity::new(tls, &settings.super_users),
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

/// Each once, with what it was made from.
#[derive(Default)]
struct TlsCache(Vec<(TlsSettings, Arc<Tls>)>);

impl TlsCache {
    fn listener(
        &mut self,
        listener: &ControllerListener,
        settings: &ControllerSettings,
        users: &Arc<NodeCredentials>,
        fetch: &FetchFn,
    ) -> Result<Option<NodeSecurity>, String> {
        let client_auth = listener
            .tls
            .as_ref()
            .map_or(ClientAuth::None, |tls| tls.client_auth);
        let Some(sasl) = &listener.sasl else {
            // Whoever comes in must show a certificate.
            let tls = self.tls(listener.tls.as_ref(), ClientAuth::Required)?;
            return Ok(tls.map(|tls| NodeSecurity::new(Some(tls), &settings.super_users)));
        };
        let tls = self.tls(listener.tls.as_ref(), client_auth)?;
        let server = SaslServer::open(sasl, users.clone(), fetch).map_err(|error| error.to_string())?;
        let node_security = with_sasl_client(NodeSecurity::new(tls, &settings.super_users), settings, fetch);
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
