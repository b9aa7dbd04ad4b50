//! The local certificate: its subject, alternative names and validity period.

use std::collections::BTreeSet;

use config::TlsSettings;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::time::ASN1Time;

use crate::distinguished_name;
use crate::error::{StoreConfigKey, TlsError};
use crate::key_store::IdentityKey;

/// The local private key with the fields of its certificate.
#[derive(Debug)]
pub(crate) struct Identity {
    pub key: IdentityKey,
    pub subject: String,
    /// The subject alternative names, such as `DNS:broker-1`.
    pub alt_names: BTreeSet<String>,
    /// In seconds since 1970.
    not_before: i64,
    /// In seconds since 1970.
    pub not_after: i64,
}

impl Identity {
    /// Parses the certificate of a key.
    pub fn from_key(store_key: &StoreConfigKey, key: IdentityKey) -> Result<Identity, TlsError> {
        let der = key.cert.first().map(AsRef::as_ref).unwrap_or_default();
        let parsed = x509_parser::parse_x509_certificate(der);
        let (_, parsed) = parsed.map_err(|_| store_key.error("cannot parse the certificate in the store"))?;
        Ok(Identity {
            subject: distinguished_name::to_rfc2253(parsed.subject()),
            alt_names: alternative_names(&parsed).into_iter().collect(),
            not_before: parsed.validity().not_before.timestamp(),
            not_after: parsed.validity().not_after.timestamp(),
            key,
        })
    }

    /// Rejects a certificate outside its validity period, because no peer would accept it.
    pub fn check_validity(&self, store_key: &StoreConfigKey, now: i64) -> Result<(), TlsError> {
        if self.not_after < now {
            let subject = &self.subject;
            let not_after = format_time(self.not_after);
            return Err(store_key.error(format_args!(
                "the certificate of {subject} expired at {not_after}; renew it"
            )));
        }
        if now < self.not_before {
            let subject = &self.subject;
            let not_before = format_time(self.not_before);
            let what = format_args!(
                "the certificate of {subject} is valid only from {not_before}; check the system clock"
            );
            return Err(store_key.error(what));
        }
        Ok(())
    }

    /// Checks that a new certificate keeps the subject and the alternative names of the previous one, unless the
    /// settings allow changes.
    pub fn check_replacement(
        &self,
        store_key: &StoreConfigKey,
        before: &Identity,
        settings: &TlsSettings,
    ) -> Result<(), TlsError> {
        let prefix = &settings.prefix;
        if self.subject != before.subject && !settings.allow_dn_changes {
            return Err(store_key.error(format_args!(
                "the new certificate's subject is {}, not {}; set {prefix}ssl.allow.dn.changes=true to allow this",
                self.subject, before.subject,
            )));
        }
        let lost: Vec<&str> = before
            .alt_names
            .difference(&self.alt_names)
            .map(String::as_str)
            .collect();
        if !lost.is_empty() && !settings.allow_san_changes {
            return Err(store_key.error(format_args!(
                "the new certificate lacks {}; set {prefix}ssl.allow.san.changes=true to allow this",
                lost.join(", "),
            )));
        }
        Ok(())
    }
}

/// Returns a certificate's alternative names in `keytool` notation: `DNS:…`, `IP:…`, `URI:…`.
fn alternative_names(parsed: &X509Certificate<'_>) -> Vec<String> {
    let Ok(Some(names)) = parsed.subject_alternative_name() else {
        return Vec::new();
    };
    let text = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(name) => format!("DNS:{name}"),
        GeneralName::URI(name) => format!("URI:{name}"),
        GeneralName::RFC822Name(name) => format!("EMAIL:{name}"),
        GeneralName::IPAddress(bytes) => match (<[u8; 4]>::try_from(*bytes), <[u8; 16]>::try_from(*bytes)) {
            (Ok(bytes), _) => format!("IP:{}", std::net::Ipv4Addr::from(bytes)),
            (_, Ok(bytes)) => format!("IP:{}", std::net::Ipv6Addr::from(bytes)),
            _ => format!("IP:{bytes:02x?}"),
        },
        other => format!("{other:?}"),
    };
    names.value.general_names.iter().map(text).collect()
}

/// Formats seconds since 1970 as a UTC date and time.
pub(crate) fn format_time(seconds: i64) -> String {
    match ASN1Time::from_timestamp(seconds) {
        Ok(time) => {
            let time = time.to_datetime();
            format!("{} {:02}:{:02} UTC", time.date(), time.hour(), time.minute())
        }
        Err(_) => format!("{seconds} s"),
    }
}
