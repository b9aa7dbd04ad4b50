//! Which other controllers there are, and where: by the configuration, by the log, and by what they say. An address that was only
//! heard of is tried, and used once its controller has answered there. So a quorum finds together again when every name in its log
//! is gone (BC-051).
//!
//! Must not ask anybody.

use std::collections::{BTreeMap, BTreeSet};

use controller_core::voters::seats::{MemberRole, QuorumMember, QuorumMembers};
use ids::ControllerId;
use metadata::feature::SupportedFeatures;

/// Addresses that were heard of and are remembered. What others say has no end.
const HEARD_MAX: usize = 256;

/// What the configuration of a controller says of the quorum. Addresses are host:port.
#[derive(Clone, Debug, Default)]
pub struct Contacts {
    /// Where it is reached itself.
    pub own: String,
    /// `controller.quorum.voters`.
    pub listed: BTreeMap<ControllerId, String>,
    /// `controller.quorum.bootstrap.servers`.
    pub servers: Vec<String>,
    /// `controller.quorum.auto.join.enable`.
    pub auto_join: bool,
}

impl Contacts {
    /// Those of one of these static voters.
    #[must_use]
    pub fn among(voters: BTreeMap<ControllerId, String>, me: ControllerId) -> Contacts {
        Contacts {
            own: voters.get(&me).cloned().unwrap_or_default(),
            listed: voters,
            ..Contacts::default()
        }
    }

    /// The bootstrap servers but this controller.
    pub fn other_servers(&self) -> impl Iterator<Item = &String> {
        self.servers.iter().filter(|server| **server != self.own)
    }

    /// Whether they name nobody else.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        self.listed
            .values()
            .chain(&self.servers)
            .all(|address| *address == self.own)
    }
}

/// What one controller knows of the others.
pub struct Whereabouts {
    me: ControllerId,
    listed: BTreeMap<ControllerId, String>,
    /// By the newest membership, committed or not.
    seats: QuorumMembers,
    heard: BTreeSet<(ControllerId, String)>,
    found: BTreeMap<ControllerId, String>,
    /// Of whom something was heard that nobody has looked into.
    news: BTreeSet<ControllerId>,
    /// What each ran when it spoke last.
    releases: BTreeMap<ControllerId, SupportedFeatures>,
}

impl Whereabouts {
    /// By the configuration alone.
    pub fn new(me: ControllerId, contacts: &Contacts) -> Whereabouts {
        Whereabouts {
            me,
            listed: contacts.listed.clone(),
            seats: QuorumMembers::new(),
            heard: BTreeSet::new(),
            found: BTreeMap::from([(me, contacts.own.clone())]),
            news: BTreeSet::new(),
            releases: BTreeMap::new(),
        }
    }

    /// The log says so now.
    pub fn seat(&mut self, seats: QuorumMembers) {
        let moved = seats
            .iter()
            .filter(|(id, seat)| **id != self.me && self.address(**id) != Some(&seat.address));
        let moved: Vec<ControllerId> = moved.map(|(id, _)| *id).collect();
        self.news.extend(moved);
        self.seats = seats;
    }

    /// What the log says of one.
    pub fn seat_of(&self, id: ControllerId) -> Option<&QuorumMember> {
        self.seats.get(&id)
    }

    /// A controller says where it is.
    pub fn hear(&mut self, id: ControllerId, address: &str) {
        let is_elsewhere = self.address(id).is_none_or(|dialled| dialled != address);
        if self.overhear(id, address) && is_elsewhere {
            self.news.insert(id);
        }
    }

    /// Another one says so, which is no reason to go and look; false if nothing was learnt.
    pub fn overhear(&mut self, id: ControllerId, address: &str) -> bool {
        let is_of_use = 0 <= id.0 && id != self.me && !address.is_empty() && self.heard.len() < HEARD_MAX;
        is_of_use && self.heard.insert((id, address.to_owned()))
    }

    /// A controller says what it runs.
    pub fn hear_release(&mut self, id: ControllerId, levels: SupportedFeatures) {
        if self.releases.len() < HEARD_MAX || self.releases.contains_key(&id) {
            self.releases.insert(id, levels);
        }
    }

    /// What it said last.
    pub fn release_of(&self, id: ControllerId) -> Option<SupportedFeatures> {
        self.releases.get(&id).cloned()
    }

    /// It did not answer there.
    pub fn miss(&mut self, id: ControllerId, address: String) {
        self.heard.remove(&(id, address));
    }

    /// It did.
    pub fn find(&mut self, id: ControllerId, address: String) {
        self.found.insert(id, address);
    }

    /// Where a controller is dialled.
    pub fn address(&self, id: ControllerId) -> Option<&String> {
        self.places(id).next()
    }

    /// Everywhere that it may be, the likeliest first.
    pub fn places(&self, id: ControllerId) -> impl Iterator<Item = &String> {
        let seated = self.seats.get(&id).map(|seat| &seat.address);
        let heard = self.heard.iter().filter(move |(of, _)| *of == id);
        let known = [self.found.get(&id), self.listed.get(&id), seated];
        known
            .into_iter()
            .flatten()
            .chain(heard.map(|(_, address)| address))
    }

    /// Who has a vote by the log, or may have got one behind its end: those of the configuration that it does not know.
    pub fn voters(&self) -> BTreeSet<ControllerId> {
        self.seated_as(|seat| seat.role == MemberRole::Voter)
    }

    /// Every other controller that may run.
    pub fn others(&self) -> BTreeSet<ControllerId> {
        let mut others = self.seated_as(|seat| seat.role != MemberRole::Vacant || seat.is_or_will_be_voter());
        others.extend(self.heard.iter().map(|(id, _)| *id));
        others.remove(&self.me);
        others
    }

    /// Those with such a seat, and those of the configuration without any.
    pub fn seated_as(&self, is_meant: impl Fn(&QuorumMember) -> bool) -> BTreeSet<ControllerId> {
        let all = self.seats.keys().chain(self.listed.keys()).copied();
        all.filter(|id| self.seats.get(id).is_none_or(&is_meant))
            .collect()
    }

    /// Whom to look for because of what was heard since this was last asked.
    pub fn take_news(&mut self) -> BTreeSet<ControllerId> {
        std::mem::take(&mut self.news)
    }
}
