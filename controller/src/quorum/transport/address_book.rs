//! Which other controllers there are, and where: by the configuration, by the log, and by what they say. An address that was only
//! heard of is tried, and used once its controller has answered there. So a quorum finds together again when every name in its log
//! is gone (BC-051).
//!
//! Must not ask anybody.

use std::collections::{BTreeMap, BTreeSet};

use controller_core::voters::members::{MemberRole, QuorumMember, QuorumMembers};
use ids::ControllerId;
use metadata::feature::SupportedFeatures;

/// Addresses that were heard of and are remembered. What others say has no end.
const LEARNED_ADDRESSES_MAX: usize = 256;

/// What the configuration of a controller says of the quorum. Addresses are host:port.
#[derive(Clone, Debug, Default)]
pub struct QuorumConfig {
    /// Where it is reached itself.
    pub advertised_address: String,
    /// `controller.quorum.voters`.
    pub static_voters: BTreeMap<ControllerId, String>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<String>,
    /// `controller.quorum.auto.join.enable`.
    pub auto_join: bool,
}

impl QuorumConfig {
    /// Those of one of these static voters.
    #[must_use]
    pub fn from_voters(voters: BTreeMap<ControllerId, String>, me: ControllerId) -> QuorumConfig {
        QuorumConfig {
            advertised_address: voters.get(&me).cloned().unwrap_or_default(),
            static_voters: voters,
            ..QuorumConfig::default()
        }
    }

    /// The bootstrap servers but this controller.
    pub fn other_bootstrap_servers(&self) -> impl Iterator<Item = &String> {
        self.bootstrap_servers
            .iter()
            .filter(|server| **server != self.advertised_address)
    }

    /// Whether they name nobody else.
    #[must_use]
    pub fn is_standalone(&self) -> bool {
        self.static_voters
            .values()
            .chain(&self.bootstrap_servers)
            .all(|address| *address == self.advertised_address)
    }
}

/// What one controller knows of the others.
pub struct AddressBook {
    me: ControllerId,
    static_voters: BTreeMap<ControllerId, String>,
    /// By the newest membership, committed or not.
    members: QuorumMembers,
    learned: BTreeSet<(ControllerId, String)>,
    confirmed: BTreeMap<ControllerId, String>,
    /// Of whom something was heard that nobody has looked into.
    to_probe: BTreeSet<ControllerId>,
    /// What each ran when it spoke last.
    supported_features: BTreeMap<ControllerId, SupportedFeatures>,
}

impl AddressBook {
    /// By the configuration alone.
    pub fn new(me: ControllerId, quorum_config: &QuorumConfig) -> AddressBook {
        AddressBook {
            me,
            static_voters: quorum_config.static_voters.clone(),
            members: QuorumMembers::new(),
            learned: BTreeSet::new(),
            confirmed: BTreeMap::from([(me, quorum_config.advertised_address.clone())]),
            to_probe: BTreeSet::new(),
            supported_features: BTreeMap::new(),
        }
    }

    /// The log says so now.
    pub fn set_members(&mut self, members: QuorumMembers) {
        let moved = members
            .iter()
            .filter(|(id, member)| **id != self.me && self.address(**id) != Some(&member.address));
        let moved: Vec<ControllerId> = moved.map(|(id, _)| *id).collect();
        self.to_probe.extend(moved);
        self.members = members;
    }

    /// What the log says of one.
    pub fn member(&self, id: ControllerId) -> Option<&QuorumMember> {
        self.members.get(&id)
    }

    /// A controller says where it is.
    pub fn learn(&mut self, id: ControllerId, address: &str) {
        let is_elsewhere = self.address(id).is_none_or(|dialled| dialled != address);
        if self.learn_indirectly(id, address) && is_elsewhere {
            self.to_probe.insert(id);
        }
    }

    /// Another one says so, which is no reason to go and look; false if nothing was learnt.
    pub fn learn_indirectly(&mut self, id: ControllerId, address: &str) -> bool {
        let is_useful =
            0 <= id.0 && id != self.me && !address.is_empty() && self.learned.len() < LEARNED_ADDRESSES_MAX;
        is_useful && self.learned.insert((id, address.to_owned()))
    }

    /// A controller says what it runs.
    pub fn set_supported_features(&mut self, id: ControllerId, levels: SupportedFeatures) {
        if self.supported_features.len() < LEARNED_ADDRESSES_MAX || self.supported_features.contains_key(&id)
        {
            self.supported_features.insert(id, levels);
        }
    }

    /// What it said last.
    pub fn supported_features_of(&self, id: ControllerId) -> Option<SupportedFeatures> {
        self.supported_features.get(&id).cloned()
    }

    /// It did not answer there.
    pub fn forget_address(&mut self, id: ControllerId, address: String) {
        self.learned.remove(&(id, address));
    }

    /// It did.
    pub fn confirm_address(&mut self, id: ControllerId, address: String) {
        self.confirmed.insert(id, address);
    }

    /// Where a controller is dialled.
    pub fn address(&self, id: ControllerId) -> Option<&String> {
        self.addresses(id).next()
    }

    /// Everywhere that it may be, the likeliest first.
    pub fn addresses(&self, id: ControllerId) -> impl Iterator<Item = &String> {
        let member_address = self.members.get(&id).map(|member| &member.address);
        let learned = self.learned.iter().filter(move |(of, _)| *of == id);
        let known = [
            self.confirmed.get(&id),
            self.static_voters.get(&id),
            member_address,
        ];
        known
            .into_iter()
            .flatten()
            .chain(learned.map(|(_, address)| address))
    }

    /// Who has a vote by the log, or may have got one behind its end: those of the configuration that it does not know.
    pub fn voters(&self) -> BTreeSet<ControllerId> {
        self.members_matching(|member| member.role == MemberRole::Voter)
    }

    /// Every other controller that may run.
    pub fn others(&self) -> BTreeSet<ControllerId> {
        let mut others =
            self.members_matching(|member| member.role != MemberRole::Vacant || member.is_or_will_be_voter());
        others.extend(self.learned.iter().map(|(id, _)| *id));
        others.remove(&self.me);
        others
    }

    /// Those with such a seat, and those of the configuration without any.
    pub fn members_matching(&self, predicate: impl Fn(&QuorumMember) -> bool) -> BTreeSet<ControllerId> {
        let all = self.members.keys().chain(self.static_voters.keys()).copied();
        all.filter(|id| self.members.get(id).is_none_or(&predicate))
            .collect()
    }

    /// Whom to look for because of what was heard since this was last asked.
    pub fn take_to_probe(&mut self) -> BTreeSet<ControllerId> {
        std::mem::take(&mut self.to_probe)
    }
}
