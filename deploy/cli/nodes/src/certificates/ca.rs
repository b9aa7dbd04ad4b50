//! A certificate authority (CA): its key, its own certificate and the certificates that it issues.
//!
//! This module must not know where files are stored.

use std::time::Duration;

use host::WallMs;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType,
};

use super::certificate::CertificateInfo;
use super::san::SubjectAltName;
use super::subject::Subject;

/// Certificates are backdated by this much, so that they are already valid on a host whose clock is behind or in the
/// wrong time zone.
const BACKDATE: Duration = Duration::from_secs(24 * 60 * 60);

/// A certificate authority.
#[derive(Debug)]
pub struct CertificateAuthority {
    /// The CA's own certificate.
    pub certificate: CertificateInfo,
    certificate_pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl CertificateAuthority {
    /// Creates a CA. `suffix` makes its name unique, because clients select a certificate by the issuer's name.
    ///
    /// # Errors
    /// Returns the error of the cryptography library.
    pub fn new(suffix: u32, now: WallMs, validity: Duration) -> Result<Self, String> {
        let mut params = base_params(
            &format!("millrace-authority-{suffix:08x}"),
            now,
            add_duration(now, validity),
        );
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = generate_key()?;
        let own = params.self_signed(&key).map_err(|error| error.to_string())?;
        Self::from_pem(&format!("{}{}", key.serialize_pem(), own.pem()))
    }

    /// Loads a CA from its key and certificate.
    ///
    /// # Errors
    /// Fails if the PEM text is invalid.
    pub fn from_pem(pem: &str) -> Result<Self, String> {
        let (certificate, der) = CertificateInfo::parse_pem(pem)?;
        let key = KeyPair::from_pem(pem).map_err(|error| format!("cannot parse the private key: {error}"))?;
        let issuer = Issuer::from_ca_cert_der(&der.into(), key).map_err(|error| error.to_string())?;
        let begin = pem.find("-----BEGIN CERTIFICATE-----").unwrap_or_default();
        Ok(Self {
            certificate,
            certificate_pem: pem[begin..].to_owned(),
            issuer,
        })
    }

    /// Returns the key and certificate as PEM. The result is secret.
    pub fn pem(&self) -> String {
        format!("{}{}", self.issuer.key().serialize_pem(), self.certificate_pem)
    }

    /// Returns the certificate that goes into truststores.
    pub fn certificate_pem(&self) -> &str {
        &self.certificate_pem
    }

    /// Issues a new key and certificate as one PEM text, which is secret. The certificate expires no later than this
    /// CA.
    ///
    /// # Errors
    /// Returns the error of the cryptography library.
    pub fn issue(
        &self,
        subject: &Subject,
        sans: &[SubjectAltName],
        now: WallMs,
        validity: Duration,
    ) -> Result<String, String> {
        let text = |error: rcgen::Error| error.to_string();
        let not_after = add_duration(now, validity).min(self.certificate.not_after);
        let mut params = base_params(subject.name(), now, not_after);
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        if subject.role().is_some() {
            params
                .extended_key_usages
                .insert(0, ExtendedKeyUsagePurpose::ServerAuth);
        }
        for san in sans {
            params.subject_alt_names.push(match san {
                SubjectAltName::Dns(name) => SanType::DnsName(name.as_str().try_into().map_err(text)?),
                SubjectAltName::Ip(address) => SanType::IpAddress(*address),
            });
        }
        if let Some(uri) = subject.uri() {
            params
                .subject_alt_names
                .push(SanType::URI(uri.try_into().map_err(text)?));
        }
        let key = generate_key()?;
        let created = params.signed_by(&key, &self.issuer).map_err(text)?;
        Ok(format!("{}{}", key.serialize_pem(), created.pem()))
    }
}

fn add_duration(now: WallMs, validity: Duration) -> WallMs {
    WallMs(
        now.0
            .saturating_add(i64::try_from(validity.as_millis()).unwrap_or(i64::MAX)),
    )
}

fn base_params(name: &str, now: WallMs, not_after: WallMs) -> CertificateParams {
    let epoch = rcgen::date_time_ymd(1970, 1, 1);
    let at = |time: WallMs| epoch + Duration::from_millis(u64::try_from(time.0).unwrap_or_default());
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.not_before = at(now) - BACKDATE;
    params.not_after = at(not_after);
    params
}

fn generate_key() -> Result<KeyPair, String> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
        .map_err(|error| format!("cannot generate a private key: {error}"))
}
