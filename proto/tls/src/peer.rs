//! Who is at the other end, by the certificate that it showed.

use metadata::config::{NodeId, Role};
use metadata::principal::Principal;
use rustls::pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

use crate::error::TlsError;
use crate::principal_mapping::PrincipalMapper;
use crate::subject;

/// Who is at the other end, as its certificate says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// Whom it stands for.
    pub principal: Principal,
    /// The one node whose certificate it is, where the certificate names one (`URI:millrace:broker:1`): it may claim to be no
    /// other.
    pub node: Option<(Role, NodeId)>,
}

impl Peer {
    /// Somebody who did not say who he is.
    pub fn anonymous() -> Peer {
        Peer {
            principal: Principal::anonymous(),
            node: None,
        }
    }

    /// Whom a certificate stands for; `key` holds the rules.
    pub(crate) fn from_certificate(
        certificate: &CertificateDer<'_>,
        rules: &PrincipalMapper,
        key: &str,
    ) -> Result<Peer, TlsError> {
        let cert = x509_parser::parse_x509_certificate(certificate);
        let (_, cert) = cert.map_err(|_| TlsError("cannot parse the certificate".to_owned()))?;
        let subject = subject::to_rfc2253(cert.subject());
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

/// What looks like the name of a node and is none would give its owner more than was meant, so it is refused.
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
