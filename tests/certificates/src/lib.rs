//! CAs and certificates for the tests of every crate. Invalid parameters panic, so nothing that ships may depend on it.
#![deny(clippy::unwrap_used)]

use std::time::{Duration, UNIX_EPOCH};

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType, date_time_ymd};

/// A certificate with its key, as PEM.
pub struct IssuedCertificate {
    pub certificate: String,
    pub key: String,
}

impl IssuedCertificate {
    /// Returns the text of a PEM keystore.
    pub fn key_and_certificate(&self) -> String {
        format!("{}{}", self.key, self.certificate)
    }
}

/// A certificate authority.
pub struct TestCa {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
}

impl TestCa {
    /// Creates a root CA.
    pub fn new(name: &str) -> TestCa {
        TestCa::from_identity(self_signed(&ca_params(name)))
    }

    /// Signs with an existing certificate and key, whether or not the certificate allows that.
    pub fn from_identity(identity: IssuedCertificate) -> TestCa {
        let key = KeyPair::from_pem(&identity.key).expect("the test gives a valid key");
        let issuer = Issuer::from_ca_cert_pem(&identity.certificate, key);
        TestCa {
            issuer: issuer.expect("the test gives a valid certificate"),
            certificate: identity.certificate,
        }
    }

    /// Creates a CA below this one.
    pub fn intermediate(&self, name: &str) -> TestCa {
        self.intermediate_with(ca_params(name))
    }

    /// Creates a CA below this one, with any parameters.
    pub fn intermediate_with(&self, params: CertificateParams) -> TestCa {
        TestCa::from_identity(self.issue(&params))
    }

    /// Returns the CA's own certificate and key.
    pub fn identity(&self) -> IssuedCertificate {
        IssuedCertificate {
            certificate: self.pem(),
            key: self.issuer.key().serialize_pem(),
        }
    }

    /// Returns the CA's certificate, which is the text of a PEM truststore.
    pub fn pem(&self) -> String {
        self.certificate.clone()
    }

    /// Issues a certificate for a new key.
    pub fn issue(&self, params: &CertificateParams) -> IssuedCertificate {
        sign(params, Some(self))
    }

    /// Issues a certificate with `cert_params`, and returns the text of its PEM keystore.
    pub fn keystore(&self, subject: &str, names: &[&str]) -> String {
        self.issue(&cert_params(subject, names)).key_and_certificate()
    }
}

/// Describes a certificate for `CN=subject`. A name is a host, an IP address or a node identity such as `millrace:broker:1`.
pub fn cert_params(subject: &str, names: &[&str]) -> CertificateParams {
    let names = names.iter().map(|name| (*name).to_owned());
    let (uris, hosts): (Vec<String>, Vec<String>) = names.partition(|name| name.contains("millrace:"));
    let mut params = CertificateParams::new(hosts).expect("the test's host names are ASCII");
    for uri in uris {
        let uri = uri.try_into().expect("the test's URIs are ASCII");
        params.subject_alt_names.push(SanType::URI(uri));
    }
    params.distinguished_name.push(DnType::CommonName, subject);
    params
}

/// Describes the certificate of a CA.
pub fn ca_params(name: &str) -> CertificateParams {
    let mut params = cert_params(name, &[]);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

/// Makes the certificate expire `time` from now.
pub fn valid_for(mut params: CertificateParams, time: Duration) -> CertificateParams {
    let now = UNIX_EPOCH.elapsed().expect("the clock is past 1970");
    params.not_after = date_time_ymd(1970, 1, 1) + now + time;
    params
}

/// Creates a key that signs its own certificate.
pub fn self_signed(params: &CertificateParams) -> IssuedCertificate {
    sign(params, None)
}

fn sign(params: &CertificateParams, ca: Option<&TestCa>) -> IssuedCertificate {
    let key = KeyPair::generate().expect("the system has a source of randomness");
    let certificate = match ca {
        Some(ca) => params.signed_by(&key, &ca.issuer),
        None => params.self_signed(&key),
    };
    IssuedCertificate {
        certificate: certificate.expect("the test gives valid parameters").pem(),
        key: key.serialize_pem(),
    }
}
