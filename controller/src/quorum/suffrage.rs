//! What a member knows of its own right to vote: how far its disk is in doubt, and whether somebody knows better than it
//! does.
//!
//! Must not ask anybody, and must not say yes in the place of the consensus library: it only holds back.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use controller_core::voters::seats::{MemberRole, QuorumMembers};
use ids::ControllerId;
use millrace_proto::v1;
use openraft::EntryPayload;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::addressing::Addressing;
use super::doubt::{Doubt, Place};
use super::opened::Opened;
use super::seating::seats_in;
use super::types::{position, raft_id};

/// What a directory held when its process began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Held {
    /// The term of its last vote.
    pub term: u64,
    /// The number of entries in its log and below it.
    pub log_end: u64,
}

impl Held {
    /// Why this is not all that the directory acknowledged, if it is not.
    pub fn falls_short_of(self, acknowledged: &v1::Acknowledged) -> Option<String> {
        let v1::Acknowledged {
            term,
            log_end,
            committed_end,
        } = *acknowledged;
        // A later leader may have taken entries back, but none that were committed.
        let expected = match self.term.cmp(&term) {
            Ordering::Greater => committed_end,
            Ordering::Equal | Ordering::Less => log_end,
        };
        (self.term < term || self.log_end < expected).then(|| {
            format!(
                "it was put back to an older state: it ends at {} in term {}, and had acknowledged {expected} in term {term}",
                self.log_end, self.term
            )
        })
    }
}

impl Opened {
    /// What its directory holds.
    pub fn held(&self) -> Held {
        let snapshot = self.newest.as_ref().and_then(|(meta, ..)| meta.last_log_id);
        Held {
            term: self.store.vote().map_or(0, |vote| vote.leader_id.term),
            log_end: self.store.next_index().max(position(snapshot)),
        }
    }

    /// The directory of a controller that is the only voter by the newest membership here.
    pub fn directory_of_only(&self, me: ControllerId) -> Option<String> {
        let mut voters = self.seats();
        voters.retain(|_, seat| seat.role == MemberRole::Voter);
        voters
            .remove(&me)
            .filter(|_| voters.is_empty())
            .map(|seat| seat.directory)
    }

    /// By the newest membership here.
    pub fn seats(&self) -> QuorumMembers {
        let snapshot = self.newest.as_ref();
        let older = snapshot.map(|(meta, ..)| meta.last_membership.membership().clone());
        let entries = self.store.snapshot_of_entries().into_iter().rev();
        let newest = entries.into_iter().find_map(|entry| match entry.payload {
            EntryPayload::Membership(membership) => Some(membership),
            EntryPayload::Blank | EntryPayload::Normal(_) => None,
        });
        newest.or(older).as_ref().map(seats_in).unwrap_or_default()
    }

    /// Whether it never voted and holds nothing.
    pub fn is_pristine(&self) -> bool {
        self.store.is_pristine()
    }
}

/// What a member knows of its own right to vote.
pub struct Suffrage {
    doubt: watch::Sender<Doubt>,
    began_with: Held,
    /// Who has spoken to this process: a word about what was before it counts once.
    heard: Mutex<BTreeSet<i32>>,
    /// Why this process must end, once it is known that its directory was put back.
    put_back: watch::Sender<Option<String>>,
}

impl Suffrage {
    /// That of a member that begins.
    pub fn new(addressing: &Addressing, opened: &Opened) -> Suffrage {
        // Who has promised nothing has nothing to doubt.
        let doubt = match opened.is_pristine() {
            true => Doubt::none(),
            false => {
                let voters = addressing.whereabouts().voters().into_iter().map(raft_id);
                Doubt::about(voters.filter(|id| *id != addressing.me()))
                    .unasked(addressing.contacts().other_servers().next().is_some())
            }
        };
        Suffrage {
            doubt: watch::Sender::new(doubt),
            began_with: opened.held(),
            heard: Mutex::default(),
            put_back: watch::Sender::new(None),
        }
    }

    /// How far the disk is in doubt, and every change of that.
    pub fn doubt(&self) -> watch::Receiver<Doubt> {
        self.doubt.subscribe()
    }

    /// Whether a log that ends at `last` may lead, as far as is known.
    pub fn allows(&self, last: Option<Place>) -> bool {
        self.doubt.borrow().allows(last)
    }

    /// Something was heard, or time has passed.
    pub fn change(&self, change: impl FnOnce(&mut Doubt)) {
        self.doubt.send_modify(change);
    }

    /// A leader filled this member up, or it leads.
    pub fn is_beyond_doubt(&self) {
        self.doubt.send_if_modified(|doubt| {
            let was_in_doubt = !doubt.is_over();
            doubt.end();
            was_in_doubt
        });
    }

    /// Judges what another controller knows of this directory, with its first word.
    ///
    /// # Errors
    /// Why the directory is not what it was.
    pub fn hear(&self, message: &v1::Addressed) -> Result<(), String> {
        if !self.heard.lock().insert(message.sender) {
            return Ok(());
        }
        let acknowledged = message.acknowledged.as_ref();
        match acknowledged.and_then(|acknowledged| self.began_with.falls_short_of(acknowledged)) {
            None => Ok(()),
            Some(why) => {
                self.put_back.send_replace(Some(why.clone()));
                Err(why)
            }
        }
    }

    /// Resolves when the directory turns out to be an older state of itself, with how that is known.
    pub async fn lost(&self) -> String {
        let mut put_back = self.put_back.subscribe();
        // The sender lives as long as this.
        let told = put_back.wait_for(Option::is_some).await;
        told.ok().and_then(|why| why.clone()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACKNOWLEDGED: v1::Acknowledged = v1::Acknowledged {
        term: 7,
        log_end: 90,
        committed_end: 80,
    };

    fn is_short(term: u64, log_end: u64) -> bool {
        Held { term, log_end }.falls_short_of(&ACKNOWLEDGED).is_some()
    }

    #[test]
    fn a_directory_that_has_less_than_it_acknowledged_was_put_back() {
        assert!(is_short(6, 95), "it had voted in term 7");
        assert!(is_short(7, 89), "nobody took entries of term 7 back in term 7");
        assert!(is_short(9, 79), "what is committed is never taken back");
    }

    #[test]
    fn a_directory_that_only_lost_what_a_later_leader_took_back_was_not() {
        assert!(!is_short(7, 90));
        assert!(!is_short(7, 120));
        assert!(!is_short(8, 80));
    }
}
