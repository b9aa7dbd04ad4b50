//! Computes one change to a partition's ISR, ELR and leader (R3.10–R3.17, R3.30–R3.32, R3.62).
//!
//! Every partition change is computed here, whatever its cause. This module must not know why a broker joins or leaves.

use ids::{BrokerId, DirectoryId, PartitionId};
use metadata::feature::RequiredLevel;
use metadata::image::{Image, Partition};
use metadata::min_isr;
use metadata::record::{LeaderChange, LeaderRecovery, PartitionChanged};

use crate::election_config::{ElectionConfig, UncleanPolicy};
use crate::mutants::{self, Mutant};

/// The kind of leader to elect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// Any valid leader, preferring the current one.
    Any,
    /// The preferred replica, if it can lead.
    Preferred,
}

/// Broker states that an operation assumes instead of those in the image.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BrokerOverrides {
    /// Treated as active, although it is still fenced.
    pub unfencing: Option<BrokerId>,
    /// Treated as gone, although it is still active.
    pub leaving: Option<BrokerId>,
    /// Restarted after an unclean shutdown, so its logs are not trusted.
    pub unclean_shutdown: Option<BrokerId>,
}

/// Builds the record for one partition change.
#[derive(Clone, Debug)]
pub struct PartitionChangeBuilder<'a> {
    id: PartitionId,
    before: &'a Partition,
    image: &'a Image,
    config: ElectionConfig,
    elr_enabled: bool,
    election: Election,
    overrides: BrokerOverrides,
    /// The replica that takes over from the current leader, if it can lead.
    successor: Option<BrokerId>,
    /// The leader to elect if no member of the ISR or the ELR can lead; `None` if the logs were not compared.
    best_log: Option<ElectionResult>,
    replicas: Vec<BrokerId>,
    /// Replicas that get a directory with this change.
    new_directories: Vec<(BrokerId, DirectoryId)>,
    emptied: Option<BrokerId>,
    /// The log of [`BrokerOverrides::unclean_shutdown`] is known to lack records.
    lacks_records: bool,
    isr: Vec<BrokerId>,
    elr: Vec<BrokerId>,
    adding_replicas: Vec<BrokerId>,
    removing_replicas: Vec<BrokerId>,
    recovery: LeaderRecovery,
    /// The replicas of [`Partition::replicas_to_sync`] have synced their logs.
    is_synced: bool,
}

/// The result of an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ElectionResult {
    /// The leader has all committed records.
    Clean(BrokerId),
    /// The leader may lack committed records.
    Unclean(BrokerId),
    NoLeader,
}

impl<'a> PartitionChangeBuilder<'a> {
    /// Creates a builder with no changes.
    #[must_use]
    pub fn new(id: PartitionId, before: &'a Partition, image: &'a Image, config: ElectionConfig) -> Self {
        Self {
            id,
            before,
            image,
            config,
            elr_enabled: crate::election_config::is_elr_enabled(image),
            election: Election::Any,
            overrides: BrokerOverrides::default(),
            successor: None,
            best_log: None,
            replicas: before.replicas.clone(),
            new_directories: Vec::new(),
            emptied: None,
            lacks_records: false,
            isr: before.isr.clone(),
            elr: before.elr.clone(),
            adding_replicas: before.adding_replicas.clone(),
            removing_replicas: before.removing_replicas.clone(),
            recovery: before.recovery,
            is_synced: false,
        }
    }

    /// Applies the overrides, and removes leaving brokers from the ISR.
    #[must_use]
    pub fn with_overrides(mut self, overrides: BrokerOverrides) -> Self {
        self.overrides = overrides;
        let gone = [overrides.leaving, overrides.unclean_shutdown];
        self.isr.retain(|id| !gone.contains(&Some(*id)));
        self
    }

    /// Removes a replica that lacks records from the ISR and the ELR.
    #[must_use]
    pub fn with_incomplete_log(mut self, broker: BrokerId) -> Self {
        self.lacks_records = true;
        self.with_overrides(BrokerOverrides {
            unclean_shutdown: Some(broker),
            ..BrokerOverrides::default()
        })
    }

    /// Moves a replica, with its data, to another directory.
    #[must_use]
    pub fn with_directory(mut self, broker: BrokerId, directory: DirectoryId) -> Self {
        self.new_directories.push((broker, directory));
        self
    }

    /// Moves a replica to another directory, where it starts empty.
    #[must_use]
    pub fn with_empty_directory(mut self, broker: BrokerId, directory: DirectoryId) -> Self {
        self.emptied = Some(broker);
        self.with_directory(broker, directory)
    }

    /// Starts a reassignment or changes its target (R3.61). `assign_directory` chooses the directory of each new
    /// replica.
    #[must_use]
    pub fn with_target_replicas(
        mut self,
        target: &[BrokerId],
        mut assign_directory: impl FnMut(BrokerId) -> DirectoryId,
    ) -> Self {
        let current = &self.before.replicas;
        let mut new: Vec<BrokerId> = target
            .iter()
            .copied()
            .filter(|id| !current.contains(id))
            .collect();
        new.sort_unstable();
        self.new_directories = new.iter().map(|id| (*id, assign_directory(*id))).collect();
        // Repeating the same request must not promote replicas that are still being copied.
        self.adding_replicas
            .retain(|id| new.is_empty() && target.contains(id));
        self.adding_replicas.extend(new);
        self.removing_replicas = current
            .iter()
            .copied()
            .filter(|id| !target.contains(id))
            .collect();
        self.removing_replicas.sort_unstable();
        self.replicas = [target, &self.removing_replicas].concat();
        self
    }

    /// Cancels the reassignment (R3.64).
    #[must_use]
    pub fn cancel_reassignment(mut self) -> Self {
        let adding_replicas = std::mem::take(&mut self.adding_replicas);
        self.replicas.retain(|id| !adding_replicas.contains(id));
        self.isr.retain(|id| !adding_replicas.contains(id));
        self.removing_replicas.clear();
        self
    }

    /// Allows what has waited for [`Partition::replicas_to_sync`].
    #[must_use]
    pub fn with_synced_replicas(mut self) -> Self {
        self.is_synced = true;
        self
    }

    /// Sets the proposed ISR.
    #[must_use]
    pub fn with_isr(mut self, isr: Vec<BrokerId>) -> Self {
        self.isr = isr;
        self
    }

    /// Sets the recovery state that the leader reports.
    #[must_use]
    pub fn with_recovery(mut self, recovery: LeaderRecovery) -> Self {
        self.recovery = recovery;
        self
    }

    /// Sets the kind of leader to elect.
    #[must_use]
    pub fn with_election(mut self, election: Election) -> Self {
        self.election = election;
        self
    }

    /// Moves the leadership to this member of the ISR.
    #[must_use]
    pub(super) fn with_successor(mut self, successor: BrokerId) -> Self {
        self.successor = Some(successor);
        self
    }

    /// Sets the result of comparing the replicas' logs. Without it, a partition that needs the comparison stays
    /// leaderless and is left to [`super::unclean_election`].
    #[must_use]
    pub(super) fn with_best_log(mut self, result: ElectionResult) -> Self {
        self.best_log = Some(result);
        self
    }

    /// Falls back on an unclean election of the first replica that can lead, without comparing the logs.
    #[must_use]
    pub fn with_first_replica_as_fallback(self) -> Self {
        let mut replicas = self.replicas.iter().copied();
        let first = replicas.find(|id| self.is_acceptable_leader(*id));
        self.with_best_log(first.map_or(ElectionResult::NoLeader, ElectionResult::Unclean))
    }

    /// Returns the change record, or `None` if nothing changes.
    #[must_use]
    pub fn build(mut self) -> Option<PartitionChanged> {
        if self.config.is_diskless {
            return self.build_diskless();
        }
        self.maybe_complete_reassignment();
        self.recompute_elr();
        let elected = self.elect_leader();
        let leader = match elected {
            ElectionResult::Clean(broker) | ElectionResult::Unclean(broker) => Some(broker),
            ElectionResult::NoLeader => None,
        };
        let mut record = PartitionChanged::new(self.id);
        self.apply_election(elected);
        if leader != self.before.leader || self.removes_replica() {
            // Removing a replica bumps the leader epoch even if the leader stays, to fence the removed replica (R3.3).
            record.leader = Some(leader.map_or(LeaderChange::Nobody, LeaderChange::To));
        }
        // With an empty ISR, only the ELR shows which replicas have the data, even after the feature is disabled
        // (R3.38).
        if !self.elr_enabled && (leader.is_some() || !self.before.isr.is_empty()) {
            self.elr.clear();
        }
        record.elr = (self.elr != self.before.elr).then(|| self.elr.clone());
        // Without ELR, the last ISR member stays listed, because it identifies the replica that has the data (R3.17).
        let may_be_written = !self.isr.is_empty() || self.elr_enabled || self.distrusts_last_isr_member();
        if may_be_written && self.isr != self.before.isr {
            record.isr = Some(self.isr.clone());
        }
        record.last_known_leader = self.last_known_leader(leader);
        let last_known_elr = self.last_known_elr(elected);
        record.last_known_elr = (last_known_elr != self.before.last_known_elr).then_some(last_known_elr);
        self.write_assignment(&mut record);
        record.recovery = (self.recovery != self.before.recovery).then_some(self.recovery);
        record.releases_min_isr = self.is_synced && self.before.retained_min_isr.is_some();
        (!record.is_empty()).then_some(record)
    }

    /// Only takes the leader away. The successor need not be a replica, so `diskless::leaders` elects it.
    fn build_diskless(self) -> Option<PartitionChanged> {
        let mut record = PartitionChanged::new(self.id);
        if self
            .before
            .leader
            .is_some_and(|leader| !self.is_valid_leader(leader))
        {
            record.leader = Some(LeaderChange::Nobody);
            record.isr = Some(Vec::new());
        }
        self.write_assignment(&mut record);
        (!record.is_empty()).then_some(record)
    }

    /// Completes a reassignment once the required target replicas are in the ISR (R3.62), and the records are as safe
    /// without the replicas that it removes.
    fn maybe_complete_reassignment(&mut self) {
        if self.adding_replicas.is_empty() && self.removing_replicas.is_empty() {
            return;
        }
        let removed = self.removing_replicas.clone();
        let stays = |id: &BrokerId| !removed.contains(id);
        if mutants::is_selected(Mutant::ReassignedBeforeInSync) {
            self.isr = self.replicas.iter().copied().filter(stays).collect();
            self.is_synced = true;
        }
        let state = Partition {
            replicas: self.replicas.clone(),
            isr: self.isr.clone(),
            // A replica that leaves the ISR with this change still has the records.
            elr: [&self.before.elr[..], &self.before.isr].concat(),
            adding_replicas: self.adding_replicas.clone(),
            removing_replicas: removed.clone(),
            ..self.before.clone()
        };
        let awaits_sync = !removed.is_empty()
            && !self.is_synced
            && RequiredLevel::FOR_AWAITED_SYNCS.is_met(self.image)
            && !mutants::is_selected(Mutant::ReplicaRemovedBeforeSync);
        if awaits_sync || !state.is_reassignment_copied() || self.needs_copies_of(&state, &removed) {
            return;
        }
        self.isr.retain(stays);
        self.replicas.retain(stays);
        self.adding_replicas.clear();
        self.removing_replicas.clear();
    }

    /// Returns true if cancelling the reassignment would leave fewer copies of a record than it was acknowledged with.
    #[must_use]
    pub fn needs_added_copies(&self) -> bool {
        if mutants::is_selected(Mutant::CancellationDropsCopies) {
            return false;
        }
        let added = &self.before.adding_replicas;
        // Without the ELR, nothing shows whether a replica has left the ISR or has never joined it.
        let may_have_left_isr =
            !self.elr_enabled && !added.is_empty() && self.lacks_copies(self.before, added);
        may_have_left_isr || self.needs_copies_of(self.before, added)
    }

    /// Returns true if one of these replicas has all committed records, and too few others do.
    fn needs_copies_of(&self, state: &Partition, dropped: &[BrokerId]) -> bool {
        dropped.iter().any(|id| state.has_committed_records(*id)) && self.lacks_copies(state, dropped)
    }

    /// Returns true if fewer than `min.insync.replicas` other replicas have all committed records.
    fn lacks_copies(&self, state: &Partition, dropped: &[BrokerId]) -> bool {
        let staying = state.replicas.iter().filter(|id| !dropped.contains(id));
        let copies = staying.clone().filter(|id| state.has_committed_records(**id));
        copies.count() < min_isr::effective(self.min_isr(), state).min(staying.count())
    }

    /// Recomputes the ELR as a subset of the replicas (R3.30).
    fn recompute_elr(&mut self) {
        if !self.elr_enabled {
            self.elr.retain(|id| self.overrides.unclean_shutdown != Some(*id));
            return;
        }
        if self.has_min_isr() {
            self.elr.clear();
            return;
        }
        let was_in_isr_or_elr = |id: &BrokerId| self.before.elr.contains(id) || self.before.isr.contains(id);
        let is_candidate =
            |id: &BrokerId| !self.isr.contains(id) && self.overrides.unclean_shutdown != Some(*id);
        let replicas = self.replicas.iter().copied();
        self.elr = replicas
            .filter(|id| was_in_isr_or_elr(id) && is_candidate(id))
            .collect();
    }

    /// Returns true if the ISR is large enough to commit records that ELR members lack.
    fn has_min_isr(&self) -> bool {
        self.isr.len()
            >= self
                .min_isr()
                .min(self.replicas.len() - self.adding_replicas.len())
    }

    /// Returns the `min.insync.replicas` that is in force after this change.
    fn min_isr(&self) -> usize {
        match self.before.retained_min_isr {
            Some(retained) if !self.is_synced => self.config.min_isr.max(retained as usize),
            _ => self.config.min_isr,
        }
    }

    /// Returns true if the broker is active and its replica is online (R3.11, R3.12).
    fn is_acceptable_leader(&self, id: BrokerId) -> bool {
        let BrokerOverrides {
            unfencing,
            leaving,
            unclean_shutdown: unclean,
        } = self.overrides;
        if leaving == Some(id) || unclean == Some(id) {
            return false;
        }
        let Some(broker) = self.image.brokers.get(&id) else {
            return false;
        };
        let moved = self.new_directories.iter().find(|(replica, _)| *replica == id);
        let has_moved_online = moved.is_some_and(|(_, directory)| broker.directories.contains(directory));
        let is_online =
            self.image.is_replica_online(self.before, id) || (has_moved_online && self.emptied != Some(id));
        (unfencing == Some(id) || broker.is_active()) && is_online
    }

    fn is_valid_leader(&self, id: BrokerId) -> bool {
        let trusted = self.isr.contains(&id)
            || (self.isr.is_empty() && self.elr.contains(&id))
            || mutants::is_selected(Mutant::ElectedOutsideInSync);
        trusted && self.is_acceptable_leader(id)
    }

    /// Chooses the leader according to R3.13–R3.15 and the table above them.
    fn elect_leader(&self) -> ElectionResult {
        if let Some(successor) = self.successor.filter(|id| self.is_valid_leader(*id)) {
            return ElectionResult::Clean(successor);
        }
        let current = self.before.leader.filter(|id| self.is_valid_leader(*id));
        let mut valid = self
            .replicas
            .iter()
            .copied()
            .filter(|id| self.is_valid_leader(*id));
        // A broker in maintenance leads only if no other replica can.
        let is_in_service = |id: &BrokerId| !self.image.restarts.maintenance.contains(id);
        let in_service = valid.clone().find(is_in_service);
        let clean = match self.election {
            Election::Any => current.or(in_service),
            Election::Preferred => {
                let preferred = in_service.filter(|id| self.replicas.first() == Some(id));
                preferred
                    .or(current.filter(is_in_service))
                    .or(in_service)
                    .or(current)
            }
        };
        let clean = clean.or_else(|| valid.next());
        if let Some(leader) = clean {
            return ElectionResult::Clean(leader);
        }
        self.best_log.unwrap_or_else(|| self.elect_sole_replica())
    }

    /// Elects the only replica of a partition, whose log needs no comparison.
    fn elect_sole_replica(&self) -> ElectionResult {
        let [sole] = self.replicas[..] else {
            return ElectionResult::NoLeader;
        };
        let allows_unclean = self.election == Election::Any && self.config.unclean == UncleanPolicy::Allowed;
        let was_leader = self.isr.is_empty() && self.before.last_known_leader == Some(sole);
        if !self.is_acceptable_leader(sole) {
            ElectionResult::NoLeader
        } else if self.before.last_known_elr.contains(&sole) {
            ElectionResult::Clean(sole)
        } else if allows_unclean || was_leader {
            ElectionResult::Unclean(sole)
        } else {
            ElectionResult::NoLeader
        }
    }

    /// Returns true if the ELR is disabled, and the last ISR member has restarted without records that another replica
    /// may have.
    fn distrusts_last_isr_member(&self) -> bool {
        let Some(crashed) = self.overrides.unclean_shutdown else {
            return false;
        };
        let has_committed_copies = || {
            let topic = &self.image.topics[&self.id.topic];
            min_isr::highest_in_force(self.image, topic, self.before) > 1
        };
        !self.elr_enabled
            && self.before.isr == [crashed]
            && self.isr.is_empty()
            && self.replicas.len() > 1
            && (self.emptied.is_some() || self.lacks_records || has_committed_copies())
    }

    /// Returns the last known ELR after the election.
    fn last_known_elr(&self, elected: ElectionResult) -> Vec<BrokerId> {
        let is_tracked = self.elr_enabled && RequiredLevel::FOR_LAST_KNOWN_ELR.is_met(self.image);
        if !is_tracked && !self.isr.is_empty() {
            return Vec::new();
        }
        if self.has_min_isr() || matches!(elected, ElectionResult::Unclean(_)) {
            return Vec::new();
        }
        let was_complete = |id: &BrokerId| {
            self.before.last_known_elr.contains(id) || (is_tracked && self.before.is_in_isr_or_elr(*id))
        };
        let is_untrusted = |id: &BrokerId| !self.isr.contains(id) && !self.elr.contains(id);
        let replicas = self.replicas.iter().copied();
        replicas
            .filter(|id| was_complete(id) && is_untrusted(id) && self.emptied != Some(*id))
            .collect()
    }

    /// Updates the ISR and ELR for the election result.
    fn apply_election(&mut self, elected: ElectionResult) {
        match elected {
            ElectionResult::Clean(leader) if !self.isr.contains(&leader) => {
                self.isr = vec![leader];
                self.elr.retain(|id| *id != leader);
                // `min.insync.replicas` may have been lowered since the replicas entered the ELR.
                if self.has_min_isr() {
                    self.elr.clear();
                }
            }
            ElectionResult::Unclean(leader) => {
                self.isr = vec![leader];
                self.elr.clear();
                self.recovery = LeaderRecovery::Recovering;
            }
            ElectionResult::Clean(_) | ElectionResult::NoLeader => {}
        }
    }

    fn removes_replica(&self) -> bool {
        self.before.replicas.iter().any(|id| !self.replicas.contains(id))
    }

    /// Returns the change to the last known leader (R3.16), or `None` to keep it. A replica that lost its data is not
    /// the last known leader while another replica may have data, because electing it would truncate that replica too.
    fn last_known_leader(&self, leader: Option<BrokerId>) -> Option<Option<BrokerId>> {
        let before = self.before.last_known_leader;
        let is_empty = |id: BrokerId| self.emptied == Some(id) && self.replicas.len() > 1;
        match (leader, before) {
            (Some(_), Some(_)) => Some(None),
            (None, Some(known)) => is_empty(known).then_some(None),
            (None, None) if self.elr_enabled => {
                let led = self
                    .before
                    .leader
                    .filter(|id| !is_empty(*id) && self.replicas.contains(id));
                led.map(Some)
            }
            (None, None) if self.distrusts_last_isr_member() => {
                let crashed = self.overrides.unclean_shutdown;
                crashed.filter(|id| !is_empty(*id)).map(Some)
            }
            _ => None,
        }
    }

    fn write_assignment(&self, record: &mut PartitionChanged) {
        let directory_of = |id: &BrokerId| {
            let placed = self.new_directories.iter().find(|(replica, _)| replica == id);
            let directory = placed
                .map(|(_, directory)| *directory)
                .or_else(|| self.before.directory_on(*id));
            directory.unwrap_or(DirectoryId::UNASSIGNED)
        };
        let directories: Vec<DirectoryId> = self.replicas.iter().map(directory_of).collect();
        record.directories = (directories != self.before.directories).then_some(directories);
        if self.replicas != self.before.replicas {
            record.replicas = Some(self.replicas.clone());
        }
        record.adding_replicas =
            (self.adding_replicas != self.before.adding_replicas).then(|| self.adding_replicas.clone());
        record.removing_replicas =
            (self.removing_replicas != self.before.removing_replicas).then(|| self.removing_replicas.clone());
    }
}
