//! CAs and certificates that no operator would create: expired, for other hosts, or from an unknown issuer. `millrace
//! certificates` creates the regular ones. They have the extensions that strict outside clients require.

use std::time::Duration;

use anyhow::{Context, Result};
use certificates::{IssuedCertificate, TestCa, ca_params, cert_params, self_signed, valid_for};
use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, KeyUsagePurpose, date_time_ymd};

/// A certificate authority.
pub struct CertificateAuthority {
    issuer: TestCa,
    /// The CA certificate in PEM, for truststores.
    pub certificate: String,
}

impl CertificateAuthority {
    /// Creates a self-signed CA.
    pub fn new(name: &str) -> Result<CertificateAuthority> {
        let mut params = ca_params(name);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        CertificateAuthority::from_pem(&self_signed(&params).key_and_certificate())
    }

    /// Loads a CA from its key and certificate in PEM.
    pub fn from_pem(text: &str) -> Result<CertificateAuthority> {
        let (key, certificate) =
            text.split_at(text.find("-----BEGIN CERTIFICATE").context("no certificate")?);
        let issuer = TestCa::from_identity(IssuedCertificate {
            certificate: certificate.to_owned(),
            key: key.to_owned(),
        });
        let certificate = issuer.pem();
        Ok(CertificateAuthority { issuer, certificate })
    }

    /// Issues a key and certificate in PEM for `name`, valid for `hosts`.
    pub fn issue(&self, name: &str, hosts: &[&str]) -> Result<String> {
        self.sign(cert_params(name, hosts))
    }

    /// Issues a certificate that expired long ago.
    pub fn issue_expired(&self, name: &str, hosts: &[&str]) -> Result<String> {
        let mut params = cert_params(name, hosts);
        params.not_before = date_time_ymd(2020, 1, 1);
        params.not_after = date_time_ymd(2021, 1, 1);
        self.sign(params)
    }

    /// Issues a certificate that expires after `time`.
    pub fn issue_valid_for(&self, name: &str, hosts: &[&str], time: Duration) -> Result<String> {
        self.sign(valid_for(cert_params(name, hosts), time))
    }

    fn sign(&self, mut params: CertificateParams) -> Result<String> {
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        Ok(self.issuer.issue(&params).key_and_certificate())
    }
}
