//! Verification of leaf certificates that Java accepts but rustls does not: version 1 certificates, which `openssl x509
//! -req` creates without extensions, certificates with CA:TRUE, and anyExtendedKeyUsage. The library still verifies the
//! signatures.
//!
//! This module must not bypass any check. Anything that is not understood is rejected.

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, ExtendedKeyPurpose};
use webpki::RawPublicKeyEntity;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{ExtendedKeyUsage, KeyUsage, ParsedExtension};
use x509_parser::time::ASN1Time;
use x509_parser::x509::{SubjectPublicKeyInfo, X509Version};

use super::roots::{TrustRoots, is_ca};

/// The maximum number of intermediate CAs in a chain, the same as in the library.
const INTERMEDIATES_MAX: usize = 6;

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

impl TrustRoots {
    /// Returns true if the certificate is accepted here, and false if the library must verify it.
    pub fn verify_java_compatible(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        purpose: &ExtendedKeyPurpose,
    ) -> Result<bool, Error> {
        let parsed = parse_certificate(end_entity)?;
        if self.certificates.contains(end_entity) {
            // Java accepts any certificate that is itself in the trust store. Here it must also be within its validity
            // period.
            return check_validity(&parsed, now).map(|()| true);
        }
        let presented = std::iter::once(end_entity).chain(intermediates.iter().take(INTERMEDIATES_MAX));
        let mut presented = presented.filter_map(|der| parse_certificate(der).ok());
        let needs_any_usage = presented.any(|certificate| {
            let usage = certificate.extended_key_usage();
            matches!(usage, Ok(Some(uses)) if uses.value.any && !names_purpose(uses.value, purpose))
        });
        if parsed.version() == X509Version::V3 && !parsed.is_ca() && !needs_any_usage {
            return Ok(false);
        }
        if !has_key_usage(&parsed, KeyUsage::digital_signature) {
            return Err(CertificateError::InvalidPurpose.into());
        }
        self.check_chain(&parsed, intermediates, now, purpose)
            .map(|()| true)
    }

    fn check_chain(
        &self,
        end_entity: &X509Certificate<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
        purpose: &ExtendedKeyPurpose,
    ) -> Result<(), Error> {
        let trusted = self.certificates.iter().filter(|der| is_ca(der));
        let trusted: Vec<_> = trusted.filter_map(|der| parse_certificate(der).ok()).collect();
        let intermediates = intermediates.iter().take(INTERMEDIATES_MAX);
        let intermediates: Vec<_> = intermediates
            .filter_map(|der| parse_certificate(der).ok())
            .collect();
        let mut last = end_entity;
        for depth in 0..=INTERMEDIATES_MAX {
            check_certificate(last, now, purpose)?;
            let algorithms = self.signature_algorithms(last);
            if algorithms.is_empty() {
                return Err(CertificateError::UnsupportedSignatureAlgorithmContext {
                    signature_algorithm_id: last.signature_algorithm.algorithm.as_bytes().to_vec(),
                    supported_algorithms: Vec::new(),
                }
                .into());
            }
            if trusted.iter().any(|issuer| has_issued(issuer, last, &algorithms)) {
                return Ok(());
            }
            let mut issuers = intermediates
                .iter()
                .filter(|issuer| is_valid_intermediate(issuer, depth));
            let issuer = issuers.find(|issuer| has_issued(issuer, last, &algorithms));
            last = issuer.ok_or(CertificateError::UnknownIssuer)?;
        }
        Err(CertificateError::UnknownIssuer.into())
    }

    /// Returns the algorithms that match the certificate's signature. Empty if it is unsupported, such as SHA-1.
    fn signature_algorithms(&self, parsed: &X509Certificate<'_>) -> Vec<Algorithm> {
        let id = parsed.signature_algorithm.algorithm.as_bytes();
        // Skip the DER tag and length.
        let has_id = |known: &[u8]| known.get(2..).is_some_and(|known| known.starts_with(id));
        let all = self.algorithms.all.iter().copied();
        all.filter(|algorithm| has_id(&algorithm.signature_alg_id()))
            .collect()
    }

    /// Verifies a TLS 1.2 handshake signature, also for certificates before version 3.
    pub fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let parsed = parse_certificate(cert)?;
        if parsed.version() == X509Version::V3 {
            return verify_tls12_signature(message, cert, dss, &self.algorithms);
        }
        let mut candidates = self
            .algorithms
            .mapping
            .iter()
            .filter(|(scheme, _)| *scheme == dss.scheme);
        if candidates.any(|(_, algorithms)| {
            verify_signature(parsed.public_key(), algorithms, message, dss.signature())
        }) {
            Ok(HandshakeSignatureValid::assertion())
        } else {
            Err(CertificateError::BadSignature.into())
        }
    }

    /// Verifies a TLS 1.3 handshake signature, also for certificates before version 3.
    pub fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let parsed = parse_certificate(cert)?;
        let key = SubjectPublicKeyInfoDer::from(parsed.public_key().raw);
        verify_tls13_signature_with_raw_key(message, &key, dss, &self.algorithms)
    }
}

/// Parses strictly: only version 3 has extensions, each at most once, and trailing bytes are rejected.
fn parse_certificate<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    let is_well_formed = |parsed: &X509Certificate<'_>| match parsed.version() {
        X509Version::V3 => parsed.extensions_map().is_ok(),
        _ => parsed.extensions().is_empty(),
    };
    match x509_parser::parse_x509_certificate(der) {
        Ok(([], parsed)) if is_well_formed(&parsed) => Ok(parsed),
        _ => Err(CertificateError::BadEncoding.into()),
    }
}

fn has_issued(issuer: &X509Certificate<'_>, parsed: &X509Certificate<'_>, algorithms: &[Algorithm]) -> bool {
    let signature = &parsed.signature_value;
    issuer.subject().as_raw() == parsed.issuer().as_raw()
        // Name constraints are not evaluated here, so a CA that has any is not accepted as an issuer.
        && matches!(issuer.name_constraints(), Ok(None))
        && parsed.signature_algorithm == parsed.tbs_certificate.signature
        && signature.unused_bits == 0
        && verify_signature(issuer.public_key(), algorithms, parsed.tbs_certificate.as_ref(), &signature.data)
}

/// Returns true if the signature verifies with one of these algorithms.
fn verify_signature(
    key: &SubjectPublicKeyInfo<'_>,
    algorithms: &[Algorithm],
    message: &[u8],
    signature: &[u8],
) -> bool {
    let key = SubjectPublicKeyInfoDer::from(key.raw);
    let Ok(key) = RawPublicKeyEntity::try_from(&key) else {
        return false;
    };
    let mut algorithms = algorithms.iter();
    algorithms.any(|algorithm| key.verify_signature(*algorithm, message, signature).is_ok())
}

/// Returns true if a presented certificate is a CA that allows `depth` intermediate CAs below it.
fn is_valid_intermediate(parsed: &X509Certificate<'_>, depth: usize) -> bool {
    let allows_depth = |length: u32| usize::try_from(length).is_ok_and(|length| depth <= length);
    let has_ca_constraint = matches!(parsed.basic_constraints(), Ok(Some(limits))
        if limits.value.ca && limits.value.path_len_constraint.is_none_or(allows_depth));
    has_ca_constraint && has_key_usage(parsed, KeyUsage::key_cert_sign)
}

/// Returns true if the key usage extension has the bit, or is absent.
fn has_key_usage(parsed: &X509Certificate<'_>, has_bit: fn(&KeyUsage) -> bool) -> bool {
    let usage = parsed.key_usage();
    usage.is_ok_and(|usage| usage.is_none_or(|usage| has_bit(usage.value)))
}

fn check_certificate(
    parsed: &X509Certificate<'_>,
    now: UnixTime,
    purpose: &ExtendedKeyPurpose,
) -> Result<(), Error> {
    check_validity(parsed, now)?;
    let mut critical = parsed.extensions().iter().filter(|extension| extension.critical);
    let is_understood = |extension: &ParsedExtension<'_>| {
        matches!(
            extension,
            ParsedExtension::BasicConstraints(_)
                | ParsedExtension::KeyUsage(_)
                | ParsedExtension::ExtendedKeyUsage(_)
                | ParsedExtension::SubjectAlternativeName(_)
        )
    };
    if !critical.all(|extension| is_understood(extension.parsed_extension())) {
        return Err(CertificateError::UnhandledCriticalExtension.into());
    }
    let uses = parsed
        .extended_key_usage()
        .map_err(|_| CertificateError::BadEncoding)?;
    if uses.is_none_or(|uses| uses.value.any || names_purpose(uses.value, purpose)) {
        Ok(())
    } else {
        Err(CertificateError::InvalidPurposeContext {
            required: purpose.clone(),
            presented: Vec::new(),
        }
        .into())
    }
}

fn names_purpose(uses: &ExtendedKeyUsage<'_>, purpose: &ExtendedKeyPurpose) -> bool {
    match purpose {
        ExtendedKeyPurpose::ClientAuth => uses.client_auth,
        ExtendedKeyPurpose::ServerAuth => uses.server_auth,
        _ => false,
    }
}

fn check_validity(parsed: &X509Certificate<'_>, now: UnixTime) -> Result<(), Error> {
    let unix = |time: ASN1Time| {
        let seconds = u64::try_from(time.timestamp()).unwrap_or_default();
        UnixTime::since_unix_epoch(std::time::Duration::from_secs(seconds))
    };
    let not_before = unix(parsed.validity().not_before);
    let not_after = unix(parsed.validity().not_after);
    if not_after < now {
        return Err(CertificateError::ExpiredContext { time: now, not_after }.into());
    }
    if now < not_before {
        return Err(CertificateError::NotValidYetContext {
            time: now,
            not_before,
        }
        .into());
    }
    Ok(())
}
