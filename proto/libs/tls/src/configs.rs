//! The rustls client and server configurations built from one group of `ssl.*` keys at one point in time.

use std::sync::Arc;

use config::{ClientAuth, TlsSettings};
use metadata::principal::Principal;
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::server::{ClientHello, NoServerSessionStorage, WantsServerCert};
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, ConfigBuilder, ServerConfig};

use crate::error::TlsError;
use crate::expiry::{CertificateInfo, certificates_in_use};
use crate::identity::Identity;
use crate::key_exchange;
use crate::peer::Peer;
use crate::principal_mapping::PrincipalMapper;
use crate::suites;
use crate::trust::{ClientVerifier, PresentedCertificate, ServerVerifier, TrustRoots};

/// The client and server configurations, and the key and certificates that they were built from.
#[derive(Debug)]
#[doc(alias = "DefaultSslEngineFactory")]
pub(crate) struct TlsConfigs {
    pub server: Option<Arc<ServerConfig>>,
    /// The same for clients that prefer P-384.
    pub p384_server: Option<Arc<ServerConfig>>,
    /// The verifier of client certificates, if they are requested.
    pub client_verifier: Option<ClientVerifier>,
    pub trust: Arc<TrustRoots>,
    pub client: Arc<ClientConfig>,
    pub identity: Option<Arc<Identity>>,
    pub principal: Option<Principal>,
    /// The certificates of the trust store, or those of the system.
    pub trusted: Arc<Vec<CertificateDer<'static>>>,
    /// The certificates in use that the operator must renew.
    pub certificates: Vec<CertificateInfo>,
}

impl TlsConfigs {
    /// Builds the configurations from the settings and the loaded stores.
    pub fn new(
        settings: &TlsSettings,
        rules: &PrincipalMapper,
        identity: Option<Arc<Identity>>,
        trusted: Arc<Vec<CertificateDer<'static>>>,
    ) -> Result<TlsConfigs, TlsError> {
        let provider = Arc::new(suites::provider(settings)?);
        let trust = Arc::new(TrustRoots::new(&trusted, &provider));
        let verifier = match settings.client_auth {
            ClientAuth::None => None,
            ClientAuth::Requested => Some(false),
            ClientAuth::Required => Some(true),
        };
        let verifier =
            verifier.map(|is_required| ClientVerifier::new(trust.clone(), provider.clone(), is_required));
        let server_with = |provider: &Arc<CryptoProvider>| match &identity {
            Some(identity) => server_config(settings, identity, verifier.clone(), provider).map(Some),
            None => Ok(None),
        };
        let server = server_with(&Arc::new(key_exchange::without_p384(&provider)))?.map(Arc::new);
        let p384_server = server_with(&provider)?.map(Arc::new);
        let presented = identity.as_ref().and_then(|identity| identity.key.cert.first());
        let principal = presented.and_then(|presented| Peer::from_certificate(presented, rules, "").ok());
        Ok(TlsConfigs {
            server,
            p384_server,
            client_verifier: verifier,
            client: Arc::new(client_config(
                settings,
                identity.as_deref(),
                trust.clone(),
                provider,
            )?),
            trust,
            principal: principal.map(|peer| peer.principal),
            certificates: certificates_in_use(settings, identity.as_deref(), &trusted),
            identity,
            trusted,
        })
    }

    /// Returns the server configuration for the client that sent `hello`.
    pub fn server_for(&self, hello: &ClientHello<'_>) -> Option<&Arc<ServerConfig>> {
        if key_exchange::prefers_p384(hello) {
            self.p384_server.as_ref()
        } else {
            self.server.as_ref()
        }
    }

    /// Returns a server configuration in which `check` must also accept the client's certificate.
    pub fn server_with_check(
        &self,
        settings: &TlsSettings,
        hello: &ClientHello<'_>,
        presented: PresentedCertificate,
        check: impl Fn(&CertificateDer<'_>) -> bool + Send + Sync + 'static,
    ) -> Option<ServerConfig> {
        let identity = self.identity.as_ref()?;
        let verifier = self.client_verifier.as_ref()?;
        let verifier = verifier.with_check(presented, check);
        server_config(
            settings,
            identity,
            Some(verifier),
            self.server_for(hello)?.crypto_provider(),
        )
        .ok()
    }
}

fn server_config(
    settings: &TlsSettings,
    identity: &Identity,
    verifier: Option<ClientVerifier>,
    provider: &Arc<CryptoProvider>,
) -> Result<ServerConfig, TlsError> {
    let builder = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&suites::versions(settings))
        .map_err(|error| protocol_error(settings, &error))?;
    let builder: ConfigBuilder<ServerConfig, WantsServerCert> = match verifier {
        None => builder.with_no_client_auth(),
        Some(verifier) => builder.with_client_cert_verifier(Arc::new(verifier)),
    };
    let mut server = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(identity.key.clone())));
    if settings.client_auth != ClientAuth::None {
        // A resumed session skips certificate verification, although the certificate may have expired or lost its
        // trust.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
    }
    Ok(server)
}

fn client_config(
    settings: &TlsSettings,
    identity: Option<&Identity>,
    trust: Arc<TrustRoots>,
    provider: Arc<CryptoProvider>,
) -> Result<ClientConfig, TlsError> {
    let verifier = ServerVerifier {
        trust,
        verify_hostname: settings.verify_hostname,
    };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&suites::versions(settings))
        .map_err(|error| protocol_error(settings, &error))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut client = match identity {
        Some(identity) => {
            builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity.key.clone())))
        }
        None => builder.with_no_client_auth(),
    };
    // As on the server: verify the peer's certificate on every connection.
    client.resumption = Resumption::disabled();
    Ok(client)
}

fn protocol_error(settings: &TlsSettings, error: &rustls::Error) -> TlsError {
    TlsError(format!("{}ssl.enabled.protocols: {error}", settings.prefix))
}
