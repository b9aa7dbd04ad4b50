//! As in Kafka, one change can at most halve or double a thread count, so that changes that work here also work there
//! (BC-053).

use metadata::record::ConfigResource;

use crate::context::AdminContext;

const THREAD_COUNT_KEYS: [&str; 9] = [
    "background.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
    "remote.log.reader.threads",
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
    if !THREAD_COUNT_KEYS.contains(&key) || is_overridden {
        return Ok(());
    }
    let Some(requested) = number(value) else {
        return Ok(());
    };
    let current = broker_config.or_else(|| provided(&ConfigResource::ClusterDefault));
    let current = current.unwrap_or_else(|| ctx.node().config.integer(key));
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
