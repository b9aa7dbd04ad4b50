//! As in Kafka, one change can at most halve or double a thread count, so that changes that work here also work there
//! (BC-053).

use config::{NodeKey, keys};
use metadata::record::ConfigResource;

use crate::context::AdminContext;

const THREAD_COUNT_KEYS: [NodeKey<i64>; 9] = [
    keys::BACKGROUND_THREADS,
    keys::NUM_IO_THREADS,
    keys::NUM_NETWORK_THREADS,
    keys::NUM_RECOVERY_THREADS_PER_DATA_DIR,
    keys::NUM_REPLICA_FETCHERS,
    keys::REMOTE_LOG_MANAGER_COPIER_THREAD_POOL_SIZE,
    keys::REMOTE_LOG_MANAGER_EXPIRATION_THREAD_POOL_SIZE,
    keys::REMOTE_LOG_MANAGER_FOLLOWER_THREAD_POOL_SIZE,
    keys::REMOTE_LOG_READER_THREADS,
];

/// Checks that this node can change from its current thread count to `value`. The controller rejects non-numeric
/// values.
pub(super) fn validate_thread_count_change(
    ctx: &impl AdminContext,
    resource: &ConfigResource,
    key: &str,
    value: &str,
) -> Result<(), String> {
    let number = |text: &str| text.trim().parse::<i64>().ok();
    let provided = |resource: &ConfigResource| ctx.image().config(resource, key).and_then(number);
    let broker_config = provided(&ConfigResource::Broker(ctx.node().id));
    let is_overridden = broker_config.is_some() && *resource == ConfigResource::ClusterDefault;
    if is_overridden {
        return Ok(());
    }
    let count_key = THREAD_COUNT_KEYS.into_iter().find(|known| known.name == key);
    let (Some(key), Some(requested)) = (count_key, number(value)) else {
        return Ok(());
    };
    let current = broker_config.or_else(|| provided(&ConfigResource::ClusterDefault));
    let current = current.unwrap_or_else(|| ctx.node().config.get(key));
    let min = (current / 2).max(1);
    let max = current * 2;
    if (min..=max).contains(&requested) {
        Ok(())
    } else {
        Err(format!(
            "{key} is {current}, and one change must stay between {min} and {max}; change it to \
             {requested} in several steps"
        ))
    }
}
