//! An unclean election picks the best log among the brokers that reported, and waits for those that are starting.

use metadata::image::LogEndPosition;

use super::Invariant;
use crate::observation::Observation;

/// Checks each election independently.
#[derive(Default)]
pub struct BestLogElected;

/// Only committed records are deleted, so a log that retention has emptied covers everything up to its end.
fn is_better(other: &LogEndPosition, elected: &LogEndPosition) -> bool {
    if elected.last_epoch.is_none() && elected.end_offset > 0 {
        return other.end_offset > elected.end_offset;
    }
    other > elected
}

impl Invariant for BestLogElected {
    fn name(&self) -> &'static str {
        "the best log is elected"
    }

    fn source(&self) -> &'static str {
        "R3.73"
    }

    fn observe(&mut self, observation: &Observation) -> Result<(), String> {
        if let Observation::ElectedDuringStartup { partition, starting } = observation {
            return Err(format!(
                "{partition} got a leader while broker {starting} was starting"
            ));
        }
        let Observation::ElectionCandidates {
            partition,
            leader,
            logs,
            favoured,
        } = observation
        else {
            return Ok(());
        };
        let Some((_, elected)) = logs.iter().find(|(broker, _)| broker == leader) else {
            return Ok(());
        };
        let mut rivals = logs.clone();
        if !favoured.is_empty() {
            rivals.retain(|(broker, _)| favoured.contains(broker));
        }
        // A log with the same end is as good, and may be the one without a gap.
        let is_rival = rivals.iter().any(|(_, log)| log == elected);
        if !is_rival || rivals.iter().any(|(_, log)| is_better(log, elected)) {
            return Err(format!(
                "{partition} is led by broker {leader}, and the best logs are {rivals:?} of {logs:?}"
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use ids::{BrokerId, LeaderEpoch, PartitionId, PartitionIndex, TopicId};

    use super::*;

    /// The invariant preferred a shorter log to one that retention had emptied, because only the former has a leader epoch.
    #[test]
    fn an_emptied_log_may_win_against_a_shorter_one() {
        let emptied = LogEndPosition {
            last_epoch: None,
            end_offset: 50,
        };
        let other = |end_offset| LogEndPosition {
            last_epoch: Some(LeaderEpoch(3)),
            end_offset,
        };
        assert!(!is_better(&other(49), &emptied));
        assert!(is_better(&other(51), &emptied));
    }

    /// Takes the broker, last epoch and end offset of each candidate.
    fn may_be_elected(leader: i32, logs: &[(i32, i32, i64)], favoured: &[i32]) -> bool {
        let logs = logs.iter().map(|&(broker, epoch, end_offset)| {
            let position = LogEndPosition {
                last_epoch: Some(LeaderEpoch(epoch)),
                end_offset,
            };
            (BrokerId(broker), position)
        });
        let election = Observation::ElectionCandidates {
            partition: PartitionId {
                topic: TopicId::default(),
                index: PartitionIndex(0),
            },
            leader: BrokerId(leader),
            logs: logs.collect(),
            favoured: favoured.iter().copied().map(BrokerId).collect(),
        };
        BestLogElected.observe(&election).is_ok()
    }

    #[test]
    fn a_longer_log_of_an_older_epoch_is_rejected() {
        let logs = [(1, 3, 90), (2, 4, 50)];
        assert!(!may_be_elected(1, &logs, &[]));
        assert!(may_be_elected(2, &logs, &[]));
    }

    /// The invariant preferred a later epoch, although an unclean election had given up its records.
    #[test]
    fn the_best_continuation_of_the_last_leader_wins_against_a_later_epoch() {
        let logs = [(1, 6, 14), (2, 1, 14), (3, 2, 34), (4, 2, 20)];
        let accepted = [1, 2, 3, 4].map(|leader| may_be_elected(leader, &logs, &[3, 4]));
        assert_eq!(accepted, [false, false, true, false]);
    }
}
