//! New connections: how many may come in a second, in all and from one address.
//!
//! Must not: know a listener's configuration, or touch a socket.

use std::net::IpAddr;
use std::time::Duration;

use broker_core::quota::{QuotaBucket, QuotaRate};
use metadata::image::Image;
use metadata::security::{EntityName, QuotaEntity, QuotaKey};

use super::{QuotaManager, limit};

/// `max.connection.creation.rate`; what is `None` has no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionRateLimits {
    /// Of the listener.
    pub listener: Option<u32>,
    /// Of the whole broker, where the listener counts for it: that of brokers alone does not.
    pub broker: Option<u32>,
}

impl QuotaManager {
    /// One more connection has come to a listener: for how long nobody else is let in there.
    pub fn record_connection(&self, listener: &str, rates: ConnectionRateLimits) -> Duration {
        let pause = |rate: Option<u32>, of: EntityName| {
            let Some(rate) = rate else { return Duration::ZERO };
            // An address has no such name: it shares no account with a listener.
            let account_key = (QuotaKey::ConnectionCreationRate, QuotaEntity::Client(of));
            let account = self.account(account_key, QuotaBucket::full);
            let (now, mut account) = (self.now(), account.lock());
            account.record(1, QuotaRate::from_millionths(u64::from(rate) * 1_000_000), 1, now);
            account.throttle_time(now).min(self.windows.size)
        };
        let listener_delay = pause(rates.listener, EntityName::Named(listener.to_owned()));
        listener_delay.max(pause(rates.broker, EntityName::Default))
    }

    /// Whether one more connection may come from an address.
    ///
    /// # Errors
    /// How long it is kept waiting before it is closed.
    pub fn check_ip_connection_rate(&self, image: &Image, host: IpAddr) -> Result<(), Duration> {
        if image.security.quotas.is_empty() {
            return Ok(());
        }
        let host = host.to_canonical().to_string();
        let Some((_, rate)) = image.security.quotas.for_address(&host) else {
            return Ok(());
        };
        let account_key = QuotaEntity::Ip(EntityName::Named(host));
        let account = self.account((QuotaKey::ConnectionCreationRate, account_key), QuotaBucket::full);
        let admitted = account.lock().try_record(1, limit(rate, 1.0), self.now());
        admitted.map_err(|wait| wait.min(self.windows.size))
    }
}
