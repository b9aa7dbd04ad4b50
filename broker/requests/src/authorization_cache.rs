//! Caches a connection's recent topic authorizations. Evaluating the ACLs would take longer than the rest of a small
//! request.
//!
//! This module must not cache a denial, or keep entries after an ACL change or re-authentication.

use std::sync::Arc;

use ids::MetadataOffset;
use metadata::security::Operation;
use parking_lot::Mutex;
use tls::Peer;

/// The cache size. A client that cycles through more topics is authorized on every request.
const TOPICS_MAX: usize = 16;

/// The topics that a connection was recently authorized to read or write.
#[derive(Debug, Default)]
pub struct AuthorizationCache(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    version: Option<CacheVersion>,
    allowed: Vec<(Operation, String)>,
    /// The index to replace next when the cache is full.
    next_evicted: usize,
}

/// The inputs that cached decisions depend on.
#[derive(Clone, Debug)]
pub struct CacheVersion {
    /// The metadata offset of the last ACL change.
    pub acls_offset: MetadataOffset,
    pub peer: Arc<Peer>,
    /// The audit log records an access again in each interval.
    pub audit_interval: Option<u128>,
}

impl PartialEq for CacheVersion {
    fn eq(&self, other: &Self) -> bool {
        self.acls_offset == other.acls_offset
            && self.audit_interval == other.audit_interval
            && Arc::ptr_eq(&self.peer, &other.peer)
    }
}

impl AuthorizationCache {
    /// Returns true if this operation was allowed under the same `version`.
    pub fn contains(&self, version: &CacheVersion, operation: Operation, topic: &str) -> bool {
        let entries = self.0.lock();
        let mut allowed = entries.allowed.iter();
        entries.version.as_ref() == Some(version)
            && allowed.any(|(found, name)| *found == operation && name == topic)
    }

    /// Caches an allowed operation.
    pub fn insert(&self, version: CacheVersion, operation: Operation, topic: &str) {
        let mut entries = self.0.lock();
        if entries.version.as_ref() != Some(&version) {
            *entries = Entries {
                version: Some(version),
                ..Entries::default()
            };
        }
        let allowed = (operation, topic.to_owned());
        if entries.allowed.len() < TOPICS_MAX {
            entries.allowed.push(allowed);
        } else {
            let next = entries.next_evicted;
            entries.allowed[next] = allowed;
            entries.next_evicted = (next + 1) % TOPICS_MAX;
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::principal::Principal;

    use super::*;

    fn version(acls_offset: i64) -> CacheVersion {
        let peer = Peer {
            principal: Principal::user("alice"),
            node: None,
        };
        CacheVersion {
            acls_offset: MetadataOffset(acls_offset),
            peer: Arc::new(peer),
            audit_interval: None,
        }
    }

    #[test]
    fn cache_misses_after_an_acl_change_or_reauthentication() {
        let authorization_cache = AuthorizationCache::default();
        let before = version(5);
        authorization_cache.insert(before.clone(), Operation::Read, "orders");
        assert!(authorization_cache.contains(&before, Operation::Read, "orders"));
        assert!(!authorization_cache.contains(&before, Operation::Write, "orders"));
        assert!(!authorization_cache.contains(&before, Operation::Read, "returns"));
        // The same principal name, but a different session.
        assert!(!authorization_cache.contains(&version(5), Operation::Read, "orders"));
        let after = CacheVersion {
            acls_offset: MetadataOffset(6),
            ..before.clone()
        };
        assert!(!authorization_cache.contains(&after, Operation::Read, "orders"));
        authorization_cache.insert(after, Operation::Read, "returns");
        assert!(!authorization_cache.contains(&before, Operation::Read, "orders"));
    }

    #[test]
    fn the_oldest_of_many_topics_are_forgotten() {
        let authorization_cache = AuthorizationCache::default();
        let under = version(5);
        let topics: Vec<String> = (0..TOPICS_MAX + 3).map(|n| format!("topic-{n}")).collect();
        for topic in &topics {
            authorization_cache.insert(under.clone(), Operation::Write, topic);
        }
        let found = topics
            .iter()
            .map(|topic| authorization_cache.contains(&under, Operation::Write, topic));
        let found: Vec<bool> = found.collect();
        assert_eq!(found[..3], [false; 3]);
        assert_eq!(found[3..], [true; TOPICS_MAX]);
    }
}
