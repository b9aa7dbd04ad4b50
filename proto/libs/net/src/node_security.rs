//! Security between nodes, with TLS, SASL or both. The peer must be a node.

use std::io;
use std::slice;
use std::sync::{Arc, OnceLock};

use config::{SaslClientSettings, TlsSettings};
use metadata::principal::Principal;
use rustls::pki_types::CertificateDer;
use rustls::server::ClientHello;
use sasl::{FetchFn, SaslClient, SaslServer};
use tls::{Peer, PresentedCertificate, Tls, TlsError};
use tokio::net::TcpStream;

use crate::sasl_frames::authenticate_client;
use crate::stream::Stream;
use crate::super_users::SuperUsers;

/// The text by which a peer recognises that it was rejected for not being a node.
pub const NOT_A_NODE: &str = "is not authorized as a node of this cluster";

/// The TLS and SASL settings for connections between nodes, and the principals that count as nodes.
#[derive(Debug, Clone)]
pub struct NodeSecurity {
    tls: Option<Arc<Tls>>,
    sasl_client: Option<Arc<SaslClient>>,
    /// Set if peers authenticate to this node with SASL.
    sasl_server: Option<Arc<SaslServer>>,
    /// This node's SASL user, if its configuration names one.
    own_user: Option<Principal>,
    super_users: SuperUsers,
}

impl NodeSecurity {
    /// Loads the key and the certificates for TLS without SASL.
    ///
    /// # Errors
    /// The stores are invalid.
    pub fn open(settings: &TlsSettings, super_users: &[Principal]) -> Result<NodeSecurity, TlsError> {
        Ok(NodeSecurity::new(
            Some(Tls::open(settings)?),
            &SuperUsers::of(super_users),
        ))
    }

    /// Creates the settings from already loaded TLS stores. `None` is for SASL over plaintext.
    pub fn new(tls: Option<Arc<Tls>>, super_users: &SuperUsers) -> NodeSecurity {
        NodeSecurity {
            tls,
            sasl_client: None,
            sasl_server: None,
            own_user: None,
            super_users: super_users.clone(),
        }
    }

    /// Makes this node authenticate with SASL. Certificates then no longer determine the principal.
    #[must_use]
    pub fn with_sasl_client(self, settings: &SaslClientSettings, fetch: &FetchFn) -> NodeSecurity {
        let client = SaslClient::open(settings, fetch);
        NodeSecurity {
            own_user: client.principal(),
            sasl_client: Some(client),
            ..self
        }
    }

    /// Requires peers to authenticate with SASL.
    #[must_use]
    pub fn with_sasl_server(self, server: Arc<SaslServer>) -> NodeSecurity {
        NodeSecurity {
            sasl_server: Some(server),
            ..self
        }
    }

    /// Returns the TLS configuration, if TLS is used.
    pub fn tls(&self) -> Option<&Arc<Tls>> {
        self.tls.as_ref()
    }

    /// Returns the SASL client, if SASL is used. [`Self::connect_tls`] does not run it, because each protocol frames
    /// SASL differently.
    pub fn sasl_client(&self) -> Option<&Arc<SaslClient>> {
        self.sasl_client.as_ref()
    }

    /// Returns the SASL server, if peers must authenticate with SASL.
    pub fn sasl_server(&self) -> Option<&Arc<SaslServer>> {
        self.sasl_server.as_ref()
    }

    /// Checks at startup that other nodes can verify this node's certificate, and warns if they may not.
    ///
    /// # Errors
    /// The certificate is signed in a way that no node supports.
    pub fn check_own_certificate(&self) -> Result<(), String> {
        match self.tls.as_ref().and_then(|tls| tls.own_certificate_problem()) {
            Some(problem) if problem.is_unsupported => return Err(problem.message),
            Some(problem) => tracing::warn!("{}", problem.message),
            None => {}
        }
        Ok(())
    }

    /// Checks that a peer is a node: its principal is in `super.users` or equals this node's.
    ///
    /// # Errors
    /// A message with the reason and the fix.
    pub fn authorize_peer(&self, peer: &Peer) -> Result<(), String> {
        self.authorize_principal(&peer.principal)
    }

    /// Like [`Self::authorize_peer`], for a principal.
    pub(crate) fn authorize_principal(&self, principal: &Principal) -> Result<(), String> {
        let is_node = self.super_users.principals().contains(principal)
            || self.own_principal().as_ref() == Some(principal);
        if is_node {
            Ok(())
        } else {
            Err(format!(
                "{principal} {NOT_A_NODE}; if it is a node, add it to super.users"
            ))
        }
    }

    fn own_principal(&self) -> Option<Principal> {
        if self.sasl_client.is_some() || self.sasl_server.is_some() {
            self.own_user.clone()
        } else {
            self.tls.as_ref()?.local_principal()
        }
    }

    /// Runs the server side of the TLS handshake. A peer that is not a node gets an alert, and the reason is stored in
    /// `refusal`. If SASL follows, the certificate need not be a node's.
    ///
    /// # Errors
    /// The handshake failed.
    pub(crate) async fn accept(
        &self,
        stream: TcpStream,
        tls: &Arc<Tls>,
        refusal: Arc<OnceLock<String>>,
    ) -> io::Result<(Stream, Peer)> {
        if self.sasl_server.is_some() {
            return Stream::accept(stream, tls).await;
        }
        let security = self.clone();
        let verifier_tls = Arc::clone(tls);
        let authorize = move |certificate: &CertificateDer<'_>| {
            let peer = verifier_tls.peer(Some(slice::from_ref(certificate)));
            let peer = peer.map_err(|error| error.to_string());
            match peer.and_then(|peer| security.authorize_peer(&peer)) {
                Ok(()) => true,
                Err(reason) => {
                    // The check runs once per handshake.
                    let _ = refusal.set(reason);
                    false
                }
            }
        };
        let presented = PresentedCertificate::default();
        let config_for =
            |hello: &ClientHello<'_>| tls.server_with_check(hello, Arc::clone(&presented), authorize);
        Stream::accept_with(stream, config_for, &presented, tls).await
    }

    /// Runs the client side of the TLS handshake, if TLS is used. The peer's certificate must be a node's, unless this
    /// node authenticates with SASL.
    ///
    /// # Errors
    /// The peer is not trusted, or does not trust this node.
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

    /// Secures a connection to a gRPC listener with TLS and SASL, as configured.
    ///
    /// # Errors
    /// As [`Self::connect_tls`], or SASL authentication failed.
    pub async fn handshake(&self, stream: TcpStream, host: &str) -> io::Result<Stream> {
        let (mut stream, _) = self.connect_tls(stream, host).await?;
        if let Some(sasl_client) = &self.sasl_client {
            authenticate_client(&mut stream, sasl_client, host).await?;
        }
        Ok(stream)
    }
}
