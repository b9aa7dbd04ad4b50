//! CAs and certificates that no operator would create: expired, for other hosts, or from an unknown issuer. `millrace
//! certificates` creates the regular ones.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Result;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, date_time_ymd,
};

/// A certificate authority.
pub struct CertificateAuthority {
    issuer: Issuer<'static, KeyPair>,
    /// The CA certificate in PEM, for truststores.
    pub certificate: String,
}

impl CertificateAuthority {
    /// Creates a self-signed CA.
    pub fn new(name: &str) -> Result<CertificateAuthority> {
        let mut params = params_for(name, &[])?;
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = KeyPair::generate()?;
        let certificate = params.self_signed(&key)?.pem();
        Ok(CertificateAuthority {
            issuer: Issuer::new(params, key),
            certificate,
        })
    }

    /// Loads a CA from its key and certificate in PEM.
    pub fn from_pem(text: &str) -> Result<CertificateAuthority> {
        let certificate = text[text.find("-----BEGIN CERTIFICATE").unwrap_or_default()..].to_owned();
        let issuer = Issuer::from_ca_cert_pem(&certificate, KeyPair::from_pem(text)?)?;
        Ok(CertificateAuthority { issuer, certificate })
    }

    /// Issues a key and certificate in PEM for `name`, valid for `hosts`.
    pub fn issue(&self, name: &str, hosts: &[&str]) -> Result<String> {
        self.sign(params_for(name, hosts)?)
    }

    /// Issues a certificate that expired long ago.
    pub fn issue_expired(&self, name: &str, hosts: &[&str]) -> Result<String> {
        let mut params = params_for(name, hosts)?;
        params.not_before = date_time_ymd(2020, 1, 1);
        params.not_after = date_time_ymd(2021, 1, 1);
        self.sign(params)
    }

    /// Issues a certificate that expires after `time`.
    pub fn issue_valid_for(&self, name: &str, hosts: &[&str], time: Duration) -> Result<String> {
        let mut params = params_for(name, hosts)?;
        let expiry = SystemTime::now().duration_since(UNIX_EPOCH)? + time;
        params.not_after = date_time_ymd(1970, 1, 1) + expiry;
        self.sign(params)
    }

    fn sign(&self, mut params: CertificateParams) -> Result<String> {
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &self.issuer)?;
        Ok(key.serialize_pem() + &certificate.pem())
    }
}

fn params_for(name: &str, hosts: &[&str]) -> Result<CertificateParams> {
    let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    let mut params = CertificateParams::new(hosts)?;
    params.distinguished_name.remove(DnType::CommonName);
    params.distinguished_name.push(DnType::CommonName, name);
    Ok(params)
}
