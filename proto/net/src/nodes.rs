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

use crate::login::log_in;
use crate::stream::Stream;

/// How a node speaks to other nodes where that is protected, and whom it takes for one.
#[derive(Debug, Clone)]
pub struct Nodes {
    tls: Option<Arc<Tls>>,
    login: Option<Arc<SaslClient>>,
    /// Where others log in here.
    server: Option<Arc<SaslServer>>,
    /// As whom this node logs in, where its configuration names him.
    own_user: Option<Principal>,
    super_users: Arc<[Principal]>,
}

impl Nodes {
    /// By TLS alone: reads the key and the certificates.
    ///
    /// # Errors
    /// What is wrong with them.
    pub fn open(settings: &TlsSettings, super_users: &[Principal]) -> Result<Nodes, TlsError> {
        Ok(Nodes::new(Some(Tls::open(settings)?), super_users))
    }

    /// With what was opened before; without TLS it is for logins in plain text.
    pub fn new(tls: Option<Arc<Tls>>, super_users: &[Principal]) -> Nodes {
        Nodes {
            tls,
            login: None,
            server: None,
            own_user: None,
            super_users: super_users.into(),
        }
    }

    /// This node logs in there. What a certificate says of who somebody is counts no more.
    #[must_use]
    pub fn with_login(self, settings: &SaslClientSettings, fetch: &FetchFn) -> Nodes {
        let own_user = match &settings.credentials {
            SaslCredentials::Password { user, .. } => Some(Principal::user(user)),
            SaslCredentials::Token(_) => None,
        };
        Nodes {
            login: Some(SaslClient::open(settings, fetch)),
            own_user,
            ..self
        }
    }

    /// Others log in here.
    #[must_use]
    pub fn with_server(self, server: Arc<SaslServer>) -> Nodes {
        Nodes {
            server: Some(server),
            ..self
        }
    }

    /// Keys and certificates, where TLS is spoken.
    pub fn tls(&self) -> Option<&Arc<Tls>> {
        self.tls.as_ref()
    }

    /// How this node logs in, where it must. [`Self::protect`] leaves that to others: each protocol has a way of its own.
    pub fn login(&self) -> Option<&Arc<SaslClient>> {
        self.login.as_ref()
    }

    /// Where others log in, where they must.
    pub(crate) fn server(&self) -> Option<&Arc<SaslServer>> {
        self.server.as_ref()
    }

    /// Whether somebody may be a node: as one of `super.users`, or with the same name as this node.
    ///
    /// # Errors
    /// Why not, with what to do if he should be.
    pub fn expect_node(&self, peer: &Peer) -> Result<(), String> {
        self.expect(&peer.principal)
    }

    /// The same of who has logged in.
    pub(crate) fn expect(&self, who: &Principal) -> Result<(), String> {
        let is_node = self.super_users.contains(who) || self.own_principal().as_ref() == Some(who);
        match is_node {
            true => Ok(()),
            false => Err(format!(
                "{who} is no node of this cluster; if it is one, add it to super.users"
            )),
        }
    }

    fn own_principal(&self) -> Option<Principal> {
        match self.login.is_some() || self.server.is_some() {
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
        if self.server.is_some() {
            return Stream::accept(stream, tls).await;
        }
        let (nodes, judging) = (self.clone(), Arc::clone(tls));
        let judge = move |shown: &CertificateDer<'_>| {
            let peer = judging.peer(Some(slice::from_ref(shown)));
            let peer = peer.map_err(|error| error.to_string());
            match peer.and_then(|peer| nodes.expect_node(&peer)) {
                Ok(()) => true,
                Err(why) => {
                    // It is judged once.
                    let _ = refusal.set(why);
                    false
                }
            }
        };
        let config = tls.server_with_check(judge).ok_or(io::ErrorKind::Unsupported)?;
        Stream::accept_by(stream, config, tls).await
    }

    /// Protects a connection that went out to a node, where TLS is spoken. Its certificate must be that of a node, unless this end
    /// logs in there.
    ///
    /// # Errors
    /// Why the other end is not trusted, or does not trust this one.
    pub async fn protect(&self, stream: TcpStream, host: &str) -> io::Result<(Stream, Peer)> {
        let Some(tls) = &self.tls else {
            return Ok((Stream::Plain(stream), Peer::anonymous()));
        };
        let (stream, peer) = Stream::protect(stream, host, tls).await?;
        if self.login.is_some() {
            return Ok((stream, Peer::anonymous()));
        }
        let refused = |why| io::Error::new(io::ErrorKind::PermissionDenied, why);
        self.expect_node(&peer).map_err(refused)?;
        Ok((stream, peer))
    }

    /// Protects a connection to a listener for gRPC, and logs in there where it must.
    ///
    /// # Errors
    /// As [`Self::protect`]; why the login is refused.
    pub async fn enter(&self, stream: TcpStream, host: &str) -> io::Result<Stream> {
        let (mut stream, _) = self.protect(stream, host).await?;
        if let Some(login) = &self.login {
            log_in(&mut stream, login).await?;
        }
        Ok(stream)
    }
}
