//! Authorities and certificates that no operator would make: of the past, for other machines, of somebody unknown. What
//! operators make is made by `millrace certificates` instead.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Result;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, date_time_ymd,
};

/// Who signs certificates.
pub struct CertificateAuthority {
    issuer: Issuer<'static, KeyPair>,
    /// Its own certificate, PEM: who has it trusts the authority.
    pub certificate: String,
}

impl CertificateAuthority {
    /// A new one.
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

    /// The one whose key and certificate these are, PEM.
    pub fn from_pem(text: &str) -> Result<CertificateAuthority> {
        let certificate = text[text.find("-----BEGIN CERTIFICATE").unwrap_or_default()..].to_owned();
        let issuer = Issuer::from_ca_cert_pem(&certificate, KeyPair::from_pem(text)?)?;
        Ok(CertificateAuthority { issuer, certificate })
    }

    /// A key and its certificate for `name`, which is reached at `hosts`, PEM.
    pub fn issue(&self, name: &str, hosts: &[&str]) -> Result<String> {
        self.sign(params_for(name, hosts)?)
    }

    /// The same, and it ended long ago.
    pub fn issue_expired(&self, name: &str, hosts: &[&str]) -> Result<String> {
        let mut params = params_for(name, hosts)?;
        params.not_before = date_time_ymd(2020, 1, 1);
        params.not_after = date_time_ymd(2021, 1, 1);
        self.sign(params)
    }

    /// The same, and it ends so soon.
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
