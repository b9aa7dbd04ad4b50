//! A cache of salted passwords, so that the thousands of hash iterations run once per salt and not per connection.
//!
//! This module must not contain SCRAM messages.

use std::collections::VecDeque;
use std::sync::Arc;

use config::Secret;
use metadata::security::ScramMechanism;
use parking_lot::Mutex;

use crate::scram_keys::salted_password;

/// The servers of a cluster share one salt once metadata exists. Before that, each has its own.
const CACHE_CAPACITY: usize = 16;

/// A password and its recently salted forms.
pub(crate) struct SaltedPasswordCache {
    pub(super) mechanism: ScramMechanism,
    password: Secret,
    /// The newest last.
    cache: Mutex<VecDeque<CacheEntry>>,
}

struct CacheEntry {
    salt: Vec<u8>,
    iterations: i32,
    password: Arc<[u8]>,
}

impl SaltedPasswordCache {
    pub(crate) fn new(mechanism: ScramMechanism, password: &Secret) -> Arc<SaltedPasswordCache> {
        Arc::new(SaltedPasswordCache {
            mechanism,
            password: password.clone(),
            cache: Mutex::default(),
        })
    }

    /// Returns the salted password. It is cached even if the caller has timed out meanwhile, so that a slow machine
    /// succeeds on the next attempt.
    pub(super) fn salted(&self, salt: &[u8], iterations: i32) -> Arc<[u8]> {
        let is_match = |entry: &&CacheEntry| entry.salt == salt && entry.iterations == iterations;
        if let Some(entry) = self.cache.lock().iter().find(is_match) {
            return Arc::clone(&entry.password);
        }
        // Hash outside the lock, so that a lookup for another salt does not wait.
        let password = salted_password(self.mechanism, self.password.reveal(), salt, iterations);
        let password: Arc<[u8]> = password.into();
        let mut cache = self.cache.lock();
        if cache.len() == CACHE_CAPACITY {
            cache.pop_front();
        }
        cache.push_back(CacheEntry {
            salt: salt.to_vec(),
            iterations,
            password: Arc::clone(&password),
        });
        password
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn salted_password_is_cached_per_salt_in_a_bounded_cache() {
        let password = SaltedPasswordCache::new(ScramMechanism::Sha256, &Secret::new("pencil"));
        let first = password.salted(b"salt", 2);
        assert!(Arc::ptr_eq(&first, &password.salted(b"salt", 2)));
        assert_ne!(first, password.salted(b"salt", 3));
        assert_ne!(first, password.salted(b"other", 2));

        for salt in 0..=u8::MAX {
            password.salted(&[salt], 1);
        }
        assert_eq!(password.cache.lock().len(), CACHE_CAPACITY);
        let again = password.salted(b"salt", 2);
        assert!(first == again && !Arc::ptr_eq(&first, &again));
    }
}
