//! Repeats the queries of `millrace status`, and those for the sizes of the topics, the mirrors and the security settings.

use cli_admin::status::view::StatusView;
use std::time::Duration;

use cli_admin::acl::authorizer_config;
use cli_admin::config::get;
use cli_admin::config::target::ConfigTarget;
use cli_admin::status::gather::collect_reports;
use cli_client::fan_out::BrokerFanOut;
use cli_client::timeout::timeout;
use cli_client::{Cluster, acls, mirrors, policies, quotas, sizes, users};
use cli_io::error::CliError;
use metadata::security::{AclFilter, Acls};
use tokio::sync::Notify;
use tokio::time::sleep;

use super::state::{Authorization, Monitor};

/// The pause after a query, even if something has changed meanwhile.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// A broker's defaults hardly ever change.
const DEFAULTS_INTERVAL: Duration = Duration::from_mins(1);

/// Collects the status forever.
pub async fn collect_status(monitor: &Monitor) {
    loop {
        let status = match collect_reports(&monitor.brokers(), &monitor.controllers).await {
            Err(_) if !monitor.all_controllers().is_empty() => {
                collect_reports(&monitor.brokers(), &monitor.all_controllers()).await
            }
            status => status,
        };
        {
            let mut state = monitor.state.lock();
            if let Ok(status) = &status
                && let Some(brokers) = &status.reports.brokers
                && status.broker_responded
            {
                state.broker_addresses = brokers
                    .iter()
                    .filter_map(|broker| broker.endpoint.parse().ok())
                    .collect();
            }
            // The follower has the metadata.
            state.status.update(status.map(|status| StatusView {
                history: None,
                ..status
            }));
        }
        pause(monitor.interval, &monitor.status_changed).await;
    }
}

/// Collects the sizes of the topics forever. They stay as they were while they cannot be queried.
pub async fn collect_sizes(monitor: &Monitor) {
    let query = async || {
        let mut cluster = Cluster::connect(&monitor.brokers()).await.ok()?;
        cluster.metadata(&[]).await.ok()?;
        let topics: Vec<_> = monitor.state.lock().topics().cloned().collect();
        let topics: Vec<_> = topics.iter().map(AsRef::as_ref).collect();
        Some(sizes::query(&mut cluster, &topics, None, None).await)
    };
    loop {
        sleep(PAUSE_MIN).await;
        if let Ok(Some(sizes)) = timeout(2 * QUERY_TIMEOUT, query()).await {
            monitor.state.lock().sizes = sizes;
        }
        sleep(monitor.interval.saturating_sub(PAUSE_MIN)).await;
    }
}

/// Reads the brokers' default cleanup policy forever.
pub async fn collect_cleanup_policy(monitor: &Monitor) {
    let query = async || {
        let mut cluster = Cluster::connect(&monitor.brokers()).await.ok()?;
        cluster.metadata(&[]).await.ok()?;
        let broker = ConfigTarget::Broker(*cluster.brokers().keys().next()?);
        get::describe(&mut cluster, &broker, &["log.cleanup.policy".to_owned()])
            .await
            .ok()?
            .pop()?
            .value
    };
    loop {
        if let Ok(Some(policy)) = timeout(QUERY_TIMEOUT, query()).await {
            monitor.state.lock().default_cleanup_policy = Some(policy);
            sleep(DEFAULTS_INTERVAL).await;
        }
        sleep(monitor.interval).await;
    }
}

/// Collects the state of the mirrors forever. No request is sent while the metadata shows none.
pub async fn collect_mirrors(monitor: &Monitor) {
    let query = async || {
        mirrors::describe(
            &mut BrokerFanOut::connect(&monitor.brokers(), QUERY_TIMEOUT).await?,
            None,
        )
        .await
    };
    loop {
        sleep(PAUSE_MIN).await;
        let has_none = monitor
            .state
            .lock()
            .metadata
            .current()
            .is_some_and(|metadata| metadata.image.mirrors.by_name.is_empty());
        let found = if has_none { Ok(Vec::new()) } else { query().await };
        monitor.state.lock().mirrors.update(found);
        sleep(monitor.interval.saturating_sub(PAUSE_MIN)).await;
    }
}

/// Collects the ACLs, users, quotas and policies forever.
pub async fn collect_security(monitor: &Monitor) {
    loop {
        match Cluster::connect(&monitor.brokers()).await {
            Ok(mut cluster) => {
                cluster.any().set_request_timeout(QUERY_TIMEOUT);
                let authorization = authorization(&mut cluster).await;
                let users = users::describe(cluster.any()).await;
                let quotas = quotas::describe(cluster.any()).await;
                let policies = policies::describe(cluster.any()).await;
                let security = &mut monitor.state.lock().security;
                security.authorization.update(authorization);
                security.users.update(users);
                security.quotas.update(quotas);
                security.policies.update(policies.map(Option::unwrap_or_default));
            }
            Err(error) => {
                let security = &mut monitor.state.lock().security;
                security.authorization.update(Err(&error));
                security.users.update(Err(&error));
                security.quotas.update(Err(&error));
                security.policies.update(Err(&error));
            }
        }
        pause(monitor.interval, &monitor.security_changed).await;
    }
}

async fn authorization(cluster: &mut Cluster) -> Result<Option<Authorization>, CliError> {
    let Some(found) = acls::describe_if_enabled(cluster.any(), &AclFilter::default()).await? else {
        return Ok(None);
    };
    let mut acls = Acls::default();
    for acl in found.acls {
        acls.insert(acl);
    }
    // Settings that cannot be read count as unset, so users see less than they may, and never more.
    let authorizer = authorizer_config::fetch(cluster).await.authorizer;
    Ok(Some(Authorization { authorizer, acls }))
}

/// Waits for the interval or for a change. A broker needs a moment to apply the change, so the pause comes last.
async fn pause(interval: Duration, changed: &Notify) {
    let _ = tokio::time::timeout(interval.saturating_sub(PAUSE_MIN), changed.notified()).await;
    sleep(PAUSE_MIN).await;
}
