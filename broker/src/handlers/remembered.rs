//! What a client was allowed last. Looking the rules through anew would take longer than all else of a small request does.
//!
//! Must not: remember a refusal, or anything when the rules have changed or somebody else has logged in.

use std::sync::Arc;

use ids::MetadataOffset;
use metadata::access::Operation;
use parking_lot::Mutex;
use tls::Peer;

/// Clients that write to more topics than this in turn are looked up each time.
const TOPICS_MAX: usize = 16;

/// The topics that a connection was let read from and write to.
#[derive(Debug, Default)]
pub struct Remembered(Mutex<Held>);

#[derive(Debug, Default)]
struct Held {
    under: Option<Under>,
    allowed: Vec<(Operation, String)>,
    /// Whose place is taken next, once all are.
    next: usize,
}

/// What a decision came from.
#[derive(Clone, Debug)]
pub struct Under {
    /// The rules, by where they changed last.
    pub rules: MetadataOffset,
    /// The client.
    pub peer: Arc<Peer>,
}

impl PartialEq for Under {
    fn eq(&self, other: &Self) -> bool {
        self.rules == other.rules && Arc::ptr_eq(&self.peer, &other.peer)
    }
}

impl Remembered {
    /// Whether he was allowed this before, and still is.
    pub fn has(&self, under: &Under, operation: Operation, topic: &str) -> bool {
        let held = self.0.lock();
        let mut allowed = held.allowed.iter();
        held.under.as_ref() == Some(under)
            && allowed.any(|(known, name)| *known == operation && name == topic)
    }

    /// He was allowed this.
    pub fn add(&self, under: Under, operation: Operation, topic: &str) {
        let mut held = self.0.lock();
        if held.under.as_ref() != Some(&under) {
            *held = Held {
                under: Some(under),
                ..Held::default()
            };
        }
        let allowed = (operation, topic.to_owned());
        if held.allowed.len() < TOPICS_MAX {
            held.allowed.push(allowed);
        } else {
            let next = held.next;
            held.allowed[next] = allowed;
            held.next = (next + 1) % TOPICS_MAX;
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::principal::Principal;

    use super::*;

    fn under(rules: i64) -> Under {
        let peer = Peer {
            principal: Principal::user("alice"),
            node: None,
        };
        Under {
            rules: MetadataOffset(rules),
            peer: Arc::new(peer),
        }
    }

    #[test]
    fn nothing_is_remembered_under_other_rules_or_for_somebody_else() {
        let (remembered, before) = (Remembered::default(), under(5));
        remembered.add(before.clone(), Operation::Read, "orders");
        assert!(remembered.has(&before, Operation::Read, "orders"));
        assert!(!remembered.has(&before, Operation::Write, "orders"));
        assert!(!remembered.has(&before, Operation::Read, "returns"));
        // The same name, but another login.
        assert!(!remembered.has(&under(5), Operation::Read, "orders"));
        let after = Under {
            rules: MetadataOffset(6),
            ..before.clone()
        };
        assert!(!remembered.has(&after, Operation::Read, "orders"));
        remembered.add(after, Operation::Read, "returns");
        assert!(!remembered.has(&before, Operation::Read, "orders"));
    }

    #[test]
    fn the_oldest_of_many_topics_are_forgotten() {
        let (remembered, under) = (Remembered::default(), under(5));
        let topics: Vec<String> = (0..TOPICS_MAX + 3).map(|n| format!("topic-{n}")).collect();
        for topic in &topics {
            remembered.add(under.clone(), Operation::Write, topic);
        }
        let known = topics
            .iter()
            .map(|topic| remembered.has(&under, Operation::Write, topic));
        let known: Vec<bool> = known.collect();
        assert_eq!(known[..3], [false; 3]);
        assert_eq!(known[3..], [true; TOPICS_MAX]);
    }
}
