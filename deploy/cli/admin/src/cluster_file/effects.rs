//! Finds out which records the changes of a plan would delete.

use std::collections::BTreeMap;

use cli_client::connection_config::ConnectionConfig;
use cli_client::{Cluster, sizes};

use super::plan::Change;
use crate::config::change::ConfigChangeArgs;
use crate::config::dry_run::ConfigImpact;
use crate::config::target::ConfigTarget;
use crate::topic::delete::deletion_notice;

/// Returns one line for each way in which the changes delete records, with the amount.
pub async fn deletion_lines(conn_config: &ConnectionConfig, changes: &[Change]) -> Vec<String> {
    let mut deleted = Vec::new();
    let mut reconfigured: BTreeMap<&String, ConfigChangeArgs> = BTreeMap::new();
    for change in changes {
        match change {
            Change::DeleteTopic(name) => deleted.push(name.clone()),
            Change::AlterConfigs(name, configs) => {
                let change = reconfigured.entry(name).or_default();
                for (key, (_, value)) in configs {
                    match value {
                        Some(value) => change.set.push((key.clone(), value.clone())),
                        None => change.delete.push(key.clone()),
                    }
                }
            }
            _ => {}
        }
    }
    reconfigured.retain(|_, change| change.may_delete_records());
    let mut lines = config_lines(conn_config, &reconfigured).await;
    if !deleted.is_empty() {
        lines.extend(deletion_notice(conn_config, &deleted).await);
    }
    lines
}

async fn config_lines(
    conn_config: &ConnectionConfig,
    changes: &BTreeMap<&String, ConfigChangeArgs>,
) -> Vec<String> {
    let mut lines = Vec::new();
    let mut cluster = None;
    let mut failure = None;
    for (name, change) in changes {
        if failure.is_none() {
            let measure = async {
                let cluster = match &mut cluster {
                    Some(cluster) => cluster,
                    unconnected => unconnected.insert(Cluster::connect(conn_config).await?),
                };
                ConfigImpact::compute(cluster, &ConfigTarget::Topic((*name).clone()), change).await
            };
            match sizes::within_timeout(measure).await {
                Ok(impact) => lines.extend([impact.lowered_limits(), &impact.deletion_lines()].concat()),
                Err(error) => failure = Some(error),
            }
        }
        // After one failure, the other topics would wait for the same timeout.
        if let Some(error) = &failure {
            lines.push(format!(
                "topic {name} may lose records, and the amount is unknown: {error}"
            ));
        }
    }
    lines
}
