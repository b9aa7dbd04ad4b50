//! Reloads replaced stores, and reports the results.

use std::sync::Arc;

use config::{StoreType, TlsSettings};
use rustls::pki_types::CertificateDer;

use crate::configs::TlsConfigs;
use crate::error::{StoreConfigKey, StorePurpose, TlsError};
use crate::expiry::ExpiryWarnings;
use crate::identity::{Identity, format_time};
use crate::key_store::{self, Passwords};
use crate::source::StoreSource;

type TrustedCertificates = Arc<Vec<CertificateDer<'static>>>;

/// The local identity and the trusted certificates.
type LoadedStores = (Option<Arc<Identity>>, TrustedCertificates);

/// A log line about a reload.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ReloadEvent {
    Info(String),
    Warning(String),
}

impl ReloadEvent {
    /// Returns the text of the line.
    pub fn text(&self) -> &str {
        let (ReloadEvent::Info(text) | ReloadEvent::Warning(text)) = self;
        text
    }
}

/// The sources of the key store and the trust store, and their current reload error.
#[derive(Debug)]
pub(crate) struct StoreReloader {
    key: Option<StoreSource<Arc<Identity>>>,
    trust: Option<StoreSource<TrustedCertificates>>,
    reload_error: Option<ReloadError>,
    pub expiry: ExpiryWarnings,
}

#[derive(Debug)]
struct ReloadError {
    text: String,
    is_reported: bool,
}

impl StoreReloader {
    /// Reads the stores for the first time.
    pub fn open(settings: &TlsSettings, now: i64) -> Result<(StoreReloader, LoadedStores), TlsError> {
        let mut reloader = StoreReloader {
            key: None,
            trust: None,
            reload_error: None,
            expiry: ExpiryWarnings::default(),
        };
        let mut identity = None;
        if let Some(store) = &settings.key_store {
            let (source, found) = StoreSource::open(settings, StorePurpose::Key, store, load_identity)?;
            found.check_validity(&source.config_key, now)?;
            identity = Some(found);
            reloader.key = Some(source);
        }
        let trusted = match &settings.trust_store {
            Some(store) => {
                let (source, trusted) =
                    StoreSource::open(settings, StorePurpose::Trust, store, load_trust_store)?;
                reloader.trust = Some(source);
                trusted
            }
            None => Arc::new(rustls_native_certs::load_native_certs().certs),
        };
        Ok((reloader, (identity, trusted)))
    }

    /// Returns the new stores if a file was replaced by a valid one since the last poll.
    pub fn poll(
        &mut self,
        settings: &TlsSettings,
        configs: &TlsConfigs,
        now: i64,
        events: &mut Vec<ReloadEvent>,
    ) -> Option<LoadedStores> {
        let mut errors = Vec::new();
        let check = |store_key: &StoreConfigKey, new: &Arc<Identity>| {
            new.check_validity(store_key, now)?;
            match &configs.identity {
                Some(before) => new.check_replacement(store_key, before, settings),
                None => Ok(()),
            }
        };
        let identity = self.key.as_mut().and_then(|source| {
            let identity = source.reload(check, &mut errors)?;
            let subject = &identity.subject;
            let until = format_time(identity.not_after);
            events.push(ReloadEvent::Info(format!(
                "{}: a new certificate is in use, with subject {subject}, valid until {until}",
                source.config_key
            )));
            Some(identity)
        });
        let trusted = self.trust.as_mut().and_then(|source| {
            let trusted = source.reload(|_, _| Ok(()), &mut errors)?;
            let store_key = &source.config_key;
            let count = trusted.len();
            events.push(ReloadEvent::Info(format!(
                "{store_key}: new CA certificates are in use, {count} in total"
            )));
            Some(trusted)
        });
        self.report_errors(&errors, events);
        (identity.is_some() || trusted.is_some()).then(|| {
            let identity = identity.or_else(|| configs.identity.clone());
            (identity, trusted.unwrap_or_else(|| configs.trusted.clone()))
        })
    }

    /// Returns the error in the current store files, if any.
    pub fn reload_error(&self) -> Option<String> {
        self.reload_error.as_ref().map(|error| error.text.clone())
    }

    /// Reports an error once, and only if it persists for two polls, because a file may be in the middle of being
    /// written.
    fn report_errors(&mut self, found: &[TlsError], events: &mut Vec<ReloadEvent>) {
        let texts: Vec<String> = found.iter().map(ToString::to_string).collect();
        let text = texts.join("; ");
        match &mut self.reload_error {
            Some(known) if known.text == text => {
                if !known.is_reported {
                    events.push(ReloadEvent::Warning(format!(
                        "{text}; the previously loaded store stays in use"
                    )));
                    known.is_reported = true;
                }
            }
            known => {
                let is_reported = false;
                *known = (!text.is_empty()).then_some(ReloadError { text, is_reported });
            }
        }
    }
}

fn load_identity(
    store_key: &StoreConfigKey,
    kind: StoreType,
    bytes: &[u8],
    passwords: &Passwords,
) -> Result<Arc<Identity>, TlsError> {
    let (key, _) = key_store::load_identity_key(store_key, kind, bytes, passwords)?;
    Identity::from_key(store_key, key).map(Arc::new)
}

fn load_trust_store(
    store_key: &StoreConfigKey,
    kind: StoreType,
    bytes: &[u8],
    passwords: &Passwords,
) -> Result<TrustedCertificates, TlsError> {
    key_store::load_trusted(store_key, kind, bytes, passwords).map(Arc::new)
}
