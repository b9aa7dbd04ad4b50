//! Parses the fields of a certificate: subject, issuer, host names and validity.
//!
//! This module must not decide whether the certificate is acceptable.

use std::net::IpAddr;

use host::WallMs;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::pem::Pem;
use x509_parser::time::ASN1Time;

use super::san::SubjectAltName;

/// The parsed fields of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateInfo {
    /// The subject, such as `CN=broker-1`.
    pub subject: String,
    pub issuer: String,
    pub sans: Vec<SubjectAltName>,
    pub not_before: WallMs,
    pub not_after: WallMs,
}

impl CertificateInfo {
    /// Parses the first certificate in a PEM text, and also returns its DER bytes.
    ///
    /// # Errors
    /// Fails if the text has no valid certificate.
    pub fn parse_pem(pem: &str) -> Result<(Self, Vec<u8>), String> {
        let blocks = Pem::iter_from_buffer(pem.as_bytes());
        let found = blocks
            .filter_map(Result::ok)
            .find(|block| block.label == "CERTIFICATE");
        let block = found.ok_or("no certificate found")?;
        let parsed = block
            .parse_x509()
            .map_err(|error| format!("cannot parse the certificate: {error}"))?;
        Ok((Self::from_x509(&parsed), block.contents.clone()))
    }

    fn from_x509(parsed: &X509Certificate<'_>) -> Self {
        let names = parsed.subject_alternative_name().ok().flatten();
        let names = names.map(|names| &names.value.general_names);
        let at = |time: ASN1Time| WallMs(time.timestamp().saturating_mul(1_000));
        Self {
            subject: parsed.subject().to_string(),
            issuer: parsed.issuer().to_string(),
            sans: names.into_iter().flatten().filter_map(parse_san).collect(),
            not_before: at(parsed.validity().not_before),
            not_after: at(parsed.validity().not_after),
        }
    }
}

fn parse_san(name: &GeneralName<'_>) -> Option<SubjectAltName> {
    match name {
        GeneralName::DNSName(name) => name.parse().ok(),
        GeneralName::IPAddress(bytes) => {
            let four = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let address = four.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            address.ok().map(SubjectAltName::Ip)
        }
        _ => None,
    }
}

/// Formats a time as `2027-12-24T10:30:00Z`.
pub fn format_timestamp(time: WallMs) -> String {
    let Ok(time) = ASN1Time::from_timestamp(time.0.div_euclid(1_000)) else {
        return "never".to_owned();
    };
    let time = time.to_datetime();
    let (hour, minute, second) = time.to_hms();
    format!("{}T{hour:02}:{minute:02}:{second:02}Z", time.date())
}

/// Formats only the date of a time.
pub fn format_date(time: WallMs) -> String {
    let text = format_timestamp(time);
    text.split('T').next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_are_formatted_as_rfc_3339() {
        assert_eq!(
            format_timestamp(WallMs(1_830_335_400_999)),
            "2028-01-01T10:30:00Z"
        );
        assert_eq!(format_date(WallMs(0)), "1970-01-01");
    }
}
