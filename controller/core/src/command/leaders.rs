//! What can be asked about leaders and in-sync sets, and what became of it.

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, PartitionId};
use metadata::image::LogEndPosition;
use metadata::record::LeaderRecovery;

use crate::refusal::{PartitionName, Refusal};

/// Wishes of one leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartition {
    /// The leader.
    pub broker: BrokerId,
    /// Its incarnation.
    pub epoch: BrokerEpoch,
    /// One wish per partition.
    pub partitions: Vec<AlterPartitionEntry>,
}

/// A leader's wish for one in-sync set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionEntry {
    /// Which partition.
    pub partition: PartitionId,
    /// The leadership that it was made in.
    pub leader_epoch: LeaderEpoch,
    /// The state that it was made on.
    pub partition_epoch: PartitionEpoch,
    /// The in-sync set from now on.
    pub isr: Vec<IsrMember>,
    /// Whether the leader has recovered from an unclean election.
    pub recovery: LeaderRecovery,
}

/// A member of a proposed in-sync set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsrMember {
    /// Which broker.
    pub broker: BrokerId,
    /// The incarnation that fetched; `None` skips the check.
    pub epoch: Option<BrokerEpoch>,
}

/// What became of a leader's wish.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionOutcome {
    /// Which partition.
    pub partition: PartitionId,
    /// The state after the change, or why it stays as it was.
    pub result: Result<LeaderAndIsr, Refusal>,
}

/// A partition as its leader must know it (R3.53).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderAndIsr {
    /// Who leads.
    pub leader: Option<BrokerId>,
    /// In which leadership.
    pub leader_epoch: LeaderEpoch,
    /// Who is in sync.
    pub isr: Vec<BrokerId>,
    /// Whether the leader is recovering.
    pub recovery: LeaderRecovery,
    /// Which state this is.
    pub epoch: PartitionEpoch,
}

/// Elections that somebody asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectLeaders {
    /// Which leader is to be found.
    pub kind: ElectionType,
    /// For which partitions, by topic name and index; `None` is for all.
    pub partitions: Option<Vec<(String, i32)>>,
    /// Zero or less is refused (R0.4).
    pub timeout_ms: i32,
}

/// Which leader an election is to find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionType {
    /// The preferred replica.
    Preferred,
    /// Any live replica, at the price of lost records, where there is no leader.
    Unclean,
}

/// What became of one election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionOutcome {
    /// The topic, as given.
    pub topic: String,
    /// The partition, as given.
    pub partition: i32,
    /// Why there is no other leader.
    pub refusal: Option<Refusal>,
}

/// What is known of the logs of a partition at an unclean election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UncleanElection {
    pub id: PartitionId,
    /// Its name.
    pub name: PartitionName,
    /// In their order.
    pub replicas: Vec<Candidate>,
    /// Who leads, or would; `None` where nobody can.
    pub chosen: Option<BrokerId>,
}

/// One replica at an unclean election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    pub broker: BrokerId,
    /// Its broker is active, and its directory works.
    pub can_lead: bool,
    /// It is in sync or eligible.
    pub is_in_isr_or_elr: bool,
    /// Where its log ends; `None` where it has not said it.
    pub log_end: Option<LogEndPosition>,
    /// What it knew to be committed.
    pub high_watermark: Option<i64>,
}

impl UncleanElection {
    /// How many records are known to be committed beyond the chosen log; there may be more. `None` where that has not said its end.
    #[must_use]
    pub fn records_lost(&self) -> Option<i64> {
        let committed = self.replicas.iter().filter_map(|it| it.high_watermark).max()?;
        Some((committed - self.chosen_log_end()?.end_offset).max(0))
    }

    fn chosen_log_end(&self) -> Option<LogEndPosition> {
        self.replicas
            .iter()
            .find(|it| Some(it.broker) == self.chosen)?
            .log_end
    }
}

impl std::fmt::Display for UncleanElection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (name, Some(chosen)) = (&self.name, self.chosen) else {
            return write!(f, "no replica of {} can become leader", self.name);
        };
        match self.chosen_log_end() {
            Some(log_end) => write!(
                f,
                "broker {chosen} becomes leader of {name}, with log end offset {}",
                log_end.end_offset
            )?,
            None => write!(
                f,
                "broker {chosen} becomes leader of {name}, but has not reported its log end offset"
            )?,
        }
        match self.records_lost() {
            Some(count @ 1..) => write!(f, ": at least {count} committed records are lost"),
            _ => f.write_str(": it is unknown whether committed records are lost"),
        }
    }
}
