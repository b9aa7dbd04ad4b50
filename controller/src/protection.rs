//! The keys, certificates and logins of a controller: each read once, whoever uses it, and taken anew when its files are replaced.
//!
//! Must not: decide who is a node; [`net::NodeSecurity`] does.

use std::sync::Arc;

use metadata::config::{ClientAuth, ControllerListener, ControllerSettings, TlsSettings};
use net::NodeSecurity;
use sasl::{FetchFn, SaslServer};
use tls::{Tls, TlsError};

use crate::users::Users;

/// How a controller and those who call it show each other who they are.
pub struct Protection {
    /// At each listener, in the order of the configuration; `None` is plain text without a login.
    pub listeners: Vec<Option<NodeSecurity>>,
    /// Where this controller dials another one.
    pub dialling: Option<NodeSecurity>,
    /// All that is held, each once.
    pub held: Vec<Arc<Tls>>,
}

impl Protection {
    /// Reads everything that the settings name.
    ///
    /// # Errors
    /// What is wrong, with the key to mend.
    pub fn open(
        settings: &ControllerSettings,
        users: &Arc<Users>,
        fetch: &FetchFn,
    ) -> Result<Protection, String> {
        let mut opened = Opened::default();
        let mut listeners = Vec::new();
        for listener in &settings.listeners {
            listeners.push(opened.listener(listener, settings, users, fetch)?);
        }
        let dialling = match (&settings.controller_tls, &settings.controller_sasl) {
            (None, None) => None,
            (tls, login) => {
                // Equal to that of the listener, and so read once: for those who go out it means nothing.
                let asked = match login {
                    None => ClientAuth::Required,
                    Some(_) => ClientAuth::None,
                };
                let tls = opened.tls(tls.as_ref(), asked)?;
                Some(with_login(
                    NodeSecurity::new(tls, &settings.super_users),
                    settings,
                    fetch,
                ))
            }
        };
        Ok(Protection {
            listeners,
            dialling,
            held: opened.0.into_iter().map(|(_, tls)| tls).collect(),
        })
    }
}

fn with_login(nodes: NodeSecurity, settings: &ControllerSettings, fetch: &FetchFn) -> NodeSecurity {
    match &settings.controller_sasl {
        Some(login) => nodes.with_sasl_client(login, fetch),
        None => nodes,
    }
}

/// Each once, with what it was made from.
#[derive(Default)]
struct Opened(Vec<(TlsSettings, Arc<Tls>)>);

impl Opened {
    fn listener(
        &mut self,
        listener: &ControllerListener,
        settings: &ControllerSettings,
        users: &Arc<Users>,
        fetch: &FetchFn,
    ) -> Result<Option<NodeSecurity>, String> {
        let asked = listener
            .tls
            .as_ref()
            .map_or(ClientAuth::None, |tls| tls.client_auth);
        let Some(sasl) = &listener.sasl else {
            // Whoever comes in must show a certificate.
            let tls = self.tls(listener.tls.as_ref(), ClientAuth::Required)?;
            return Ok(tls.map(|tls| NodeSecurity::new(Some(tls), &settings.super_users)));
        };
        let tls = self.tls(listener.tls.as_ref(), asked)?;
        let server = SaslServer::open(sasl, users.clone(), fetch).map_err(|error| error.to_string())?;
        let nodes = with_login(NodeSecurity::new(tls, &settings.super_users), settings, fetch);
        Ok(Some(nodes.with_sasl_server(server)))
    }

    fn tls(&mut self, settings: Option<&TlsSettings>, asked: ClientAuth) -> Result<Option<Arc<Tls>>, String> {
        let Some(settings) = settings else {
            return Ok(None);
        };
        let settings = TlsSettings {
            client_auth: asked,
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
