//! What a client was allowed last. Looking the rules through anew would take longer than all else of a small request does.
//!
//! Must not: remember a refusal, or anything when the rules have changed or somebody else has logged in.

use std::sync::Arc;

use ids::MetadataOffset;
use metadata::security::Operation;
use parking_lot::Mutex;
use tls::Peer;

/// Clients that write to more topics than this in turn are looked up each time.
const TOPICS_MAX: usize = 16;

/// The topics that a connection was let read from and write to.
#[derive(Debug, Default)]
pub struct AuthorizationCache(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    version: Option<CacheVersion>,
    allowed: Vec<(Operation, String)>,
    /// Whose place is taken next, once all are.
    next_evicted: usize,
}

/// What a decision came from.
#[derive(Clone, Debug)]
pub struct CacheVersion {
    /// The rules, by where they changed last.
    pub acls_offset: MetadataOffset,
    /// The client.
    pub peer: Arc<Peer>,
}

impl PartialEq for CacheVersion {
    fn eq(&self, other: &Self) -> bool {
        self.acls_offset == other.acls_offset && Arc::ptr_eq(&self.peer, &other.peer)
    }
}

impl AuthorizationCache {
    /// Whether he was allowed this before, and still is.
    pub fn contains(&self, version: &CacheVersion, operation: Operation, topic: &str) -> bool {
        let entries = self.0.lock();
        let mut allowed = entries.allowed.iter();
        entries.version.as_ref() == Some(version)
            && allowed.any(|(found, name)| *found == operation && name == topic)
    }

    /// He was allowed this.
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
        }
    }

    #[test]
    fn cache_misses_after_an_acl_change_or_reauthentication() {
        let (authorization_cache, before) = (AuthorizationCache::default(), version(5));
        authorization_cache.insert(before.clone(), Operation::Read, "orders");
        assert!(authorization_cache.contains(&before, Operation::Read, "orders"));
        assert!(!authorization_cache.contains(&before, Operation::Write, "orders"));
        assert!(!authorization_cache.contains(&before, Operation::Read, "returns"));
        // The same name, but another login.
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
        let (authorization_cache, under) = (AuthorizationCache::default(), version(5));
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
