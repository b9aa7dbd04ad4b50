//! What clients took of this broker under their quotas. Every connection of one entity is charged to the same account.
//!
//! Reading order: [`client`] (whose quota holds for a connection), [`meter`] (what one request is charged, and how long its
//! client is to wait), [`arrivals`] (new connections). How long somebody waits is decided by [`broker_core::quota`]. Must not:
//! wait, or know a handler.

mod arrivals;
mod client;
mod meter;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use broker_core::quota::{QuotaBucket, QuotaRate, QuotaWindows};
use host::Clock;
use ids::Moment;
use metadata::access::{QuotaEntity, QuotaKey, Rate};
use parking_lot::Mutex;

pub use self::arrivals::AcceptRates;
pub use self::client::{ClientQuotas, is_free};
pub use self::meter::Meter;

/// How many accounts there are before it is looked for those that nobody needs any more. Clients may make up names.
const ACCOUNTS_KEPT: usize = 1024;

/// All accounts of this broker.
pub struct Quotas {
    clock: Arc<dyn Clock>,
    windows: QuotaWindows,
    held: Mutex<Held>,
}

struct Held {
    accounts: BTreeMap<Payer, Arc<Mutex<QuotaBucket>>>,
    /// At so many accounts it is looked through them.
    swept_at: usize,
}

/// Who pays for what: an entity with names of its own, also where its quota is a default.
type Payer = (QuotaKey, QuotaEntity);

impl std::fmt::Debug for Quotas {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Quotas")
            .field("windows", &self.windows)
            .finish_non_exhaustive()
    }
}

impl Quotas {
    /// Nobody took anything yet.
    pub fn new(windows: QuotaWindows, clock: Arc<dyn Clock>) -> Arc<Quotas> {
        Arc::new(Quotas {
            clock,
            windows,
            held: Mutex::new(Held {
                accounts: BTreeMap::new(),
                swept_at: ACCOUNTS_KEPT,
            }),
        })
    }

    /// How many entities are to wait just now, by what they took.
    pub fn throttled(&self) -> Vec<(QuotaKey, usize)> {
        let now = self.now();
        let held = self.held.lock();
        let count = |key: QuotaKey| {
            let owes = |(payer, account): &(&Payer, &Arc<Mutex<QuotaBucket>>)| {
                payer.0 == key && !account.lock().throttle_time(now).is_zero()
            };
            held.accounts.iter().filter(owes).count()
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
        payer: Payer,
        open: impl FnOnce(QuotaWindows, Moment) -> QuotaBucket,
    ) -> Arc<Mutex<QuotaBucket>> {
        let now = self.now();
        let mut held = self.held.lock();
        if let Some(account) = held.accounts.get(&payer) {
            return Arc::clone(account);
        }
        if held.swept_at <= held.accounts.len() {
            let is_needed = |account: &Arc<Mutex<QuotaBucket>>| {
                1 < Arc::strong_count(account) || !account.lock().is_idle(now)
            };
            held.accounts.retain(|_, account| is_needed(account));
            held.swept_at = ACCOUNTS_KEPT.max(2 * held.accounts.len());
        }
        let account = Arc::new(Mutex::new(open(self.windows, now)));
        held.accounts.insert(payer, Arc::clone(&account));
        account
    }
}

/// A quota as the core counts it; `scale` is how many of the core's units one of Kafka's is.
fn limit(rate: Rate, scale: f64) -> QuotaRate {
    // What does not fit is no limit at all.
    QuotaRate::from_millionths((rate.get() * scale * 1e6) as u64)
}
