//! Connection creation rate limits, in total and per IP address.
//!
//! This module must not know a listener's configuration, or touch a socket.

use std::net::IpAddr;
use std::time::Duration;

use broker_core::quota::{QuotaBucket, QuotaRate};
use metadata::image::Image;
use metadata::security::{EntityName, QuotaEntity, QuotaKey};

use super::{QuotaManager, limit};

/// The values of `max.connection.creation.rate`; `None` is unlimited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionRateLimits {
    pub listener: Option<u32>,
    /// The broker-wide limit. `None` for a dedicated inter-broker listener, which is exempt.
    pub broker: Option<u32>,
}

impl QuotaManager {
    /// Records a new connection and returns the time for which the listener must stop accepting.
    pub fn record_connection(&self, listener: &str, rates: ConnectionRateLimits) -> Duration {
        let pause = |rate: Option<u32>, of: EntityName| {
            let Some(rate) = rate else { return Duration::ZERO };
            // IP addresses use another entity type, so they never share an account with a listener.
            let account_key = (QuotaKey::ConnectionCreationRate, QuotaEntity::Client(of));
            let account = self.account(account_key, QuotaBucket::full);
            let now = self.now();
            let mut account = account.lock();
            account.record(1, QuotaRate::from_millionths(u64::from(rate) * 1_000_000), 1, now);
            account.throttle_time(now).min(self.windows.size)
        };
        let listener_delay = pause(rates.listener, EntityName::Named(listener.to_owned()));
        listener_delay.max(pause(rates.broker, EntityName::Default))
    }

    /// Checks a new connection against its IP address's connection rate quota.
    ///
    /// # Errors
    /// The time to hold the connection before closing it.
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
