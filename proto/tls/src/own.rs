//! The own certificate as others judge it: whose it is, for which names, from when until when.

use std::collections::BTreeSet;

use metadata::config::TlsSettings;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::time::ASN1Time;

use crate::error::{Place, TlsError};
use crate::store::OwnKey;
use crate::subject;

/// The own key with what its certificate says.
#[derive(Debug)]
pub(crate) struct Own {
    pub key: OwnKey,
    pub subject: String,
    /// Its alternative names, such as `DNS:broker-1`.
    pub names: BTreeSet<String>,
    /// In seconds since 1970.
    since: i64,
    /// In seconds since 1970.
    pub until: i64,
}

impl Own {
    pub fn read(place: &Place, key: OwnKey) -> Result<Own, TlsError> {
        let der = key.cert.first().map(AsRef::as_ref).unwrap_or_default();
        let read = x509_parser::parse_x509_certificate(der);
        let (_, read) = read.map_err(|_| place.wrong("the certificate in it cannot be read"))?;
        Ok(Own {
            subject: subject::text(read.subject()),
            names: alternative_names(&read).into_iter().collect(),
            since: read.validity().not_before.timestamp(),
            until: read.validity().not_after.timestamp(),
            key,
        })
    }

    /// Nobody would take it at another time.
    pub fn in_time(&self, place: &Place, now: i64) -> Result<(), TlsError> {
        if self.until < now {
            let (subject, until) = (&self.subject, moment(self.until));
            return Err(place.wrong(format_args!(
                "the certificate of {subject} expired at {until}; renew it"
            )));
        }
        if now < self.since {
            let (subject, since) = (&self.subject, moment(self.since));
            let what =
                format_args!("the certificate of {subject} is valid only from {since}; is the clock right?");
            return Err(place.wrong(what));
        }
        Ok(())
    }

    /// Whoever is known by a certificate stays known by the next one, unless the settings allow the change.
    pub fn may_follow(&self, place: &Place, before: &Own, settings: &TlsSettings) -> Result<(), TlsError> {
        let prefix = &settings.prefix;
        if self.subject != before.subject && !settings.allow_dn_changes {
            return Err(place.wrong(format_args!(
                "the new certificate is that of {}, not of {}; {prefix}ssl.allow.dn.changes=true allows it",
                self.subject, before.subject,
            )));
        }
        let lost: Vec<&str> = before.names.difference(&self.names).map(String::as_str).collect();
        if !lost.is_empty() && !settings.allow_san_changes {
            return Err(place.wrong(format_args!(
                "the new certificate lacks {}; {prefix}ssl.allow.san.changes=true allows it",
                lost.join(", "),
            )));
        }
        Ok(())
    }
}

/// The alternative names of a certificate, as `keytool` takes them: `DNS:…`, `IP:…`, `URI:…`.
fn alternative_names(read: &X509Certificate<'_>) -> Vec<String> {
    let Ok(Some(names)) = read.subject_alternative_name() else {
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

/// A time as people read it, from seconds since 1970.
pub(crate) fn moment(seconds: i64) -> String {
    match ASN1Time::from_timestamp(seconds) {
        Ok(time) => {
            let time = time.to_datetime();
            format!("{} {:02}:{:02} UTC", time.date(), time.hour(), time.minute())
        }
        Err(_) => format!("{seconds} s"),
    }
}
