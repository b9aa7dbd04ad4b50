//! A number of threads is halved or doubled at most in one step, as in Kafka: what is tried here must work there (BC-053).

use metadata::record::ConfigResource;

use crate::handlers::call::Call;

const KEYS: [&str; 5] = [
    "background.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
];

/// Whether this broker can go to `value` from what it goes by. What is no number is for the controller to refuse.
pub(super) fn step_is_small(
    call: &Call,
    resource: &ConfigResource,
    key: &str,
    value: &str,
) -> Result<(), String> {
    let number = |text: &str| text.trim().parse::<i64>().ok();
    let given = |resource: &ConfigResource| call.image.config(resource, key).and_then(number);
    let own = given(&ConfigResource::Broker(call.node.id));
    let is_overruled = own.is_some() && *resource == ConfigResource::ClusterDefault;
    let Some(wanted) = number(value).filter(|_| KEYS.contains(&key) && !is_overruled) else {
        return Ok(());
    };
    let now = own.or_else(|| given(&ConfigResource::ClusterDefault));
    let now = now.unwrap_or_else(|| call.node.config.integer(key));
    let (least, most) = ((now / 2).max(1), now * 2);
    match (least..=most).contains(&wanted) {
        true => Ok(()),
        false => Err(format!(
            "{key} is {now}, and goes to {least} to {most} in one step; go to {wanted} in several"
        )),
    }
}
