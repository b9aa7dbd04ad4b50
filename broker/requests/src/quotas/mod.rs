//! Client quota usage on this broker. All connections of an entity are charged to the same account. Kafka's equivalent
//! is `ClientQuotaManager`.
//!
//! Reading order: [`client`] (the quotas of a connection), [`meter`] (the charge and throttle time of one request),
//! [`connection_rate`] (new connections). [`broker_core::quota`] computes throttle times.
//!
//! This module must not wait, or know a handler.

mod client;
mod connection_rate;
mod meter;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::quota::{QuotaBucket, QuotaRate, QuotaWindows};
use host::Clock;
use ids::Moment;
use metadata::security::{QuotaEntity, QuotaKey, Rate};
use parking_lot::Mutex;

pub use self::client::{ClientQuotas, is_exempt};
pub use self::connection_rate::ConnectionRateLimits;
pub use self::meter::QuotaMeter;

/// The number of accounts at which idle ones are first evicted. Clients can invent any number of names.
const SWEEP_THRESHOLD: usize = 1024;

/// All quota accounts of this broker.
#[doc(alias = "ClientQuotaManager")]
pub struct QuotaManager {
    clock: Arc<dyn Clock>,
    windows: QuotaWindows,
    state: Mutex<Accounts>,
}

struct Accounts {
    accounts: BTreeMap<AccountKey, Arc<Mutex<QuotaBucket>>>,
    /// The number of accounts that triggers the next eviction.
    sweep_at: usize,
}

/// A quota type and the charged entity, with concrete names even if its quota is a default.
type AccountKey = (QuotaKey, QuotaEntity);

impl std::fmt::Debug for QuotaManager {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QuotaManager")
            .field("windows", &self.windows)
            .finish_non_exhaustive()
    }
}

impl QuotaManager {
    /// Creates a manager without accounts.
    pub fn new(windows: QuotaWindows, clock: Arc<dyn Clock>) -> Arc<QuotaManager> {
        Arc::new(QuotaManager {
            clock,
            windows,
            state: Mutex::new(Accounts {
                accounts: BTreeMap::new(),
                sweep_at: SWEEP_THRESHOLD,
            }),
        })
    }

    /// Returns the number of currently throttled entities by quota type.
    pub fn throttled_counts(&self) -> Vec<(QuotaKey, usize)> {
        let now = self.now();
        let state = self.state.lock();
        let count = |key: QuotaKey| {
            let is_throttled = |(account_key, account): &(&AccountKey, &Arc<Mutex<QuotaBucket>>)| {
                account_key.0 == key && !account.lock().throttle_time(now).is_zero()
            };
            state.accounts.iter().filter(is_throttled).count()
        };
        let keys = [
            QuotaKey::ProducerByteRate,
            QuotaKey::ConsumerByteRate,
            QuotaKey::RequestPercentage,
        ];
        keys.map(|key| (key, count(key))).to_vec()
    }

    fn now(&self) -> Moment {
        self.clock.now()
    }

    /// Returns an entity's account, creating it if needed.
    fn account(
        &self,
        account_key: AccountKey,
        open: impl FnOnce(QuotaWindows, Moment) -> QuotaBucket,
    ) -> Arc<Mutex<QuotaBucket>> {
        let now = self.now();
        let mut state = self.state.lock();
        if let Some(account) = state.accounts.get(&account_key) {
            return Arc::clone(account);
        }
        if state.sweep_at <= state.accounts.len() {
            let is_needed = |account: &Arc<Mutex<QuotaBucket>>| {
                Arc::strong_count(account) > 1 || !account.lock().is_idle(now)
            };
            state.accounts.retain(|_, account| is_needed(account));
            state.sweep_at = SWEEP_THRESHOLD.max(2 * state.accounts.len());
        }
        let account = Arc::new(Mutex::new(open(self.windows, now)));
        state.accounts.insert(account_key, Arc::clone(&account));
        account
    }
}

/// Converts a quota to the core's rate. `scale` is the number of core units per Kafka unit.
fn limit(rate: Rate, scale: f64) -> QuotaRate {
    // A value too large to fit saturates, which means unlimited.
    QuotaRate::from_millionths((rate.get() * scale * 1e6) as u64)
}
