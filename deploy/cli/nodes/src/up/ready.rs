//! Waits until a cluster is serving: every broker responds and reports itself as unfenced.

use std::cell::RefCell;
use std::time::Duration;

use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe;
use cli_client::retry::Retry;
use cli_io::terminal::eprint;
use config::Role;
use tokio::time::interval;

use super::plan::{ClusterPlan, Node};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Returns when every broker of the plan is serving. There is no timeout, because recovering a lot of data can take
/// long. Prints progress every ten seconds.
pub async fn wait_all_serving(plan: &ClusterPlan, conn_config: &ConnectionConfig) {
    let mut ticker = interval(PROGRESS_INTERVAL);
    ticker.tick().await;
    for broker in plan.nodes.iter().filter(|node| node.role == Role::Broker) {
        let reason = RefCell::new("not checked yet".to_owned());
        let poll = async || {
            check_serving(broker, conn_config)
                .await
                .map_err(|cause| reason.replace(cause))
        };
        let serving = Retry::every(POLL_INTERVAL).poll_while(poll, Result::is_err);
        tokio::pin!(serving);
        let mut waited = Duration::ZERO;
        loop {
            tokio::select! {
                _ = &mut serving => break,
                _ = ticker.tick() => waited += PROGRESS_INTERVAL,
            }
            eprint(&format!(
                "still waiting for {} after {} s ({}); its log is {}",
                broker.name(),
                waited.as_secs(),
                reason.borrow(),
                broker.log_path().display()
            ));
        }
        eprint(&format!("{} is serving at {}", broker.name(), broker.address));
    }
}

async fn check_serving(broker: &Node, conn_config: &ConnectionConfig) -> Result<(), String> {
    let own = conn_config.with_brokers(vec![broker.address.clone()]);
    let mut client = Client::connect(&own).await.map_err(|error| error.to_string())?;
    let cluster = describe::describe_cluster(&mut client)
        .await
        .map_err(|error| error.to_string())?;
    match cluster.brokers.iter().find(|known| known.id == broker.id) {
        None => Err("the broker is not registered yet".to_owned()),
        Some(known) if known.fenced => Err("the broker is fenced".to_owned()),
        Some(_) => Ok(()),
    }
}
