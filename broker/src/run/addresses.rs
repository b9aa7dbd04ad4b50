//! Where this broker listens, and what others are told to dial.
//!
//! Must not: listen. A port is bound early, so that a taken one is found before anything else is opened.

use std::time::Duration;

use metadata::config::{BrokerListener, BrokerSettings, MetricsListener};
use metadata::record::{Endpoint, SecurityProtocol};
use net::BoundSockets;
use tracing::warn;

/// A resolver that does not answer must not keep a broker from its work.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Binds the ports of clients.
///
/// # Errors
/// What is wrong, for whoever wrote the configuration.
pub fn bind(settings: &BrokerSettings) -> Result<Vec<BoundSockets>, String> {
    let bound = settings.listeners.iter().map(|listener| {
        net::bind(listener.bind.host.as_deref(), listener.bind.port).map_err(|error| {
            let host = listener.bind.host.as_deref().unwrap_or_default();
            format!(
                "listeners={}://{host}:{}: {}",
                listener.bind.name,
                listener.bind.port,
                host::describe_bind_error(&error)
            )
        })
    });
    bound.collect()
}

/// Binds the port where this broker is watched, if that is configured.
///
/// # Errors
/// As [`bind`].
pub fn bind_metrics(settings: &BrokerSettings) -> Result<Option<observe::MetricsEndpoint>, String> {
    let Some(MetricsListener { host, port }) = &settings.metrics else {
        return Ok(None);
    };
    let bound = observe::bind(host, *port);
    let failed = |error| {
        format!(
            "metrics.listener={host}:{port}: {}",
            host::describe_bind_error(&error)
        )
    };
    let bound = bound.map_err(failed)?;
    Ok(Some(bound))
}

/// What this machine is called where a listener names no host; nothing where each does. Asked for at once, for the answer may
/// take its time.
pub fn local_hostname(settings: &BrokerSettings) -> impl Future<Output = Option<String>> + use<> {
    let is_unnamed = |listener: &BrokerListener| {
        let advertised = listener.advertised.as_ref();
        advertised.is_some_and(|advertised| advertised.host.is_none())
    };
    let lookup = settings
        .listeners
        .iter()
        .any(is_unnamed)
        .then(|| tokio::task::spawn_blocking(net::canonical_hostname));
    let lookup = lookup.map(|name| tokio::time::timeout(RESOLVE_TIMEOUT, name));
    async move {
        if let Ok(Ok(name)) = lookup?.await {
            return Some(name);
        }
        let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        warn!(
            %name,
            "timed out resolving this machine's canonical hostname, so the broker advertises the short \
             hostname; set advertised.listeners"
        );
        Some(name)
    }
}

/// What others are told to dial; ports that the system chose are known now.
pub fn advertised_endpoints(
    settings: &BrokerSettings,
    bound: &[BoundSockets],
    hostname: Option<&str>,
) -> Vec<Endpoint> {
    let advertised_endpoints = settings
        .listeners
        .iter()
        .zip(bound)
        .filter_map(|(listener, bound)| {
            let advertised = listener.advertised.as_ref()?;
            Some(Endpoint {
                listener: listener.bind.name.clone(),
                host: advertised.host.as_deref().or(hostname)?.to_owned(),
                port: advertised.port.filter(|port| *port != 0).unwrap_or(bound.port()),
                security: match (&listener.tls, &listener.sasl) {
                    (None, None) => SecurityProtocol::Plaintext,
                    (Some(_), None) => SecurityProtocol::Ssl,
                    (None, Some(_)) => SecurityProtocol::SaslPlaintext,
                    (Some(_), Some(_)) => SecurityProtocol::SaslSsl,
                },
            })
        });
    advertised_endpoints.collect()
}
