//! The addresses of the other controllers, from the configuration, the log and the controllers themselves. A learned
//! address is probed, and used once the controller has responded there. So a quorum can reconnect even if every address
//! in its log is obsolete (BC-051).
//!
//! This module must not send requests.

use std::collections::{BTreeMap, BTreeSet};

use controller_core::voters::members::{MemberRole, QuorumMember, QuorumMembers};
use ids::ControllerId;
use metadata::feature::SupportedFeatures;

/// The maximum number of learned addresses. Peers could otherwise supply any number.
const LEARNED_ADDRESSES_MAX: usize = 256;

/// A controller's quorum configuration. Addresses are host:port.
#[derive(Clone, Debug, Default)]
pub struct QuorumConfig {
    /// This controller's own address.
    pub advertised_address: String,
    /// `controller.quorum.voters`.
    pub static_voters: BTreeMap<ControllerId, String>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<String>,
    /// `controller.quorum.auto.join.enable`.
    pub auto_join: bool,
}

impl QuorumConfig {
    /// Returns the configuration of `me` in a static quorum.
    #[must_use]
    pub fn from_voters(voters: BTreeMap<ControllerId, String>, me: ControllerId) -> QuorumConfig {
        QuorumConfig {
            advertised_address: voters.get(&me).cloned().unwrap_or_default(),
            static_voters: voters,
            ..QuorumConfig::default()
        }
    }

    /// Returns the bootstrap servers other than this controller.
    pub fn other_bootstrap_servers(&self) -> impl Iterator<Item = &String> {
        self.bootstrap_servers
            .iter()
            .filter(|server| **server != self.advertised_address)
    }

    /// Returns true if the configuration lists no other controller.
    #[must_use]
    pub fn is_standalone(&self) -> bool {
        self.static_voters
            .values()
            .chain(&self.bootstrap_servers)
            .all(|address| *address == self.advertised_address)
    }
}

/// One controller's knowledge of the other controllers.
pub struct AddressBook {
    me: ControllerId,
    static_voters: BTreeMap<ControllerId, String>,
    /// The newest membership, committed or not.
    members: QuorumMembers,
    learned: BTreeSet<(ControllerId, String)>,
    confirmed: BTreeMap<ControllerId, String>,
    /// Controllers with a new address that has not been probed.
    to_probe: BTreeSet<ControllerId>,
    /// The address that another controller last reported for this controller's ID, if it is not this controller's.
    own_id_address: Option<String>,
    /// The feature levels that each controller last reported.
    supported_features: BTreeMap<ControllerId, SupportedFeatures>,
}

impl AddressBook {
    /// Creates an address book from the configuration alone.
    pub fn new(me: ControllerId, quorum_config: &QuorumConfig) -> AddressBook {
        AddressBook {
            me,
            static_voters: quorum_config.static_voters.clone(),
            members: QuorumMembers::new(),
            learned: BTreeSet::new(),
            confirmed: BTreeMap::from([(me, quorum_config.advertised_address.clone())]),
            to_probe: BTreeSet::new(),
            own_id_address: None,
            supported_features: BTreeMap::new(),
        }
    }

    /// Updates the membership from the log.
    pub fn set_members(&mut self, members: QuorumMembers) {
        let moved = members
            .iter()
            .filter(|(id, member)| **id != self.me && self.address(**id) != Some(&member.address));
        let moved: Vec<ControllerId> = moved.map(|(id, _)| *id).collect();
        self.to_probe.extend(moved);
        self.members = members;
    }

    /// Returns a controller's entry in the membership.
    pub fn member(&self, id: ControllerId) -> Option<&QuorumMember> {
        self.members.get(&id)
    }

    /// Records an address that a controller reports for itself, and schedules a probe if it is new.
    pub fn learn(&mut self, id: ControllerId, address: &str) {
        let is_elsewhere = self.address(id).is_none_or(|dialled| dialled != address);
        if self.learn_indirectly(id, address) && is_elsewhere {
            self.to_probe.insert(id);
        }
    }

    /// Records an address that a third controller reports, without scheduling a probe. Returns false if nothing was
    /// added.
    pub fn learn_indirectly(&mut self, id: ControllerId, address: &str) -> bool {
        if id == self.me && !address.is_empty() && self.address(id).is_some_and(|own| own != address) {
            self.own_id_address = Some(address.to_owned());
        }
        let is_useful =
            id.0 >= 0 && id != self.me && !address.is_empty() && self.learned.len() < LEARNED_ADDRESSES_MAX;
        is_useful && self.learned.insert((id, address.to_owned()))
    }

    /// Records the feature levels that a controller reports.
    pub fn set_supported_features(&mut self, id: ControllerId, levels: SupportedFeatures) {
        if self.supported_features.len() < LEARNED_ADDRESSES_MAX || self.supported_features.contains_key(&id)
        {
            self.supported_features.insert(id, levels);
        }
    }

    /// Returns the feature levels that a controller last reported.
    pub fn supported_features_of(&self, id: ControllerId) -> Option<SupportedFeatures> {
        self.supported_features.get(&id).cloned()
    }

    /// Drops a learned address at which the controller did not respond.
    pub fn forget_address(&mut self, id: ControllerId, address: String) {
        self.learned.remove(&(id, address));
    }

    /// Records an address at which the controller responded.
    pub fn confirm_address(&mut self, id: ControllerId, address: String) {
        self.confirmed.insert(id, address);
    }

    /// Returns the address to dial for a controller.
    pub fn address(&self, id: ControllerId) -> Option<&String> {
        self.addresses(id).next()
    }

    /// Returns all known addresses of a controller, most likely first.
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

    /// Returns the voters in the log, plus the configured voters that the log does not list, which may have been added
    /// after its end.
    pub fn voters(&self) -> BTreeSet<ControllerId> {
        self.members_matching(|member| member.role == MemberRole::Voter)
    }

    /// Returns every other controller that may be running.
    pub fn others(&self) -> BTreeSet<ControllerId> {
        let mut others =
            self.members_matching(|member| member.role != MemberRole::Vacant || member.is_or_will_be_voter());
        others.extend(self.learned.iter().map(|(id, _)| *id));
        others.remove(&self.me);
        others
    }

    /// Returns the members that match the predicate, plus the configured voters that are not members.
    pub fn members_matching(&self, predicate: impl Fn(&QuorumMember) -> bool) -> BTreeSet<ControllerId> {
        let all = self.members.keys().chain(self.static_voters.keys()).copied();
        all.filter(|id| self.members.get(id).is_none_or(&predicate))
            .collect()
    }

    /// Removes and returns the other address that was reported for this controller's ID.
    pub fn take_own_id_address(&mut self) -> Option<String> {
        self.own_id_address.take()
    }

    /// Schedules a probe of all of a controller's addresses.
    pub fn schedule_probe(&mut self, id: ControllerId) {
        self.to_probe.insert(id);
    }

    /// Removes and returns the controllers that need a probe.
    pub fn take_to_probe(&mut self) -> BTreeSet<ControllerId> {
        std::mem::take(&mut self.to_probe)
    }
}
