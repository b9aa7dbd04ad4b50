//! What clients took of this broker under their quotas. Every connection of one entity is charged to the same account.
//!
//! Reading order: [`client`] (whose quota holds for a connection), [`meter`] (what one request is charged, and how long its
//! client is to wait), [`arrivals`] (new connections). How long somebody waits is decided by [`broker_core::quota`]. Must not:
//! wait, or know a handler.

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

/// How many accounts there are before it is looked for those that nobody needs any more. Clients may make up names.
const SWEEP_THRESHOLD: usize = 1024;

/// All accounts of this broker.
#[doc(alias = "ClientQuotaManager")]
pub struct QuotaManager {
    clock: Arc<dyn Clock>,
    windows: QuotaWindows,
    state: Mutex<Accounts>,
}

struct Accounts {
    accounts: BTreeMap<AccountKey, Arc<Mutex<QuotaBucket>>>,
    /// At so many accounts it is looked through them.
    sweep_at: usize,
}

/// Who pays for what: an entity with names of its own, also where its quota is a default.
type AccountKey = (QuotaKey, QuotaEntity);

impl std::fmt::Debug for QuotaManager {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QuotaManager")
            .field("windows", &self.windows)
            .finish_non_exhaustive()
    }
}

impl QuotaManager {
    /// Nobody took anything yet.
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

    /// How many entities are to wait just now, by what they took.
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

    /// The account of somebody, opened where there is none.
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
                1 < Arc::strong_count(account) || !account.lock().is_idle(now)
            };
            state.accounts.retain(|_, account| is_needed(account));
            state.sweep_at = SWEEP_THRESHOLD.max(2 * state.accounts.len());
        }
        let account = Arc::new(Mutex::new(open(self.windows, now)));
        state.accounts.insert(account_key, Arc::clone(&account));
        account
    }
}

/// A quota as the core counts it; `scale` is how many of the core's units one of Kafka's is.
fn limit(rate: Rate, scale: f64) -> QuotaRate {
    // What does not fit is no limit at all.
    QuotaRate::from_millionths((rate.get() * scale * 1e6) as u64)
}
