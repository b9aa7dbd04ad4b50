//! Lists the attempts that keep failing at this broker's listeners, each with its cause and the next step.
//!
//! A cause that the broker can check is reported only while it holds, so the report ends with the repair.

use std::sync::Arc;
use std::time::Duration;

use broker_connections::Clients;
use broker_connections::connection_limits::Limit;
use broker_metrics::client_failures::{Attempt, Cause, LastingFailure, ListenerFailures};
use broker_state::Node;
use broker_topics::auto_create::TopicCreator;
use config::format_host_port;
use futures::future::join_all;
use grpc::v1;
use ids::BrokerId;

use super::advice;

/// Well below the time that `millrace status` waits for a broker's report.
const DIAL_TIMEOUT: Duration = Duration::from_millis(500);

/// The state against which the causes of failures at the listeners are checked.
pub struct Listeners {
    pub clients: Arc<Clients>,
    pub creator: Arc<TopicCreator>,
}

/// The cause of a failure in words, and the next step.
type Diagnosis = (String, String);

/// Returns the failures for which the cluster is to blame. `outages` replace the error responses that they cause.
pub fn cluster_faults(listeners: &Listeners, outages: &[v1::Outage]) -> Vec<v1::ClientFailure> {
    let node = &listeners.clients.node;
    let is_explained = |cause| matches!(cause, Cause::ClusterError(_)) && !outages.is_empty();
    lasting(node)
        .filter(|(_, failure)| failure.cause.is_cluster_fault() && !is_explained(failure.cause))
        .filter_map(|(listener, failure)| {
            let diagnosis = diagnose(listeners, &listener.name, &failure)?;
            Some(to_report(&listener, &failure, diagnosis))
        })
        .collect()
}

/// Returns the failures that a misconfigured client may have caused, or a setting of the cluster.
pub async fn other_failures(listeners: &Listeners) -> Vec<v1::ClientFailure> {
    let node = &listeners.clients.node;
    let others = lasting(node).filter(|(_, failure)| !failure.cause.is_cluster_fault());
    let reports = others.map(|(listener, failure)| report_other(listeners, listener, failure));
    join_all(reports).await.into_iter().flatten().collect()
}

async fn report_other(
    listeners: &Listeners,
    listener: Arc<ListenerFailures>,
    failure: LastingFailure,
) -> Option<v1::ClientFailure> {
    let node = &listeners.clients.node;
    let (cause, next_step) = match failure.cause {
        Cause::OnlyBootstrap => diagnose_advertised_address(node, &listener).await?,
        _ => diagnose(listeners, &listener.name, &failure)?,
    };
    let cause = format!("{cause}; the last client was at {}", failure.host);
    Some(to_report(&listener, &failure, (cause, next_step)))
}

fn lasting(node: &Node) -> impl Iterator<Item = (Arc<ListenerFailures>, LastingFailure)> {
    let listeners = node.metrics.client_failures.listeners();
    listeners.into_iter().flat_map(|listener| {
        let failures = listener.lasting().into_iter();
        failures.map(move |failure| (Arc::clone(&listener), failure))
    })
}

fn to_report(
    listener: &ListenerFailures,
    failure: &LastingFailure,
    diagnosis: Diagnosis,
) -> v1::ClientFailure {
    let (cause, next_step) = diagnosis;
    v1::ClientFailure {
        listener: listener.name.clone(),
        attempt: failure.attempt.name().to_owned(),
        duration_ms: failure.duration.as_millis().try_into().unwrap_or(u64::MAX),
        cause,
        next_step,
        has_findings: (listener.failing_applications().iter())
            .any(|(named, _)| (named.attempt, named.cause) == (failure.attempt, failure.cause)),
        topic: (failure.cause == Cause::DefaultsRejected).then(|| failure.detail.clone()),
    }
}

/// Returns `None` if the cause no longer holds.
fn diagnose(listeners: &Listeners, listener: &str, failure: &LastingFailure) -> Option<Diagnosis> {
    let node = &listeners.clients.node;
    let detail = &failure.detail;
    let worded = |cause: &str, next_step: &str| Some((cause.to_owned(), next_step.to_owned()));
    match failure.cause {
        Cause::ConnectionLimit | Cause::AddressLimit => diagnose_limit(listeners, listener, failure),
        Cause::InternalTopicMissing(topic) => diagnose_missing_topic(listeners, topic),
        Cause::DefaultsRejected => diagnose_missing_topic(listeners, detail),
        Cause::ListenerMissing(broker) => diagnose_missing_listener(node, listener, BrokerId(broker)),
        // Only a connection can confirm it.
        Cause::OnlyBootstrap => None,
        // It is recorded only for an application.
        Cause::RemovedVersion => None,
        Cause::OutOfDescriptors => worded(
            "the broker has reached its limit of open files",
            "raise the limit (LimitNOFILE= in systemd), or find the client that leaks connections with `millrace \
             clients`",
        ),
        Cause::AddressRate => worded(
            "the address exceeds its connection_creation_rate",
            "make the client reuse its connections, or raise the limit with `millrace quota set`",
        ),
        Cause::ListenerRate => worded(
            "new connections wait, because they exceed max.connection.creation.rate",
            "make the clients reuse their connections, or raise that key",
        ),
        Cause::CertificateExpired => worded(
            "the listener's certificate has expired",
            "replace the file of its key store, which the broker reloads by itself",
        ),
        Cause::Rejected if failure.attempt == Attempt::TlsHandshake => worded(
            detail,
            "check that the client trusts the listener's certificate, that this names the advertised host, and that \
             the listener's trust store has the client's CA, without which a client presents no certificate",
        ),
        Cause::Rejected => worded(
            detail,
            "compare the client's security.protocol, mechanism and credentials with the listener's settings",
        ),
        Cause::RequestTooLarge => worded(
            detail,
            "send smaller requests, or raise socket.request.max.bytes and queued.max.request.bytes",
        ),
        Cause::Throttled => worded(
            "a quota throttles a client for more than five seconds at a time",
            "check the quotas with `millrace quota list`",
        ),
        Cause::IdleTimeout => worded(
            "connections.max.idle.ms closes connections that wait for a response",
            "raise that key above the clients' longest wait",
        ),
        Cause::ClusterError(code) | Cause::OtherError(code) => worded(
            &format!("responses keep having the error {code}"),
            advice::for_error(code),
        ),
    }
}

fn diagnose_limit(listeners: &Listeners, listener: &str, failure: &LastingFailure) -> Option<Diagnosis> {
    let node = &listeners.clients.node;
    let limits = listeners.clients.connection_limits(listener, failure.host);
    let reached = listeners
        .clients
        .connections
        .check(listener, failure.host, limits)
        .err()?;
    let (key, value) = match (failure.cause, reached) {
        (Cause::ConnectionLimit, Limit::Total) => ("max.connections".to_owned(), limits.total),
        (Cause::ConnectionLimit, Limit::Listener) => (
            format!("listener.name.{}.max.connections", listener.to_lowercase()),
            limits.per_listener,
        ),
        (Cause::AddressLimit, Limit::Address) => {
            let cause = format!(
                "the address has reached its limit of {} connections",
                limits.per_ip
            );
            let next_step = "raise max.connections.per.ip, or the address's entry in max.connections.per.ip.overrides, or \
                             find the client that leaks connections with `millrace clients`";
            return Some((cause, next_step.to_owned()));
        }
        _ => return None,
    };
    let next_step = format!(
        "raise it with `millrace config set broker:{} {key}=N`, or find the client that leaks connections with \
         `millrace clients`",
        node.id
    );
    Some((format!("{key} is {value}, and has been reached"), next_step))
}

fn diagnose_missing_topic(listeners: &Listeners, topic: &str) -> Option<Diagnosis> {
    let node = &listeners.clients.node;
    if node.published.load().image.topic_by_name(topic).is_some() {
        return None;
    }
    let reason = listeners.creator.attempts.last_failure(topic)?;
    let cause = format!("the topic {topic} cannot be created: {reason}");
    Some((cause, advice::for_missing_topic(topic).to_owned()))
}

fn diagnose_missing_listener(node: &Node, listener: &str, broker: BrokerId) -> Option<Diagnosis> {
    let image = &node.published.load().image;
    let registration = image.brokers.get(&broker)?;
    if registration.fenced || registration.endpoint(listener).is_some() {
        return None;
    }
    let cause = format!("broker {broker} leads partitions, but does not advertise the listener {listener}");
    let next_step =
        format!("add {listener} to listeners and advertised.listeners of broker {broker}, and restart it");
    Some((cause, next_step))
}

/// Neither sign is enough alone: monitoring tools ask only for metadata, and a broker behind a port mapping cannot reach
/// the address that works for its clients.
async fn diagnose_advertised_address(node: &Node, listener: &ListenerFailures) -> Option<Diagnosis> {
    if listener.is_address_used() {
        return None;
    }
    let endpoint = (node.endpoints.iter()).find(|endpoint| endpoint.listener == listener.name)?;
    let dial = net::dial(&endpoint.host, endpoint.port, DIAL_TIMEOUT);
    if let Ok(Ok(_)) = task::timeout(DIAL_TIMEOUT, dial).await {
        return None;
    }
    let cause = format!(
        "clients ask for metadata, but none has come back through the advertised address {}, which the broker cannot \
         reach either",
        format_host_port(&endpoint.host, endpoint.port)
    );
    let next_step =
        "if clients cannot reach that address, correct advertised.listeners and restart the broker";
    Some((cause, next_step.to_owned()))
}
