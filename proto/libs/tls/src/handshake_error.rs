//! Readable messages for TLS handshake failures.

use std::io;

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, PeerIncompatible};

use crate::error::TlsError;
use crate::identity::format_time;

const UNKNOWN_CRITICAL_EXTENSION: &str = "has an unsupported critical extension";

/// Describes a TLS failure for an operator who reads the log.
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
            "the peer closed the connection without a response; it may use plaintext on this port, or \
             it may have rejected the local certificate"
                .to_owned()
        }
        _ => error.to_string(),
    }
}

fn describe_protocol_error(error: &Error) -> String {
    match error {
        Error::InvalidCertificate(error) => format!("the peer's certificate {}", certificate_defect(error)),
        Error::AlertReceived(alert) => describe_alert(*alert),
        Error::NoCertificatesPresented => {
            "the peer presented no certificate, but ssl.client.auth requires one".to_owned()
        }
        Error::InvalidMessage(
            InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion,
        ) => "the peer uses plaintext, not TLS; its security.protocol should be SSL".to_owned(),
        Error::PeerIncompatible(reason) => describe_incompatibility(reason),
        _ => error.to_string(),
    }
}

/// Describes what is wrong with a certificate, as the rest of a sentence about it.
pub(crate) fn certificate_defect(error: &CertificateError) -> String {
    let at = |time: &UnixTime| format_time(i64::try_from(time.as_secs()).unwrap_or(i64::MAX));
    match error {
        CertificateError::ExpiredContext { not_after, .. } => format!("expired at {}", at(not_after)),
        CertificateError::Expired => "has expired".to_owned(),
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("is valid only from {}", at(not_before))
        }
        CertificateError::NotValidYet => "is not valid yet".to_owned(),
        CertificateError::UnknownIssuer => {
            "was not issued by a trusted CA (ssl.truststore.location)".to_owned()
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            let names: Vec<&str> = presented.iter().map(|name| strip_name_wrapper(name)).collect();
            let names = if names.is_empty() {
"no host (it has no subjectAltName)".to_owned()
} else {
names.join(", ")
};
            format!("is for {names}, not for the requested host {}", expected.to_str())
        }
        CertificateError::InvalidPurposeContext { required, .. } => {
            format!("is not valid for {required} (extendedKeyUsage)")
        }
        CertificateError::InvalidPurpose => "is for signing other certificates only (keyUsage)".to_owned(),
        CertificateError::BadSignature => "has an invalid signature".to_owned(),
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "is signed with an unsupported algorithm, such as SHA-1 or SHA-224, or by a CA with an unsupported key, such as P-521".to_owned()
        }
        CertificateError::BadEncoding => "cannot be parsed".to_owned(),
        CertificateError::UnhandledCriticalExtension => UNKNOWN_CRITICAL_EXTENSION.to_owned(),
        // rustls has no variant for this error, only a name.
        CertificateError::Other(other) if other.0.to_string() == "UnsupportedCriticalExtension" => {
            UNKNOWN_CRITICAL_EXTENSION.to_owned()
        }
        other => format!("was rejected ({other})"),
    }
}

/// Extracts the name from rustls's `DnsName("a.example")` notation.
fn strip_name_wrapper(name: &str) -> &str {
    let inner = name.split_once('(').map_or(name, |(_, inner)| inner);
    inner.trim_end_matches(')').trim_matches('"')
}

fn describe_alert(alert: AlertDescription) -> String {
    let reason = match alert {
        AlertDescription::CertificateRequired | AlertDescription::NoCertificate => {
            "requires a client certificate, but none was presented (ssl.keystore.location)"
        }
        AlertDescription::UnknownCA => "rejected the local certificate: it does not trust the issuing CA",
        AlertDescription::CertificateExpired => {
            "rejected the local certificate: by the peer's clock, it has expired or is not valid yet"
        }
        AlertDescription::CertificateRevoked => "rejected the local certificate as revoked",
        AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::UnsupportedCertificate => {
            "rejected the local certificate, or requires one; see the peer's log for the reason"
        }
        AlertDescription::DecryptError => {
            "cannot verify the signature of the local certificate; it may trust another CA of the same name, or \
             not support the CA's key or digest"
        }
        AlertDescription::AccessDenied => {
            "does not accept this process as a node of its cluster; if it is a node, add its principal \
             to super.users on the peer"
        }
        AlertDescription::ProtocolVersion => {
            "supports none of the TLS versions enabled here (ssl.enabled.protocols)"
        }
        AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity => {
            "found no common cipher suite or TLS version (ssl.cipher.suites, ssl.enabled.protocols), or \
             requires a client certificate"
        }
        other => return format!("the peer aborted the TLS handshake ({other:?})"),
    };
    format!("the peer {reason}")
}

fn describe_incompatibility(reason: &PeerIncompatible) -> String {
    let what = match reason {
        PeerIncompatible::NoCipherSuitesInCommon
        | PeerIncompatible::NoKxGroupsInCommon
        | PeerIncompatible::NoSignatureSchemesInCommon
        | PeerIncompatible::NoCertificateRequestSignatureSchemesInCommon => {
            "no cipher suite in common with the peer (ssl.cipher.suites)"
        }
        PeerIncompatible::ServerDoesNotSupportTls12Or13
        | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig
        | PeerIncompatible::SupportedVersionsExtensionRequired
        | PeerIncompatible::Tls12NotOffered
        | PeerIncompatible::Tls12NotOfferedOrEnabled => {
            "no TLS version in common with the peer (ssl.enabled.protocols)"
        }
        other => return format!("the peer uses unsupported TLS parameters ({other:?})"),
    };
    what.to_owned()
}
