//! Why a connection was not protected, in words for whoever runs one of its ends.

use std::io;

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, PeerIncompatible};

use crate::error::TlsError;
use crate::identity::format_time;

const UNKNOWN_CRITICAL_EXTENSION: &str = "has a critical extension that is not understood";

/// Why a connection was not protected, in words for whoever reads the log.
pub fn describe_error(error: &io::Error) -> String {
    let inner = error.get_ref();
    if let Some(error) = inner.and_then(|inner| inner.downcast_ref::<Error>()) {
        return describe_protocol_error(error);
    }
    if let Some(error) = inner.and_then(|inner| inner.downcast_ref::<io::Error>()) {
        return describe_error(error);
    }
    if let Some(error) = inner.and_then(|inner| inner.downcast_ref::<TlsError>()) {
        return error.to_string();
    }
    match error.kind() {
        io::ErrorKind::UnexpectedEof => {
            "the other end closed the connection without a word; it may speak plain text at this port, or refuse this end's \
             certificate"
                .to_owned()
        }
        _ => error.to_string(),
    }
}

fn describe_protocol_error(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(error) => describe_certificate_error(error),
        Error::AlertReceived(alert) => describe_alert(*alert),
        Error::NoCertificatesPresented => {
            "the other end showed no certificate, and ssl.client.auth demands one".to_owned()
        }
        Error::InvalidMessage(
            InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion,
        ) => "the other end speaks plain text, not TLS; its security.protocol should be SSL".to_owned(),
        Error::PeerIncompatible(reason) => describe_incompatibility(reason),
        _ => error.to_string(),
    }
}

fn describe_certificate_error(error: &CertificateError) -> String {
    let at = |time: &UnixTime| format_time(i64::try_from(time.as_secs()).unwrap_or(i64::MAX));
    let what = match error {
        CertificateError::ExpiredContext { not_after, .. } => format!("expired at {}", at(not_after)),
        CertificateError::Expired => "has expired".to_owned(),
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("is valid only from {}", at(not_before))
        }
        CertificateError::NotValidYet => "is not valid yet".to_owned(),
        CertificateError::UnknownIssuer => {
            "was issued by none of the authorities that are trusted here (ssl.truststore.location)".to_owned()
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            let names: Vec<&str> = presented.iter().map(|name| strip_name_wrapper(name)).collect();
            let names = match names.is_empty() {
                true => "no host (it has no subjectAltName)".to_owned(),
                false => names.join(", "),
            };
            format!(
                "is for {names}, and not for {}, which was dialled",
                expected.to_str()
            )
        }
        CertificateError::InvalidPurposeContext { required, .. } => {
            format!("is not for {required} (extendedKeyUsage)")
        }
        CertificateError::InvalidPurpose => "is for signing other certificates only (keyUsage)".to_owned(),
        CertificateError::BadSignature => "has a wrong signature".to_owned(),
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "is signed in a way that is not taken, such as with SHA-1".to_owned()
        }
        CertificateError::BadEncoding => "cannot be read".to_owned(),
        CertificateError::UnhandledCriticalExtension => UNKNOWN_CRITICAL_EXTENSION.to_owned(),
        // The library has no words for this, only a name.
        CertificateError::Other(other) if other.0.to_string() == "UnsupportedCriticalExtension" => {
            UNKNOWN_CRITICAL_EXTENSION.to_owned()
        }
        other => format!("is refused ({other})"),
    };
    format!("the certificate of the other end {what}")
}

/// `DnsName("a.example")` as the library shows it, without what is around it.
fn strip_name_wrapper(name: &str) -> &str {
    let inner = name.split_once('(').map_or(name, |(_, inner)| inner);
    inner.trim_end_matches(')').trim_matches('"')
}

fn describe_alert(alert: AlertDescription) -> String {
    let reason = match alert {
        AlertDescription::CertificateRequired | AlertDescription::NoCertificate => {
            "demands a certificate, and this end showed none (ssl.keystore.location)"
        }
        AlertDescription::UnknownCA => "refused this end's certificate: who issued it is not trusted there",
        AlertDescription::CertificateExpired => {
            "refused this end's certificate: by the clock there it has expired or is not valid yet"
        }
        AlertDescription::CertificateRevoked => "refused this end's certificate: it was revoked",
        AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::UnsupportedCertificate => {
            "refused this end's certificate, or demands one; its log says why"
        }
        AlertDescription::AccessDenied => {
            "takes this end for no node of its cluster; if it is one, add it to super.users there"
        }
        AlertDescription::ProtocolVersion => {
            "speaks none of the versions of TLS that are allowed here (ssl.enabled.protocols)"
        }
        AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity => {
            "found nothing that both ends speak (ssl.cipher.suites, ssl.enabled.protocols), or demands a certificate"
        }
        other => return format!("the other end broke off the handshake ({other:?})"),
    };
    format!("the other end {reason}")
}

fn describe_incompatibility(reason: &PeerIncompatible) -> String {
    let what = match reason {
        PeerIncompatible::NoCipherSuitesInCommon
        | PeerIncompatible::NoKxGroupsInCommon
        | PeerIncompatible::NoSignatureSchemesInCommon
        | PeerIncompatible::NoCertificateRequestSignatureSchemesInCommon => {
            "the two ends have no suite in common (ssl.cipher.suites)"
        }
        PeerIncompatible::ServerDoesNotSupportTls12Or13
        | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig
        | PeerIncompatible::SupportedVersionsExtensionRequired
        | PeerIncompatible::Tls12NotOffered
        | PeerIncompatible::Tls12NotOfferedOrEnabled => {
            "the two ends have no version of TLS in common (ssl.enabled.protocols)"
        }
        other => return format!("the other end speaks TLS in a way that is not served ({other:?})"),
    };
    what.to_owned()
}
