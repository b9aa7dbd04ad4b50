//! The identity of a TLS peer, from its certificate.

use config::{NodeId, Role};
use metadata::principal::Principal;
use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

use crate::distinguished_name;
use crate::error::TlsError;
use crate::principal_mapping::PrincipalMapper;

/// The identity that a peer's certificate establishes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    pub principal: Principal,
    /// The node that the certificate names (`URI:millrace:broker:1`), if any. The peer may not claim to be another
    /// node.
    pub node: Option<(Role, NodeId)>,
}

impl Peer {
    /// Returns the identity of a peer without a certificate.
    pub fn anonymous() -> Peer {
        Peer {
            principal: Principal::anonymous(),
            node: None,
        }
    }

    /// Derives the identity from a certificate. `key` names the mapping rules in errors.
    pub(crate) fn from_certificate(
        certificate: &CertificateDer<'_>,
        rules: &PrincipalMapper,
        key: &str,
    ) -> Result<Peer, TlsError> {
        let cert = x509_parser::parse_x509_certificate(certificate);
        let (_, cert) = cert.map_err(|_| TlsError("cannot parse the certificate".to_owned()))?;
        let subject = distinguished_name::to_rfc2253(cert.subject());
        let name = rules.map_subject(&subject).ok_or_else(|| {
            let subject = subject.escape_debug();
            TlsError(format!("{key}: no rule matches the certificate of {subject}"))
        })?;
        Ok(Peer {
            principal: Principal::user(name),
            node: node_identity(&cert)?,
        })
    }
}

/// Rejects a malformed node name, because ignoring it would give the certificate more rights than intended.
fn node_identity(cert: &X509Certificate<'_>) -> Result<Option<(Role, NodeId)>, TlsError> {
    let invalid = |name: &str| {
        let name = name.escape_debug();
        TlsError(format!(
            "the certificate has an invalid node name URI:{name}; expected a name such as URI:millrace:broker:1"
        ))
    };
    let names = cert.subject_alternative_name();
    let names = names.map_err(|_| TlsError("cannot parse the certificate's subjectAltName".to_owned()))?;
    let mut found = None;
    for name in names.iter().flat_map(|names| &names.value.general_names) {
        let GeneralName::URI(name) = name else { continue };
        let Some(node) = name.strip_prefix("millrace:") else {
            continue;
        };
        let node = parse_node_uri(node).ok_or_else(|| invalid(name))?;
        if found.is_some_and(|found| found != node) {
            return Err(TlsError("the certificate names more than one node".to_owned()));
        }
        found = Some(node);
    }
    Ok(found)
}

fn parse_node_uri(text: &str) -> Option<(Role, NodeId)> {
    let (role, id) = text.split_once(':')?;
    let role = match role {
        "broker" => Role::Broker,
        "controller" => Role::Controller,
        _ => return None,
    };
    let is_number = id.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| id.parse().ok())?.map(|id| (role, NodeId(id)))
}
