//! Commands that change leaders and ISRs, and their results.

use ids::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, PartitionId};
use metadata::image::LogEndPosition;
use metadata::record::LeaderRecovery;

use crate::refusal::{PartitionName, Refusal};

/// The ISR changes that one leader requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartition {
    /// The leader.
    pub broker: BrokerId,
    /// The leader's broker epoch.
    pub epoch: BrokerEpoch,
    pub partitions: Vec<AlterPartitionEntry>,
}

/// A leader's proposed ISR for one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartitionEntry {
    pub partition: PartitionId,
    /// The leader epoch that the proposal is based on.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch that the proposal is based on.
    pub partition_epoch: PartitionEpoch,
    /// The proposed ISR.
    pub isr: Vec<IsrMember>,
    /// The leader's recovery state after an unclean election.
    pub recovery: LeaderRecovery,
}

/// A member of a proposed ISR.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsrMember {
    pub broker: BrokerId,
    /// The broker epoch that the follower fetched with; `None` skips the check.
    pub epoch: Option<BrokerEpoch>,
}

/// The result of one proposed ISR change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionOutcome {
    pub partition: PartitionId,
    pub result: Result<LeaderAndIsr, Refusal>,
}

/// The partition state that is returned to its leader (R3.53).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderAndIsr {
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    pub isr: Vec<BrokerId>,
    pub recovery: LeaderRecovery,
    pub epoch: PartitionEpoch,
}

/// A request for leader elections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectLeaders {
    pub kind: ElectionType,
    /// The partitions, by topic name and index; `None` means all partitions.
    pub partitions: Option<Vec<(String, i32)>>,
    /// A timeout of zero or less is rejected (R0.4).
    pub timeout_ms: i32,
}

/// The type of a requested leader election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionType {
    /// Elects the preferred replica.
    Preferred,
    /// Elects any live replica of a leaderless partition, even if records are lost.
    Unclean,
}

/// The result of one election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionOutcome {
    pub topic: String,
    pub partition: i32,
    pub refusal: Option<Refusal>,
}

/// The known state of a partition's replicas in an unclean election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UncleanElection {
    pub id: PartitionId,
    pub name: PartitionName,
    /// The candidates, in replica order.
    pub replicas: Vec<Candidate>,
    /// The elected or previewed leader; `None` if no replica can lead.
    pub chosen: Option<BrokerId>,
    /// In a preview, the starting brokers that the election would wait for.
    pub starting: Vec<BrokerId>,
}

/// One replica in an unclean election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Candidate {
    pub broker: BrokerId,
    /// The broker is active and the replica's directory is online.
    pub can_lead: bool,
    pub is_in_isr_or_elr: bool,
    /// `None` if the broker has not reported its log end.
    pub log_end: Option<LogEndPosition>,
    /// The end of the log without its last leader epoch, if the broker has reported it.
    pub before_last_epoch: Option<LogEndPosition>,
    pub high_watermark: Option<i64>,
    /// The leader epoch of the record before the high watermark, if the log has lost that record.
    pub missing_epoch: Option<LeaderEpoch>,
    /// The log is new or has lost records, and has not been in the ISR since.
    pub is_incomplete: bool,
    /// The end of its last gap, if it lacks records below its end.
    pub gap_end: Option<i64>,
}

impl UncleanElection {
    /// Returns a lower bound on the committed records beyond the end of the chosen log, or `None` if the chosen replica
    /// has not reported its log end.
    #[must_use]
    pub fn records_lost(&self) -> Option<i64> {
        let committed = self
            .replicas
            .iter()
            .filter_map(|replica| replica.high_watermark)
            .max()?;
        Some((committed - self.chosen_log_end()?.end_offset).max(0))
    }

    pub(crate) fn chosen_log_end(&self) -> Option<LogEndPosition> {
        self.replicas
            .iter()
            .find(|replica| Some(replica.broker) == self.chosen)?
            .log_end
    }
}

impl std::fmt::Display for UncleanElection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let name = &self.name;
        let Some(chosen) = self.chosen else {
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
        let mut replicas = self.replicas.iter();
        if replicas.any(|replica| replica.broker == chosen && replica.is_incomplete) {
            f.write_str(", although its log is incomplete")?;
        }
        match self.records_lost() {
            Some(count @ 1..) => write!(f, ": at least {count} committed records are lost"),
            _ => f.write_str(": it is unknown whether committed records are lost"),
        }
    }
}
