//! What clients are told when they fail: refused connections, failed handshakes and error responses, by listener and API.
//!
//! This module must not word a report. A request that succeeds takes no lock, unless its API has just failed.

mod applications;
mod kinds;
mod streaks;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use host::Clock;
use parking_lot::Mutex;
use wire::{ApiKey, ErrorCode};

use self::applications::Applications;
pub use self::applications::{Application, ApplicationFailure, Occurrences, Resource};
use self::kinds::ResponseOutcome;
pub use self::kinds::{Attempt, Cause};
pub use self::streaks::LastingFailure;
use self::streaks::Streaks;

/// The recent failures of every listener.
pub struct ClientFailures {
    clock: Arc<dyn Clock>,
    listeners: Mutex<Vec<Arc<ListenerFailures>>>,
}

impl ClientFailures {
    /// Starts without failures.
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self {
            clock,
            listeners: Mutex::default(),
        }
    }

    /// Returns the failures of one of this broker's listeners.
    pub fn listener(&self, name: &str) -> Arc<ListenerFailures> {
        let mut listeners = self.listeners.lock();
        if let Some(known) = listeners.iter().find(|listener| listener.name == name) {
            return Arc::clone(known);
        }
        let new = Arc::new(ListenerFailures::new(name, Arc::clone(&self.clock)));
        listeners.push(Arc::clone(&new));
        new
    }

    /// Returns the failures of each listener.
    pub fn listeners(&self) -> Vec<Arc<ListenerFailures>> {
        self.listeners.lock().clone()
    }
}

/// The recent failures of one listener.
pub struct ListenerFailures {
    pub name: String,
    clock: Arc<dyn Clock>,
    streaks: Mutex<Streaks>,
    applications: Mutex<Applications>,
    /// True for each API that has failed since its last success. Written only with the lock of `streaks`.
    has_api_failed: Box<[AtomicBool]>,
    /// A client has sent a request that it sends only to the advertised address.
    is_address_used: AtomicBool,
}

impl ListenerFailures {
    fn new(name: &str, clock: Arc<dyn Clock>) -> Self {
        Self {
            name: name.to_owned(),
            clock,
            streaks: Mutex::default(),
            applications: Mutex::default(),
            has_api_failed: ApiKey::ALL.iter().map(|_| AtomicBool::new(false)).collect(),
            is_address_used: AtomicBool::new(false),
        }
    }

    /// Records a failed attempt. The report has the `host` and the `detail` of the latest one.
    pub fn record_failure(&self, attempt: Attempt, cause: Cause, host: IpAddr, detail: String) {
        let now = self.clock.now();
        let mut streaks = self.streaks.lock();
        streaks.record_failure(attempt, cause, host, detail, now);
        if let Attempt::Api(api) = attempt {
            self.has_api_failed[api.index()].store(true, Ordering::Relaxed);
        }
    }

    /// Records that an application has connected and passed the handshakes, with this SASL mechanism.
    pub fn record_connected(&self, mechanism: Option<&'static str>) {
        let mut streaks = self.streaks.lock();
        streaks.record_success(Attempt::Connection);
        streaks.record_success(Attempt::TlsHandshake);
        if let Some(mechanism) = mechanism {
            streaks.record_success(Attempt::Authentication(mechanism));
        }
    }

    /// Records the error codes of a response.
    pub fn record_response(&self, api: ApiKey, codes: impl Iterator<Item = ErrorCode>, host: IpAddr) {
        let attempt = Attempt::Api(api);
        match ResponseOutcome::of(api, codes) {
            ResponseOutcome::Failed(cause) => self.record_failure(attempt, cause, host, String::new()),
            ResponseOutcome::Succeeded if self.has_api_failed[api.index()].load(Ordering::Relaxed) => {
                let mut streaks = self.streaks.lock();
                streaks.record_success(attempt);
                self.has_api_failed[api.index()].store(false, Ordering::Relaxed);
            }
            ResponseOutcome::Succeeded | ResponseOutcome::Undecided => {}
        }
        if self.is_address_used() {
            return;
        }
        if api == ApiKey::Metadata {
            self.record_failure(Attempt::Connection, Cause::OnlyBootstrap, host, String::new());
        } else if kinds::needs_advertised_address(api) {
            self.is_address_used.store(true, Ordering::Relaxed);
        }
    }

    /// Records that an application has failed.
    pub fn record_application_failure(&self, failure: ApplicationFailure, host: IpAddr, detail: String) {
        let now = self.clock.now();
        self.applications
            .lock()
            .record_failure(failure, host, detail, now);
    }

    /// Records that an application has succeeded. It takes a lock, so call it only for a connection that has failed.
    pub fn record_application_success(&self, application: &Application, attempt: Attempt) {
        self.applications.lock().record_success(application, attempt);
    }

    /// Returns the applications that keep failing.
    pub fn failing_applications(&self) -> Vec<(ApplicationFailure, Occurrences)> {
        let now = self.clock.now();
        self.applications.lock().lasting(now)
    }

    /// Returns true if a client has shown that the advertised address leads here.
    pub fn is_address_used(&self) -> bool {
        self.is_address_used.load(Ordering::Relaxed)
    }

    /// Returns the failures that have lasted.
    pub fn lasting(&self) -> Vec<LastingFailure> {
        let now = self.clock.now();
        self.streaks.lock().lasting(now)
    }
}
