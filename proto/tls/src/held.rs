//! What one `ssl.*` group comes to at one time: the configurations of both ends of a connection.

use std::sync::Arc;

use metadata::config::{ClientAuth, TlsSettings};
use metadata::principal::Principal;
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::server::{NoServerSessionStorage, WantsServerCert};
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, ConfigBuilder, ServerConfig};

use crate::error::TlsError;
use crate::expiry::{Certificate, in_use};
use crate::mapping::Rules;
use crate::own::Own;
use crate::peer::Peer;
use crate::suites;
use crate::trust::{OfClients, OfServers, Trust};

/// Both ends, and what they are made of.
#[derive(Debug)]
pub(crate) struct Held {
    pub server: Option<Arc<ServerConfig>>,
    /// What checks the certificates of clients, where they are asked for one.
    checks: Option<OfClients>,
    pub client: Arc<ClientConfig>,
    pub own: Option<Arc<Own>>,
    pub principal: Option<Principal>,
    /// The certificates of the trust store, or those that the system trusts.
    pub trusted: Arc<Vec<CertificateDer<'static>>>,
    /// Those in use that somebody here must renew.
    pub certificates: Vec<Certificate>,
}

impl Held {
    pub fn new(
        settings: &TlsSettings,
        rules: &Rules,
        own: Option<Arc<Own>>,
        trusted: Arc<Vec<CertificateDer<'static>>>,
    ) -> Result<Held, TlsError> {
        let provider = Arc::new(suites::provider(settings)?);
        let trust = Arc::new(Trust::new(&trusted, &provider));
        let checks = match settings.client_auth {
            ClientAuth::None => None,
            ClientAuth::Requested => Some(false),
            ClientAuth::Required => Some(true),
        };
        let checks = checks.map(|is_required| OfClients::new(trust.clone(), provider.clone(), is_required));
        let server = match &own {
            Some(own) => Some(Arc::new(server(settings, own, checks.clone(), &provider)?)),
            None => None,
        };
        let shown = own.as_ref().and_then(|own| own.key.cert.first());
        let principal = shown.and_then(|shown| Peer::of(shown, rules, "").ok());
        Ok(Held {
            server,
            checks,
            client: Arc::new(client(settings, own.as_deref(), trust, provider)?),
            principal: principal.map(|peer| peer.principal),
            certificates: in_use(settings, own.as_deref(), &trusted),
            own,
            trusted,
        })
    }

    /// The server, where `judge` must also agree to a client's certificate.
    pub fn judged(
        &self,
        settings: &TlsSettings,
        judge: impl Fn(&CertificateDer<'_>) -> bool + Send + Sync + 'static,
    ) -> Option<ServerConfig> {
        let (own, checks) = (self.own.as_ref()?, self.checks.as_ref()?);
        let checks = checks.judged_by(judge);
        server(settings, own, Some(checks), self.client.crypto_provider()).ok()
    }
}

fn server(
    settings: &TlsSettings,
    own: &Own,
    checks: Option<OfClients>,
    provider: &Arc<CryptoProvider>,
) -> Result<ServerConfig, TlsError> {
    let builder = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&suites::versions(settings))
        .map_err(|error| impossible(settings, &error))?;
    let builder: ConfigBuilder<ServerConfig, WantsServerCert> = match checks {
        None => builder.with_no_client_auth(),
        Some(checks) => builder.with_client_cert_verifier(Arc::new(checks)),
    };
    let mut server = builder.with_cert_resolver(Arc::new(SingleCertAndKey::from(own.key.clone())));
    if settings.client_auth != ClientAuth::None {
        // A session that is taken up again brings its certificate along unchecked, though it may have expired or lost its trust.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
    }
    Ok(server)
}

fn client(
    settings: &TlsSettings,
    own: Option<&Own>,
    trust: Arc<Trust>,
    provider: Arc<CryptoProvider>,
) -> Result<ClientConfig, TlsError> {
    let verifier = OfServers {
        trust,
        checks_host_name: settings.verify_hostname,
    };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&suites::versions(settings))
        .map_err(|error| impossible(settings, &error))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut client = match own {
        Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own.key.clone()))),
        None => builder.with_no_client_auth(),
    };
    // As above: each connection looks at the certificate of the server anew.
    client.resumption = Resumption::disabled();
    Ok(client)
}

fn impossible(settings: &TlsSettings, error: &rustls::Error) -> TlsError {
    TlsError(format!("{}ssl.enabled.protocols: {error}", settings.prefix))
}
