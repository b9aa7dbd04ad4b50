//! Host name verification.

use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, DnsName, ServerName};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::x509::X509Version;

/// Matches the host against the subject alternative names. As in Java, the common name is used if there is no DNS name
/// among them, but never for an IP address.
pub(super) fn check_hostname(der: &CertificateDer<'_>, server_name: &ServerName<'_>) -> Result<(), Error> {
    let (_, parsed) = x509_parser::parse_x509_certificate(der).map_err(|_| CertificateError::BadEncoding)?;
    let checked = match parsed.version() {
        X509Version::V3 => verify_server_name(&ParsedCertificate::try_from(der)?, server_name),
        // Certificates before version 3 have no alternative names.
        _ => Err(Error::from(CertificateError::NotValidForNameContext {
            expected: server_name.to_owned(),
            presented: Vec::new(),
        })),
    };
    match server_name {
        ServerName::DnsName(name) if !has_dns_name(&parsed) && has_common_name(&parsed, name) => Ok(()),
        _ => checked,
    }
}

fn has_dns_name(parsed: &X509Certificate<'_>) -> bool {
    match parsed.subject_alternative_name() {
        Ok(Some(names)) => {
            let mut names = names.value.general_names.iter();
            // An unparsable name also rules out the fallback to the common name.
            names.any(|name| matches!(name, GeneralName::DNSName(_) | GeneralName::Invalid(..)))
        }
        Ok(None) => false,
        Err(_) => true,
    }
}

fn has_common_name(parsed: &X509Certificate<'_>, server_name: &DnsName<'_>) -> bool {
    let Some(Ok(common)) = parsed
        .subject()
        .iter_common_name()
        .last()
        .map(|name| name.as_str())
    else {
        return false;
    };
    let server_name = server_name.as_ref();
    let (common, server_name) = match (common.strip_prefix("*."), server_name.split_once('.')) {
        // A wildcard matches one label, and not directly below a top-level domain.
        (Some(domain), Some((_, rest))) if domain.contains('.') => (domain, rest),
        _ => (common, server_name),
    };
    DnsName::try_from(common).is_ok_and(|common| common.as_ref().eq_ignore_ascii_case(server_name))
}
