//! Changes `advertised.listeners` of the broker in this container, by a restart.
//!
//! Kafka could change that key at run time only with ZooKeeper. Testcontainers for Rust relies on that, once it knows
//! the published port. The tool stores the value, and the supervisor notices it.

use std::future::pending;
use std::time::Duration;

use cli_admin::config::change::ConfigChangeArgs;
use cli_admin::config::get;
use cli_admin::config::target::ConfigTarget;
use cli_client::Cluster;
use cli_client::connection_config::ConnectionConfig;
use cli_client::retry::Retry;
use cli_io::error::CliError;

use super::configure::{self, RunArgs};
use super::pending_format::PendingFormat;

const KEY: &str = "advertised.listeners";
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const RESTART_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns true if the container's variables are those of a broker with ZooKeeper.
pub fn can_change() -> bool {
    host::env_var("KAFKA_ZOOKEEPER_CONNECT").is_some()
}

/// Returns the new value, if this module must make the change.
pub fn requested<'a>(target: &ConfigTarget, change: &'a ConfigChangeArgs) -> Option<&'a str> {
    match (target, &change.set[..]) {
        (ConfigTarget::Broker(_), [(key, value)])
            if key == KEY && change.delete.is_empty() && can_change() =>
        {
            Some(value)
        }
        _ => None,
    }
}

/// Returns when the broker advertises these listeners.
pub async fn change(
    conn_config: &ConnectionConfig,
    target: &ConfigTarget,
    listeners: &str,
) -> Result<(), CliError> {
    let mut pending = PendingFormat::load()?;
    pending.advertised_listeners = Some(listeners.to_owned());
    let plan = configure::plan(&RunArgs::default(), &pending)?;
    if plan
        .broker
        .is_none_or(|broker| *target != ConfigTarget::Broker(broker.node_id.0))
    {
        return Err(CliError::Failed(format!(
            "{target} does not run in this container, so {KEY} cannot be changed here"
        )));
    }
    pending.store()?;
    let check = async || {
        let values = get::describe(
            &mut Cluster::connect(conn_config).await?,
            target,
            &[KEY.to_owned()],
        )
        .await?;
        if values
            .iter()
            .any(|entry| entry.value_text().replace(' ', "") == listeners.replace(' ', ""))
        {
            return Ok(());
        }
        Err(CliError::Failed(format!(
            "the broker has not restarted with the new {KEY}; see the container's log"
        )))
    };
    Retry::every(POLL_INTERVAL)
        .with_timeout(RESTART_TIMEOUT)
        .poll_while(check, Result::is_err)
        .await
}

/// Returns when the stored value differs from the one in use.
pub async fn changed(current: Option<&str>) {
    if !can_change() {
        return pending().await;
    }
    let has_changed =
        async || PendingFormat::load().is_ok_and(|stored| stored.advertised_listeners.as_deref() != current);
    Retry::every(POLL_INTERVAL)
        .poll_while(has_changed, |has_changed| !has_changed)
        .await;
}
