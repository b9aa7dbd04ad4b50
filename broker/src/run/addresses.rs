//! The addresses that this broker binds and advertises.
//!
//! This module must not listen. Ports are bound early, so that a port in use is detected before anything else is
//! opened.

use std::time::Duration;

use config::{BrokerListener, BrokerSettings, ListenerAddress, MetricsListener};
use metadata::record::{Endpoint, SecurityProtocol};
use net::BoundSockets;
use tracing::warn;

/// An unresponsive resolver must not block startup.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);

/// The bound ports for clients.
pub struct ClientPorts {
    /// In the order of `listeners`.
    pub listeners: Vec<BoundSockets>,
    pub schema_registry: Option<BoundSockets>,
}

/// Binds the client listeners and the schema registry.
///
/// # Errors
/// A message for the operator that names the failing listener.
pub fn bind(settings: &BrokerSettings) -> Result<ClientPorts, String> {
    let listeners = settings
        .listeners
        .iter()
        .map(|listener| bind_address("listeners", &listener.bind));
    let schema_registry = settings.schema_registry.as_ref();
    Ok(ClientPorts {
        listeners: listeners.collect::<Result<_, _>>()?,
        schema_registry: schema_registry
            .map(|address| bind_address("schema.registry.listener", address))
            .transpose()?,
    })
}

fn bind_address(
    key: &str,
    ListenerAddress { name, host, port }: &ListenerAddress,
) -> Result<BoundSockets, String> {
    net::bind(host.as_deref(), *port).map_err(|error| {
        let host = host.as_deref().unwrap_or_default();
        format!(
            "{key}={name}://{host}:{port}: {}",
            host::describe_bind_error(&error)
        )
    })
}

/// Binds the metrics listener, if one is configured.
///
/// # Errors
/// See [`bind`].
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

/// Resolves this machine's hostname if an advertised listener has no host, and otherwise yields `None`. The lookup
/// starts immediately because it can be slow.
pub fn local_hostname(settings: &BrokerSettings) -> impl Future<Output = Option<String>> + use<> {
    let is_unnamed = |listener: &BrokerListener| {
        let advertised = listener.advertised.as_ref();
        advertised.is_some_and(|advertised| advertised.host.is_none())
    };
    let lookup = settings
        .listeners
        .iter()
        .any(is_unnamed)
        .then(|| task::run_blocking(net::canonical_hostname));
    let lookup = lookup.map(|name| task::timeout(RESOLVE_TIMEOUT, name));
    async move {
        if let Ok(name) = lookup?.await {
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

/// Returns the advertised endpoints, with the actual numbers of ports that the OS chose.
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
