//! Nodes among themselves, by TLS, by logins, or by both: at the other end there must be one.

use std::io;
use std::slice;
use std::sync::{Arc, OnceLock};

use metadata::config::{SaslClientSettings, SaslCredentials, TlsSettings};
use metadata::principal::Principal;
use rustls::pki_types::CertificateDer;
use sasl::{FetchFn, SaslClient, SaslServer};
use tls::{Peer, Tls, TlsError};
use tokio::net::TcpStream;

use crate::sasl_frames::authenticate_client;
use crate::stream::Stream;

/// How a node speaks to other nodes where that is protected, and whom it takes for one.
#[derive(Debug, Clone)]
pub struct NodeSecurity {
    tls: Option<Arc<Tls>>,
    sasl_client: Option<Arc<SaslClient>>,
    /// Where others log in here.
    sasl_server: Option<Arc<SaslServer>>,
    /// As whom this node logs in, where its configuration names him.
    own_user: Option<Principal>,
    super_users: Arc<[Principal]>,
}

impl NodeSecurity {
    /// By TLS alone: reads the key and the certificates.
    ///
    /// # Errors
    /// What is wrong with them.
    pub fn open(settings: &TlsSettings, super_users: &[Principal]) -> Result<NodeSecurity, TlsError> {
        Ok(NodeSecurity::new(Some(Tls::open(settings)?), super_users))
    }

    /// With what was opened before; without TLS it is for logins in plain text.
    pub fn new(tls: Option<Arc<Tls>>, super_users: &[Principal]) -> NodeSecurity {
        NodeSecurity {
            tls,
            sasl_client: None,
            sasl_server: None,
            own_user: None,
            super_users: super_users.into(),
        }
    }

    /// This node logs in there. What a certificate says of who somebody is counts no more.
    #[must_use]
    pub fn with_sasl_client(self, settings: &SaslClientSettings, fetch: &FetchFn) -> NodeSecurity {
        let own_user = match &settings.credentials {
            SaslCredentials::Password { user, .. } => Some(Principal::user(user)),
            SaslCredentials::Token(_) => None,
        };
        NodeSecurity {
            sasl_client: Some(SaslClient::open(settings, fetch)),
            own_user,
            ..self
        }
    }

    /// Others log in here.
    #[must_use]
    pub fn with_sasl_server(self, server: Arc<SaslServer>) -> NodeSecurity {
        NodeSecurity {
            sasl_server: Some(server),
            ..self
        }
    }

    /// Keys and certificates, where TLS is spoken.
    pub fn tls(&self) -> Option<&Arc<Tls>> {
        self.tls.as_ref()
    }

    /// How this node logs in, where it must. [`Self::connect_tls`] leaves that to others: each protocol has a way of its own.
    pub fn sasl_client(&self) -> Option<&Arc<SaslClient>> {
        self.sasl_client.as_ref()
    }

    /// Where others log in, where they must.
    pub(crate) fn sasl_server(&self) -> Option<&Arc<SaslServer>> {
        self.sasl_server.as_ref()
    }

    /// Whether somebody may be a node: as one of `super.users`, or with the same name as this node.
    ///
    /// # Errors
    /// Why not, with what to do if he should be.
    pub fn authorize_peer(&self, peer: &Peer) -> Result<(), String> {
        self.authorize_principal(&peer.principal)
    }

    /// The same of who has logged in.
    pub(crate) fn authorize_principal(&self, principal: &Principal) -> Result<(), String> {
        let is_node =
            self.super_users.contains(principal) || self.own_principal().as_ref() == Some(principal);
        match is_node {
            true => Ok(()),
            false => Err(format!(
                "{principal} is not authorized as a node of this cluster; if it is a node, add it to super.users"
            )),
        }
    }

    fn own_principal(&self) -> Option<Principal> {
        match self.sasl_client.is_some() || self.sasl_server.is_some() {
            true => self.own_user.clone(),
            false => self.tls.as_ref()?.local_principal(),
        }
    }

    /// Has a node show who it is by TLS, on a connection that came in. Whoever is none is told so in the handshake, and `refusal`
    /// then has why. Where he logs in after it, he need not show anything yet.
    ///
    /// # Errors
    /// Why it is refused.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
        tls: &Arc<Tls>,
        refusal: Arc<OnceLock<String>>,
    ) -> io::Result<(Stream, Peer)> {
        if self.sasl_server.is_some() {
            return Stream::accept(stream, tls).await;
        }
        let (security, verifier_tls) = (self.clone(), Arc::clone(tls));
        let authorize = move |certificate: &CertificateDer<'_>| {
            let peer = verifier_tls.peer(Some(slice::from_ref(certificate)));
            let peer = peer.map_err(|error| error.to_string());
            match peer.and_then(|peer| security.authorize_peer(&peer)) {
                Ok(()) => true,
                Err(reason) => {
                    // It is judged once.
                    let _ = refusal.set(reason);
                    false
                }
            }
        };
        let config = tls
            .server_with_check(authorize)
            .ok_or(io::ErrorKind::Unsupported)?;
        Stream::accept_with(stream, config, tls).await
    }

    /// Protects a connection that went out to a node, where TLS is spoken. Its certificate must be that of a node, unless this end
    /// logs in there.
    ///
    /// # Errors
    /// Why the other end is not trusted, or does not trust this one.
    pub async fn connect_tls(&self, stream: TcpStream, host: &str) -> io::Result<(Stream, Peer)> {
        let Some(tls) = &self.tls else {
            return Ok((Stream::Plain(stream), Peer::anonymous()));
        };
        let (stream, peer) = Stream::connect_tls(stream, host, tls).await?;
        if self.sasl_client.is_some() {
            return Ok((stream, Peer::anonymous()));
        }
        let denied = |reason| io::Error::new(io::ErrorKind::PermissionDenied, reason);
        self.authorize_peer(&peer).map_err(denied)?;
        Ok((stream, peer))
    }

    /// Protects a connection to a listener for gRPC, and logs in there where it must.
    ///
    /// # Errors
    /// As [`Self::connect_tls`]; why the login is refused.
    pub async fn handshake(&self, stream: TcpStream, host: &str) -> io::Result<Stream> {
        let (mut stream, _) = self.connect_tls(stream, host).await?;
        if let Some(sasl_client) = &self.sasl_client {
            authenticate_client(&mut stream, sasl_client).await?;
        }
        Ok(stream)
    }
}
