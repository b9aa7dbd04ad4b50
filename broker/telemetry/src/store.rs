//! The client instances that use telemetry at this broker: the pace of their requests (D-7), and their latest metrics.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ids::{Moment, Uuid};

use super::samples::{Sample, Samples, SeriesKey};
use super::subscriptions::Subscription;

/// The number of client instances. Further ones are throttled until others expire.
const INSTANCES_MAX: usize = 50_000;
/// An instance expires after three intervals without a request, but not sooner than this.
const EXPIRY_MIN: Duration = Duration::from_secs(10);
/// The last metrics of a client that has closed stay this long at most, so that a scrape can still see them.
const TERMINATED_EXPIRY_MAX: Duration = Duration::from_mins(1);
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// The reason why a telemetry request is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TelemetryError {
    /// The instance ID is reserved, or the client has already sent its last push.
    InvalidRequest,
    Throttled,
    UnknownSubscription,
    UnsupportedCompression,
    TooLarge,
    Malformed,
}

/// A client instance. The principal is part of its identity, so that no client can overwrite another user's metrics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientIdentity {
    pub instance: Uuid,
    pub principal: Arc<str>,
    pub client_id: Box<str>,
    pub host: IpAddr,
}

/// The metrics of a client's latest push. Deltas are added up.
#[derive(Debug)]
pub struct ClientMetrics {
    pub client: ClientIdentity,
    pub pushed_at: Moment,
    pub is_terminated: bool,
    /// Sorted by key.
    pub series: Box<[(SeriesKey, f64)]>,
    /// The number of series in the push that exceeded a limit.
    pub dropped: usize,
}

#[derive(Debug, Default)]
struct Instance {
    subscription_id: i32,
    /// The last accepted request, and whether it was a push.
    last_request: Option<(Moment, bool)>,
    /// True after an error that makes a client request its subscription again.
    allows_early_get: bool,
    is_terminated: bool,
    expires_at: Moment,
    metrics: Option<Arc<ClientMetrics>>,
}

impl Instance {
    fn series(&self) -> &[(SeriesKey, f64)] {
        self.metrics.as_ref().map_or(&[], |metrics| &metrics.series)
    }
}

/// All instances of one broker.
#[derive(Debug)]
pub struct TelemetryStore {
    instances: BTreeMap<(Uuid, Arc<str>), Instance>,
    series_count: usize,
    series_max: usize,
    next_sweep: Moment,
}

impl TelemetryStore {
    /// Creates a store for at most `series_max` series.
    pub fn new(series_max: usize) -> Self {
        Self {
            instances: BTreeMap::new(),
            series_count: 0,
            series_max,
            next_sweep: Moment::START,
        }
    }

    /// Admits a GetTelemetrySubscriptions request, once per interval.
    pub fn admit_get(
        &mut self,
        client: &ClientIdentity,
        subscription: &Subscription,
        now: Moment,
    ) -> Result<(), TelemetryError> {
        let instance = self.touch(client, subscription, now)?;
        let is_early = instance
            .last_request
            .is_some_and(|(at, _)| now.since(at) < subscription.interval);
        if is_early && !std::mem::take(&mut instance.allows_early_get) {
            return Err(TelemetryError::Throttled);
        }
        instance.last_request = Some((now, false));
        Ok(())
    }

    /// Admits a PushTelemetry request: once per interval, at any time after a subscription request, and as a last one.
    pub fn admit_push(
        &mut self,
        client: &ClientIdentity,
        subscription: &Subscription,
        is_terminating: bool,
        now: Moment,
    ) -> Result<(), TelemetryError> {
        let instance = self.touch(client, subscription, now)?;
        if instance.is_terminated {
            return Err(TelemetryError::InvalidRequest);
        }
        let is_early = (instance.last_request)
            .is_some_and(|(at, was_push)| was_push && now.since(at) < subscription.interval);
        if is_early && !is_terminating {
            return Err(TelemetryError::Throttled);
        }
        instance.last_request = Some((now, true));
        instance.is_terminated = is_terminating;
        instance.allows_early_get = false;
        if is_terminating {
            instance.expires_at = instance.expires_at.min(now.after(TERMINATED_EXPIRY_MAX));
        }
        Ok(())
    }

    /// Lets a client request its subscription immediately, after a push with an outdated subscription or codec.
    pub fn allow_get(&mut self, client: &ClientIdentity) {
        if let Some(instance) = self.instances.get_mut(&key(client)) {
            instance.allows_early_get = true;
        }
    }

    /// Replaces a client's metrics. If not all fit, it keeps its lags first, and then the series that it already has.
    pub fn put(&mut self, client: ClientIdentity, samples: Samples, now: Moment) {
        let Some(instance) = self.instances.get_mut(&key(&client)) else {
            return;
        };
        let before = instance.series();
        let previous = |key: &SeriesKey| {
            before
                .binary_search_by(|(other, _)| other.cmp(key))
                .ok()
                .map(|index| before[index].1)
        };
        let pushed = samples.by_key.len();
        let mut series: Vec<_> = (samples.by_key.into_iter())
            .map(|(key, sample)| match sample {
                Sample::Value(value) => (key, value),
                Sample::Delta(delta) => {
                    let total = previous(&key).unwrap_or(0.0) + delta;
                    (key, total)
                }
            })
            .collect();
        let others = self.series_count - before.len();
        if others + pushed > self.series_max {
            series.sort_by_cached_key(|(key, _)| (!key.is_position_lag(), previous(key).is_none()));
            series.truncate(self.series_max - others);
            series.sort_by(|one, other| one.0.cmp(&other.0));
        }
        self.series_count = others + series.len();
        instance.metrics = Some(Arc::new(ClientMetrics {
            client,
            pushed_at: now,
            is_terminated: instance.is_terminated,
            dropped: samples.dropped + pushed - series.len(),
            series: series.into(),
        }));
    }

    /// Returns the metrics that have not expired.
    pub fn metrics(&mut self, now: Moment) -> Vec<Arc<ClientMetrics>> {
        self.sweep(now);
        self.instances
            .values()
            .filter_map(|instance| instance.metrics.clone())
            .collect()
    }

    /// Finds or adds an instance, and postpones its expiry. An instance is reset if its subscription has changed.
    fn touch(
        &mut self,
        client: &ClientIdentity,
        subscription: &Subscription,
        now: Moment,
    ) -> Result<&mut Instance, TelemetryError> {
        self.sweep(now);
        let key = key(client);
        let subscription_id = subscription.id(client.instance);
        if self.instances.len() >= INSTANCES_MAX && !self.instances.contains_key(&key) {
            return Err(TelemetryError::Throttled);
        }
        let instance = self.instances.entry(key).or_default();
        if instance.subscription_id != subscription_id {
            self.series_count -= instance.series().len();
            *instance = Instance {
                subscription_id,
                ..Instance::default()
            };
        }
        if !instance.is_terminated {
            instance.expires_at = now.after(EXPIRY_MIN.max(3 * subscription.interval));
        }
        Ok(instance)
    }

    fn sweep(&mut self, now: Moment) {
        if self.next_sweep <= now {
            self.next_sweep = now.after(SWEEP_INTERVAL);
            self.instances.retain(|_, instance| now < instance.expires_at);
            self.series_count = self
                .instances
                .values()
                .map(|instance| instance.series().len())
                .sum();
        }
    }
}

fn key(client: &ClientIdentity) -> (Uuid, Arc<str>) {
    (client.instance, Arc::clone(&client.principal))
}
